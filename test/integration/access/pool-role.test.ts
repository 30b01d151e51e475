import {execFile} from 'node:child_process'
import fs from 'node:fs'
import path from 'node:path'
import {promisify} from 'node:util'
import {expect} from 'chai'
import {parse} from 'yaml'
import {HOMELAB} from '../../helpers/cli/program.js'
import {useHomelab} from '../../helpers/fixture.js'
import {useRoleToken} from '../../helpers/proxmox/role-token.js'

const EXAMPLE = path.resolve('docs/examples/ci/test-vm.sh')
const GUIDE = fs.readFileSync('docs/guides/automation/scripting.md', 'utf8')
const TOKEN_COMMANDS = /### Limit the token to a pool.*?```sh\n(.*?)```/s.exec(GUIDE)![1]!
const WORKFLOW = parse(fs.readFileSync('docs/examples/ci/workflow.yaml', 'utf8'))

for (const pveVersion of ['8.4', '9.3'] as const) {
  describe(`the token of the CI guide on ${pveVersion}`, function () {
    this.timeout(300_000)
    const homelab = useHomelab({cluster: {fixture: 'demo-backups', pveVersion}})
    let env: Record<string, string>

    function shell(script: string, variables = {}) {
      const {path: cwd} = homelab.folder
      const all = {...homelab.cluster.env, HOME: cwd, PATH: process.env['PATH'], ...variables}
      return promisify(execFile)('sh', ['-ec', `homelab() { ${HOMELAB} "$@"; }; ${script}`], {env: all, cwd})
    }

    const state = async () => ({
      guests: (await homelab.run('vm list -o name')).stdout,
      backups: (await homelab.run('backup list -o name')).stdout,
    })

    beforeEach(async () => {
      const {stdout} = await shell(TOKEN_COMMANDS)
      const {BACKUP_STORAGE, HOMELAB_TOKEN_ID, VM_IDS, VM_POOL} = WORKFLOW.jobs.cluster.steps.at(-1).env
      const HOMELAB_TOKEN_SECRET = /[\da-f]{8}(?:-[\da-f]+){4}/.exec(stdout)![0]
      env = {BACKUP_STORAGE, HOMELAB_TOKEN_ID, HOMELAB_TOKEN_SECRET, VM_IDS, VM_POOL}
    })

    it('ends the example with the exit code of a creation that fails', async () => {
      const failed = await shell(`. ${EXAMPLE}`, {...env, VM_TEMPLATE: 'missing'}).catch((error) => error)
      expect(failed).to.include({code: 5})
    })

    it('runs the example, leaves nothing behind, and reaches nothing outside its pool', async () => {
      const before = await state()
      const {stderr, stdout} = await shell(`. ${EXAMPLE}`, env)
      expect(stdout).to.contain('\nci-test\n')
      expect(stderr).not.to.match(/permission|error/i)
      expect(homelab.cluster.requests.filter((request) => request.path.endsWith('/vzdump'))).not.to.have.length(0)
      await homelab.run('auth check "vm create job ubuntu-22.04 --pool ci --start"', {env})

      const db = await homelab.json('vm show db')
      const template = await homelab.json('vm show ubuntu-22.04')
      const [ofDb, ofTemplate] = [db, template].map(({node, vmid}) => `/nodes/${node}/qemu/${vmid}`)
      for (const request of [
        `delete ${ofDb} --yes`,
        `post ${ofDb}/agent/exec -d command=id`,
        `post ${ofDb}/clone -d newid=555 -d pool=ci`,
        `delete ${ofTemplate} --yes`,
        `put ${ofTemplate}/config -d description=mine`,
        `put /pools/ci -d vms=${db.vmid}`,
      ]) {
        await homelab.run(`api ${request}`, {env, exitCode: 4})
      }

      await homelab.run('vm delete db --force --yes', {env, exitCode: 5})
      expect(await state()).to.deep.equal(before)
    })

    if (pveVersion === '9.3') {
      it('deletes its own backups after a failure, and keeps the others of its VMID', async () => {
        await homelab.run('vm create ci-test ubuntu-22.04 --pool ci')
        const {volume} = await homelab.json('backup run ci-test --storage nas')
        const before = await state()

        const failingWait = `real() { ${HOMELAB} "$@"; }; homelab() { real "$@" && [ "$2" != task ]; }`
        const failed = await shell(`${failingWait}; . ${EXAMPLE}`, env).catch((error: {code: number}) => error)
        expect(failed).to.have.property('code', 1)

        const after = await state()
        expect(after.backups).to.equal(before.backups).and.contain(volume)
        expect(after.guests).not.to.contain('ci-test')
      })
    }
  })
}

