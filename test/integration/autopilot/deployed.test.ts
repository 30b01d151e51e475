import fs from 'node:fs'
import path from 'node:path'
import {Readable} from 'node:stream'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {parse} from 'yaml'
import {processIdentity} from '../../../src/config/process/identity.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {shellWord} from '../../../src/domain/text/shell-words.js'
import {PUBLIC_KEY} from '../../helpers/autopilot/gate.js'
import {useHomelab, type CommandOptions, type Fixture} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'

const KEY = 'A'.repeat(43)
const SETTINGS = 'backup: {storage: nas}\nservices: [{name: dns, type: vm}]\n'

/** Moves the container's paths into a folder, and skips the steps of a deployment that need a real system. */
const PCT = `#!/bin/sh
shift 3
case "$*" in
  *dpkg-query* | */dev/tcp* | *sha256sum* | *known_hosts*) exit 0;;
  *--version*) echo "$DEPLOYED_VERSION"; exit 0;;
  *ssh-keygen*) echo ${PUBLIC_KEY}; exit 0;;
  *'node list'*) exit 0;;
  *'systemctl restart'*) echo restart >>"$BOX/log"; exit 0;;
  *'validate --online --json'*) echo '{}'; exit 0;;
esac
for word do
  shift
  case "$word" in
    PATH=*) word="PATH=$BOX/usr/local/bin:/usr/bin:/bin";;
    /usr/local/bin/* | /dev/shm/*) word="$BOX$word";;
  esac
  moved=
  while [ "\${word#*/root}" != "$word" ]; do moved="$moved\${word%%/root*}$BOX/root"; word=\${word#*/root}; done
  set -- "$@" "$moved$word"
done
exec "$@"
`

