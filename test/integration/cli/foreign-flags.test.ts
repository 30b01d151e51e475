import {expect} from 'chai'
import {fullWords} from '../../../src/cli/main.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {runProcess} from '../../helpers/cli/run-process.js'
import {useHomelab} from '../../helpers/fixture.js'

const JQ = 'use --jq EXPR to format the output; --json shows the available fields'
const METHOD = 'the method is part of the command (get, post, put or delete): homelab proxmox api get PATH'

/** Command lines in the style of gh and kubectl, and the start of their hint. */
const HINTS: Readonly<Record<string, string>> = {
  'vm list --watch': 'to refresh every 2 seconds: watch -n 2 homelab proxmox vm list, or for a live view: homelab top',
  'vm show db -w -c home': 'to refresh every 2 seconds: watch -n 2 homelab proxmox vm show db -c home',
  'backup list -w -l name~^d': "to refresh every 2 seconds: watch -x -n 2 homelab proxmox backup list -l 'name~^d'",
  'node syslog pve1 -f': 'to refresh every 2 seconds: watch -n 2 homelab proxmox node syslog pve1',
  'task log UPID --watch': 'did you mean --follow?',
  'top --watch': 'omit --watch; top refreshes automatically',
  'vm list --watch --password=secret': 'see homelab proxmox vm list --help',
  'vm reboot db --watch': 'see homelab proxmox vm reboot --help',
  'template list -A': 'omit -A; the list already includes all nodes',
  'vm list --all': 'omit --all; the list already includes all nodes',
  'vm stop -A': 'see homelab proxmox vm stop --help',
  'vm list -o jsonpath={.items}': JQ,
  'vm list -o go-template={{.name}}': JQ,
  'vm list --template {{.name}}': JQ,
  'vm list -o custom-columns=NAME:.name': 'use --columns a,b to choose the columns',
  'vm show db -o custom-columns=NAME:.name': JQ,
  'vm list -q .[].name': "-q means --quiet; use --jq '.[].name'",
  'vm list --field-selector status=running': 'did you mean --selector?',
  'vm list --search db': 'did you mean --selector name~…?',
  'task list -L 3': 'did you mean --limit?',
  'vm delete db --confirm': 'did you mean --yes?',
  'vm stop db --dry-run=client': 'use --dry-run without a value',
  'vm stop db --wait=false': 'use --no-wait',
  'vm delete db --yes=false': 'omit --yes',
  'api /pools -f poolid=lab': 'did you mean --data?',
  'api get /pools -X POST': METHOD,
  'api /pools -X PATCH': METHOD,
  'api psot /pools': 'did you mean: homelab proxmox api post PATH',
}

describe('flags of gh and kubectl', () => {
  const homelab = useHomelab({shared: true})

  it('-o wide prints the same table as --wide', async () => {
    const {stdout} = await homelab.run('vm list -o wide')
    const header = (table: string) => table.split('\n')[0]?.split(/ {2,}/)
    expect(header(stdout)).to.deep.equal(header((await homelab.run('vm list --wide')).stdout))
    expect(header(stdout)).not.to.deep.equal(header((await homelab.run('vm list')).stdout))
    await homelab.run('vm show db -o wide')
  })

  for (const line of ['--json name,status', '--json=name,status']) {
    it(`${line} selects fields of a list and of an object`, async () => {
      const db = {name: 'db', status: 'running'}
      expect((await homelab.run(`vm list ${line} -l name=db`)).json()).to.deep.equal([db])
      expect((await homelab.run(`vm show db ${line}`)).json()).to.deep.equal(db)
      expect((await homelab.run(`vm show ${line} db`)).json()).to.deep.equal(db)
    })
  }

  it('--json selects a single field if the command has all its arguments', async () => {
    expect((await homelab.run('vm list -l name=db --json vmid')).json()).to.deep.equal([{vmid: 100}])
    expect((await homelab.run('vm show db --json vmid')).json()).to.deep.equal({vmid: 100})
  })

  it('--json NAME still passes NAME as an argument', async () => {
    expect((await homelab.run('vm show --json db')).json()).to.include({name: 'db', vmid: 100})
    expect((await homelab.run('snapshot list --json db')).json()).to.deep.equal(await homelab.json('snapshot list db'))
    expect((await homelab.run('vm show --json db git', {exitCode: 2})).json().error.message).to.equal(
      'unexpected argument "git"',
    )
  })

  it('--json fields are selected after --sort and before --jq', async () => {
    const {stdout} = await homelab.run('vm list -l tag=production --json name --sort vmid:desc --jq .[0]')
    expect(JSON.parse(stdout)).to.deep.equal({name: 'git'})
  })

  it('--json omits a valid field that a row does not have', async () => {
    expect((await homelab.run('vm list -l name=db --json name,pool')).json()).to.deep.equal([{name: 'db'}])
  })

  it('--json lists the valid fields if one is unknown', async () => {
    const {error} = (await homelab.run('vm list --json=name,staus', {exitCode: 2})).json()
    expect(error).to.include({exitCode: 2, message: '--json: the result has no field "staus"'})
    expect(error.hint).to.match(/^did you mean status\? fields: vmid, name, /)
  })

  it('--json with fields stops a command that makes changes, and suggests a working --jq', async () => {
    for (const line of ['--json vmid,node', '--json=vmid,node']) {
      expect((await homelab.run(`vm rename scratch playpen ${line}`, {exitCode: 2})).json().error.hint).to.equal(
        "to select fields, use --jq '{vmid,node}'",
      )
    }

    expect((await homelab.run('vm rename scratch playpen --jq "{vmid,node}"')).json()).to.deep.equal({
      vmid: 103,
      node: 'pve2',
    })
  })

  it('a value or a guest command that looks like a boolean flag is passed on', async () => {
    for (const line of ['vm set db --description --yes=no', 'vm exec db -- ls --quiet=1']) {
      expect((await runCommand(line.split(' '))).stderr, line).to.include('no cluster is configured')
    }
  })

  it('api PATH sends a GET request', async () => {
    const version = (await homelab.run('api get /version')).json()
    for (const line of [
      'api /version',
      'api version',
      'proxmox api /version',
      'api --json /version',
      'api GET version',
    ]) {
      expect((await homelab.run(line)).json(), line).to.deep.equal(version)
    }
  })

  it('api -X chooses the method', () => {
    for (const line of [
      '/pools -X POST',
      '-X POST /pools',
      '-XPOST /pools',
      '/pools --method=post',
      '--method POST /pools',
    ]) {
      expect(fullWords(`api ${line} -d poolid=a`.split(' ')).join(' ')).to.equal('proxmox api post /pools -d poolid=a')
    }
  })

  it('version prints the same as --version', async () => {
    const {exitCode, stdout} = await runCommand(['version'])
    expect(exitCode).to.equal(0)
    expect(stdout).to.equal((await runCommand(['--version'])).stdout)
  })

  it('whoami runs auth status', async () => {
    const {stdout} = await homelab.run('whoami')
    expect(stdout).to.match(/^Token +automation@pve!homelab$/m)
  })

  for (const [line, hint] of Object.entries(HINTS)) {
    it(`${line} gets the hint: ${hint}`, async () => {
      const {exitCode, stderr} = await runCommand(line.split(' '))
      expect(exitCode).to.equal(2)
      expect(stderr).to.include(`hint: ${hint}`)
    })
  }
})

describe('hints of the built program', () => {
  it('the build keeps non-ASCII characters in a hint that suggests a command', async () => {
    const {stderr} = await runProcess(['vm', 'list', 'web'], {})
    expect(stderr).to.contain('-l name=…, node=…')
  })
})