describe('auth role with a pool', () => {
  const homelab = useHomelab({cluster: {fixture: 'demo-backups'}, shared: true})
  const token = useRoleToken(homelab)

  async function grants(...lines: string[]): Promise<Record<string, string[]>> {
    const {privileges} = await homelab.json(`auth role ${lines.map((line) => `"${line}"`).join(' ')}`)
    return Object.fromEntries(
      privileges.map((need: {path: string; privileges: string[]}) => [need.path, need.privileges]),
    )
  }

  for (const command of [
    'vm create job ubuntu-22.04 --pool lab --count 3 --start --cores 1 --disk-size 40GiB',
    'vm create job ubuntu-22.04 --pool lab --linked',
    'vm create job --empty --pool lab --tag ci',
    'vm create job --iso debian-12.7.0-amd64-netinst.iso --pool lab --storage local-lvm',
    'lxc create job debian-12 --pool lab --tag ci --start',
    'lxc create job --oci nginx:1.27 --pool lab --storage local-lvm',
    'backup restore dns --as job --pool lab',
    'vm clone scratch job --pool lab',
    'snapshot create -l pool=lab before',
  ]) {
    it(`prints a role that is enough for: ${command}`, async () => {
      expect(await grants(command)).not.to.have.any.keys('/vms', '/storage', '/sdn')
      await token.grantOnly(command, 'limited')
      await homelab.run(command, {env: token.env})
      if (command.includes('--tag')) {
        expect((await homelab.json(`${command.split(' ')[0]} show job`)).tags).to.deep.equal(['ci'])
      }
    })
  }

  it('does not take a value or a new name for the guest with that name', async () => {
    const paths = Object.keys(
      await grants(
        'vm create db debian-12 --pool ci --tag git',
        'vm delete db',
        'snapshot create db git',
        'vm tag add db git',
      ),
    )
    expect(paths).not.to.include('/vms/100').and.not.include('/vms/101')
  })

  it('grants a command on the guest that it names outside the pool', async () => {
    const all = await grants('vm delete -l pool=lab', 'vm start db')
    expect(all['/vms/100']).to.deep.equal(['VM.Audit', 'VM.PowerMgmt'])
    expect(all['/pool/lab']).not.to.include('VM.PowerMgmt')
  })

  it('grants no privilege for guests on /, even if a command needs that path', async () => {
    await token.grantOnly('lxc exec -l pool=lab" "vm delete -l pool=lab --force', 'limited')
    await homelab.run('vm delete db --force --yes', {env: token.env, exitCode: 5})
  })

  it('says if the role reaches every guest, or lacks its template', async () => {
    const stderrOf = async (lines: string) => (await homelab.run(`auth role ${lines}`)).stderr
    for (const lines of ['"vm delete"', '"vm stop -l pool!=lab"', '"vm stop -l pool=lab" "vm create"']) {
      expect(await stderrOf(lines), lines).to.contain('reaches every guest')
    }

    expect(await stderrOf('"vm stop -l pool=lab"')).not.to.contain('every guest')
    expect(await stderrOf('"vm create job rocky-9 --pool lab"')).to.contain('template build rocky-9')
  })
})