describe('a deployed autopilot', () => {
  const homelab: Fixture = useHomelab({
    shared: true,
    defaults: () => ({
      env: {...ssh.env, PATH: `${inBox('node')}:${ssh.env.PATH}`, BOX: box, HOME: homelab.folder.path},
    }),
  })
  let ssh: FakeSsh
  let box: string
  const inBox = (file: string): string => path.join(box, file)
  const STATE = 'root/.local/share/homelab/autopilot'

  function put(file: string, text: string): void {
    fs.mkdirSync(path.dirname(inBox(file)), {recursive: true})
    fs.writeFileSync(inBox(file), text, {mode: 0o755})
  }

  const program = (script: string): void => put('usr/local/bin/homelab', `#!/bin/sh\n${script}\n`)
  const deploy = (flags = '', options?: CommandOptions) =>
    homelab.run(`autopilot deploy --program ${inBox('binary')} --storage local-lvm --yes ${flags}`, options)

  async function appears(file: string): Promise<void> {
    while (!fs.existsSync(inBox(file))) await setTimeout(10)
  }

  before(async () => {
    ssh = fakeSsh()
    box = path.join(homelab.folder.path, 'box')
    put('node/pct', PCT)
    put('binary', '\u007FELF'.padEnd(18, '\0') + '>\0')
    put('usr/local/bin/python3', `#!/bin/sh\ncat '${inBox('locks')}'\n`)
    put('usr/local/bin/mountpoint', '#!/bin/sh\n')
    put(`${STATE}/dashboard-token`, 'token')
    fs.mkdirSync(inBox('dev/shm'), {recursive: true})
    homelab.folder.write('homelab-autopilot.yaml', SETTINGS)
    program('true')
    await deploy()
  })
  after(() => ssh.remove())

  it('a new container gets 2 GiB of memory, and the root disk of --disk', async () => {
    const {stdout} = await deploy('second --disk 12GiB --dry-run')
    expect(stdout).to.match(/\b2 GiB/)
    expect(stdout).to.contain('12 GiB')
  })

  it('a forwarded command gets its arguments unchanged, and returns its output and exit code', async () => {
    program(`printf '%s\\n' "$@" "$HOMELAB_QUIET"; echo note >&2; exit 10`)
    const file = path.join(homelab.folder.path, 'homelab-autopilot.yaml')
    const line = `autopilot status ${shellWord("a b'$(x)")} --file ${file} --json name,state -v`
    const {stderr, stdout} = await homelab.run(line, {env: {HOMELAB_QUIET: '1'}, exitCode: 10})
    expect(stdout).to.equal(`autopilot\nstatus\na b'$(x)\n--json=name,state\n--verbose\n1\n`)
    expect(stderr).to.equal('note\n')
  })

  it('a forwarded command gets the time zone of this machine', async () => {
    program('echo "$TZ $HOMELAB_FORWARDED_TZ"')
    expect((await homelab.run('autopilot runs')).stdout).to.equal('America/Los_Angeles 1\n')
    expect(ssh.calls().at(-1)!.at(-1)).to.contain('TZ=America/Los_Angeles')
  })

  it('deploy is incomplete if the program is left over from another version', async () => {
    program('true')
    const own = (await homelab.run('--version')).stdout
    await deploy('', {env: {DEPLOYED_VERSION: own}})

    const {stderr} = await deploy('', {env: {DEPLOYED_VERSION: 'homelab/0.9.0 linux-x64'}, exitCode: 9})
    expect(stderr).to.contain('the container runs homelab/0.9.0').and.contain('release/homelab-linux-amd64')
  })

  it('the next deploy needs no --program', async () => {
    program('true')
    await deploy()
    await homelab.run('autopilot deploy --yes')
  })

  it('recover-settings asks for an export from before the first of several adoptions', async () => {
    program(`echo "$@" >"$BOX/asked"; echo '{"error": {"code": "not-found", "message": "no export"}}'; exit 5`)
    const {vmid} = await homelab.json('lxc show autopilot')
    const asked = async (): Promise<string> => {
      expect((await homelab.run('autopilot recover-settings', {exitCode: 5})).stderr).to.contain('no export')
      return fs.readFileSync(inBox('asked'), 'utf8')
    }

    expect(await asked()).not.to.contain('--before')
    await deploy(`--adopt ${vmid}`)
    const first = await asked()
    expect(first).to.contain('--before=')
    await deploy(`--adopt ${vmid}`)
    await deploy()
    expect(await asked()).to.equal(first)
  })

  it('deploy never lets ssh ask a question or forward the agent', async () => {
    program('true')
    const earlier = ssh.calls().length
    await deploy()
    const calls = ssh.calls().slice(earlier)
    expect(calls.filter((words) => words[0] !== '-G' && !words.includes('BatchMode=yes'))).to.deep.equal([])
    expect(calls.filter((words) => words[0] !== '-G' && !words.includes('ForwardAgent=no'))).to.deep.equal([])
  })

  it('a forwarded command keeps its prompt out of redirected output', async () => {
    program('echo "Print it?" >&2; read -r answer; echo "kit $answer"')
    let prompts = ''
    const stdin = Object.assign(Readable.from(['y\n']), {isTTY: true})
    const stderr = {isTTY: true, write: (text: Uint8Array | string) => void (prompts += String(text))}
    const {stdout} = await homelab.run('autopilot restore dns --quiet', {runtime: {stdin, stderr}})
    expect([stdout, prompts]).to.deep.equal(['kit y\n', 'Print it?\n'])
    expect(ssh.calls().at(-2)).to.include('-t')
    expect(fs.readdirSync(inBox('dev/shm'))).to.deep.equal([])
  })

  it('a forwarded command receives Ctrl-C without a terminal', async () => {
    program(`trap 'echo cleaned up; exit 130' INT; : >"$BOX/started"; while :; do sleep 0.05; done`)
    const running = homelab.start('autopilot backup run')
    await appears('started')
    running.signal('SIGINT')
    expect(await running).to.include({exitCode: 130, stdout: 'cleaned up\n'})
  })

  it('a second daemon and local paths are refused while the autopilot is deployed', async () => {
    for (const command of [
      'serve',
      'install',
      'backup restore dns --to out',
      String.raw`backup restore dns --to 'C:\out'`,
      'restore dns --path a --to .',
    ]) {
      const {error} = await homelab.json(`autopilot ${command}`, {exitCode: 8})
      expect(error.code, command).to.equal('refused')
      expect(error.hint).to.contain('--local')
    }
  })

  it('a restore to a folder on a host is forwarded to the deployed autopilot', async () => {
    program('echo "$@"')
    expect((await homelab.run('autopilot restore dns --to nas:/srv/out')).stdout).to.contain('--to=nas:/srv/out')
  })

  it('find, diff and protect are forwarded, with their patterns and paths unchanged', async () => {
    program('echo "$@"')
    for (const line of ['find * dns', 'diff dns --path=etc --since=2d', 'protect dns --off']) {
      expect((await homelab.run(`autopilot backup ${line}`)).stdout).to.equal(`autopilot backup ${line}\n`)
    }
  })

  it('recover without a source is forwarded from every system, and asks nothing here', async () => {
    program('echo "$@"; exit 9')
    for (const platform of ['linux', 'darwin'] as const) {
      const stdin = Object.assign(Readable.from([]), {isTTY: true})
      const options = {exitCode: 9, terminalWidth: 80, runtime: {platform, stdin}}
      const {stdout} = await homelab.run('autopilot recover --only photos', options)
      expect(stdout).to.equal('autopilot recover --only=photos\n')
    }
  })

  it('--local and config file commands are not forwarded to the deployed autopilot', async () => {
    const calls = ssh.calls().length
    expect(await homelab.json('autopilot runs --local')).to.deep.equal([])
    await homelab.run('autopilot validate')
    await homelab.run('autopilot recover --local', {exitCode: 2})
    await homelab.run('autopilot recover --kit missing.yaml', {exitCode: 5})
    expect(ssh.calls()).to.have.length(calls)
  })

  it('the deployed autopilot is reported as outdated after the config file was edited', async () => {
    program('true')
    expect((await homelab.run('autopilot runs')).stderr).not.to.contain('has changed')
    homelab.folder.write('homelab-autopilot.yaml', `${SETTINGS}# edited\n`)
    expect((await homelab.run('autopilot runs')).stderr).to.contain('has changed since it was deployed')
  })

  it('status mentions a deployed autopilot for a config file without a deployment record', async () => {
    homelab.folder.write('other.yaml', SETTINGS)
    const {stderr} = await homelab.run(`autopilot status --file ${path.join(homelab.folder.path, 'other.yaml')}`, {
      exitCode: 10,
    })
    expect(stderr).to.contain('an autopilot runs in autopilot (container')
  })

  it('the deployed autopilot keeps its signing key, and shares it with this machine', async () => {
    const [own, deployed] = [
      path.join(homelab.folder.path, 'secrets/backup-key'),
      'root/.config/homelab/secrets/backup-key',
    ]
    const first = fs.readFileSync(own, 'utf8')
    expect(fs.readFileSync(inBox(deployed), 'utf8')).to.equal(first)
    put(deployed, `${KEY}\n`)
    const {stderr} = await deploy()
    expect([own, inBox(deployed)].map((file) => fs.readFileSync(file, 'utf8').trim())).to.deep.equal([KEY, KEY])
    expect(fs.readFileSync(/previous key of this machine is in (\S+\.old)/.exec(stderr)![1]!, 'utf8')).to.equal(first)
  })

  it('the deployed autopilot is not restarted or removed while a job is running', async () => {
    put(`${STATE}/autopilot.db`, '')
    put(
      'locks',
      `${processIdentity(process.pid)} backup run-1\n${processIdentity(process.pid).replace(' ', ' 1')} copy killed\n`,
    )
    put('log', '')
    for (const flags of ['', '--remove']) {
      const {error} = (await deploy(`${flags} --timeout 1ms --json`, {exitCode: 124})).json()
      expect(error.code).to.equal('timeout')
      expect(error.message).to.match(/is still running backup run-1$/)
      expect(fs.existsSync(inBox(`${STATE}/paused`))).to.equal(false)
    }

    const waiting = deploy('--poll-interval 10ms')
    await appears(`${STATE}/paused`)
    expect(fs.readFileSync(inBox('log'), 'utf8')).to.equal('')
    put('locks', '')
    await waiting
    expect(fs.readFileSync(inBox('log'), 'utf8')).to.equal('restart\n')
    expect(fs.existsSync(inBox(`${STATE}/paused`))).to.equal(false)
  })

  it('commands never fall back to the local state when the deployed autopilot is unreachable or lost', async () => {
    ssh.fail('no route to host')
    expect((await homelab.json('autopilot status', {exitCode: 3})).error.code).to.equal('unreachable')
    await homelab.run('lxc stop autopilot --yes')
    await homelab.run('lxc delete autopilot --yes')
    const steps = /recover --storage STORAGE.*deploy --adopt VMID/
    expect((await homelab.json('autopilot runs', {exitCode: 5})).error.hint).to.match(steps)
    const {error} = await homelab.json('autopilot recover', {exitCode: 2})
    expect(error.message).to.contain('missing backup source')
    expect(error.hint).to.match(steps)
    const onMac = await homelab.json('autopilot recover', {exitCode: 5, runtime: {platform: 'darwin'}})
    expect(onMac.error.hint).to.match(/proxmox backup restore.*--adopt VMID/)
    await deploy('--remove')
    expect(await homelab.json('autopilot runs')).to.deep.equal([])
  })

  describe('autopilot ignore', () => {
    const DISK = {setting: 'not_backed_up', service: 'dns', code: 'component-excluded', subject: 'scsi1', notices: []}
    const AUDIT = {setting: 'audit.ignore', entries: ['disk-excluded:101:scsi1: left out']}
    const NAMES = ['homelab-autopilot.yaml', 'config.yaml']
    const files = () => NAMES.map((name) => fs.readFileSync(path.join(homelab.folder.path, name), 'utf8'))
    let original: string[]

    function propose(proposal: object): void {
      put('proposal', JSON.stringify(proposal))
      program('echo "$@" >"$BOX/asked"; cat "$BOX/proposal"')
    }

    // The tests above end without a container.
    before(async () => {
      ssh.remove()
      ssh = fakeSsh()
      program('true')
      await deploy()
    })
    beforeEach(async () => {
      const {fingerprint, tokenId, tokenSecret, url} = homelab.cluster.simulator
      const login = `auth login ${url} --name lab --fingerprint ${fingerprint} --token-id ${shellWord(tokenId)} --secret-stdin`
      await homelab.run(login, {stdin: tokenSecret})
      homelab.folder.write('homelab-autopilot.yaml', `${SETTINGS}hypervisor: {context: lab}\n`)
      original = files()
    })
    afterEach(() => {
      fs.rmSync(path.join(homelab.folder.path, 'config.yaml'))
    })

    it('ignore saves the entry of a deployed autopilot on this machine, but only with confirmation', async () => {
      for (const [proposal, entry] of [
        [DISK, 'scsi1'],
        [AUDIT, 'disk-excluded:101:scsi1: left out'],
      ] as const) {
        propose(proposal)
        const before = files()
        const {stderr} = await homelab.run('autopilot ignore aaa111 --quiet', {exitCode: 2})
        expect(stderr).to.contain(entry).and.contain('--yes')
        await homelab.run('autopilot ignore aaa111 --dry-run')
        expect(files()).to.deep.equal(before)

        expect((await homelab.run('autopilot ignore aaa111 --yes')).stdout).to.contain('autopilot deploy')
        expect(files().join('')).to.contain(entry)
        expect(fs.readFileSync(inBox('asked'), 'utf8')).to.equal('autopilot ignore aaa111 --dry-run --json\n')
      }
    })

    it('ignore saves a path from the container as one literal entry, and names its notices', async () => {
      propose({...DISK, subject: 'a], backup: false, b: [*', notices: ['aaa111']})
      expect((await homelab.run('autopilot ignore aaa111 --yes')).stdout).to.contain('autopilot ack aaa111')
      expect(parse(files()[0]!).services).to.deep.equal([
        {name: 'dns', type: 'vm', not_backed_up: ['a], backup: false, b: [*']},
      ])
    })

    it('ignore saves nothing that a hostile container proposes', async () => {
      const audit = ['disk-excluded', 'disk-excluded:101', 'disk-excluded::scsi1', 'unknown:101:scsi1']
      const folders = ['/', '//', 'cache', '/srv/..']
      const refused: object[] = [
        ...audit.map((entry) => ({...AUDIT, entries: [...AUDIT.entries, entry]})),
        ...folders.map((subject) => ({...DISK, setting: 'volatile', subject})),
        {...DISK, service: 'db', vmid: 101},
      ]
      const invalid = [
        ...['a\nbackup: false', '\u001B[2J', '\u202Ea', '${HOME}'].map((subject) => ({...DISK, subject})),
        {...DISK, setting: 'exclude'},
        {...DISK, notices: ['; reboot']},
      ]
      for (const proposal of [...refused, ...invalid]) {
        propose(proposal)
        const exitCode = refused.includes(proposal) ? EXIT_CODES.refused : EXIT_CODES.unexpected
        await homelab.run('autopilot ignore aaa111 --yes', {exitCode})
      }

      expect(files()).to.deep.equal(original)
    })
  })
})
