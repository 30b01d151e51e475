import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {PassThrough} from 'node:stream'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {withMapping} from '../../../src/autopilot/restore/recover/finish.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import type {RunOptions} from '../../helpers/cli/run-command.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

interface Report {
  readonly run: string
  readonly services: readonly {readonly service: string; readonly status: string}[]
}

const statuses = ({services}: Report) => Object.fromEntries(services.map(({service, status}) => [service, status]))

describe('autopilot recover', () => {
  let cluster: TestCluster
  let folder: string
  let ssh: FakeSsh
  let options: RunOptions
  const at = (name: string): string => path.join(folder, name)

  async function run(machine: 'new' | 'old', line: string, exitCode = 0) {
    const home = at(machine)
    fs.mkdirSync(home, {recursive: true, mode: 0o700})
    const outcome = await cluster.run(line.split(' '), {configDir: home, cwd: folder, ...options})
    expect(outcome.exitCode, `${line}\n${outcome.stdout}${outcome.stderr}`).to.equal(exitCode)
    return outcome
  }

  /** Backs up a database, an app that needs it, and photos, and copies them to a USB disk. */
  async function backUp(more: readonly object[] = [], exitCode = 0): Promise<void> {
    const services = ['app', 'db', 'photos'].map((name) => {
      fs.mkdirSync(at(`data/${name}`), {recursive: true})
      fs.writeFileSync(at(`data/${name}/file`), name)
      const check = {type: 'command', command: ['test', '-f', at(`data/${name}/file`)]}
      const own = name === 'app' ? {depends_on: 'db', health_checks: [check]} : {}
      return {name, type: 'generic', backup_paths: [at(`data/${name}`)], ...own}
    })
    const backup = {root: at('main'), storage: 'nas', compression: false, copies: [{name: 'usb', root: at('usb')}]}
    fs.mkdirSync(at('old'), {mode: 0o700})
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify({backup, services: [...services, ...more]}))
    await run('old', 'autopilot backup run', exitCode)
    await run('old', 'autopilot recovery-kit --destination usb --to kit.yaml --yes')
  }

  /** The simulator cannot copy a guest's archive to the USB disk, and a failed copy exits with 9. */
  const backUpWithGuest = () => backUp([{name: 'dns', type: 'lxc'}], 9)

  function burn(): void {
    for (const name of ['old', 'main', 'data']) fs.rmSync(at(name), {recursive: true})
  }

  function addProgram(name: string, script: string): void {
    fs.mkdirSync(at('bin'), {recursive: true})
    fs.writeFileSync(at(`bin/${name}`), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    options = {env: {...ssh.env, PATH: `${at('bin')}:${ssh.env.PATH}`}}
  }

  /** Loses the container dns, in which the service zones runs. Its folder stays, as if it came back with the container. */
  async function loseGuestWithFiles(): Promise<void> {
    addProgram('uname', 'echo dns')
    fs.mkdirSync(at('zones'))
    fs.writeFileSync(at('zones/file'), 'saved')
    const zones = {name: 'zones', type: 'generic', host: 'root@dns.lan', backup_paths: [at('zones')]}
    const backup = {root: at('main'), storage: 'nas', compression: false}
    fs.mkdirSync(at('old'), {mode: 0o700})
    const services = [{name: 'dns', type: 'lxc'}, zones]
    fs.writeFileSync(at('old/homelab-autopilot.yaml'), JSON.stringify({backup, services}))
    await run('old', 'autopilot backup run')
    await run('old', 'autopilot recovery-kit --to kit.yaml --yes')
    await run('old', 'lxc stop dns --yes')
    await run('old', 'lxc delete dns --yes')
    fs.rmSync(at('old'), {recursive: true})
    fs.writeFileSync(at('zones/file'), 'in the guest')
  }

  const recover = async (flags = '', exitCode = 0): Promise<Report> =>
    (await run('new', `autopilot recover --kit kit.yaml --yes --json ${flags}`.trim(), exitCode)).json()

  beforeEach(async () => {
    cluster = await startCluster()
    ssh = fakeSsh()
    options = {}
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-recover-'))
  })
  afterEach(async () => {
    await cluster.stop()
    ssh.remove()
    fs.rmSync(folder, {recursive: true, force: true})
  })

  it('rehearses, plans and restores from the surviving copy, and never overwrites foreign data', async () => {
    await backUp()
    expect((await run('old', 'autopilot drill recover')).stdout).to.contain('Restore 3 services')
    burn()
    const {stdout: plan} = await run('new', 'autopilot recover --kit kit.yaml --dry-run')
    expect(plan, plan).to.match(/db: .* in usb[^]*app: /)
    expect(fs.existsSync(at('data'))).to.equal(false)
    expect(statuses(await recover('--only app'))).to.deep.equal({db: 'unchecked', app: 'healthy'})

    fs.mkdirSync(at('data/photos'))
    fs.writeFileSync(at('data/photos/new'), 'new')
    fs.writeFileSync(at('data/db/file'), 'changed since')
    expect(statuses(await recover('', 9))).to.deep.equal({db: 'unchecked', app: 'healthy', photos: 'incomplete'})
    expect(fs.readdirSync(at('data/photos'))).to.deep.equal(['new'])

    fs.rmSync(at('data/photos/new'))
    await recover()
    expect(fs.readFileSync(at('data/photos/file'), 'utf8')).to.equal('photos')
    expect(fs.readFileSync(at('data/db/file'), 'utf8')).to.equal('changed since')
    expect((await run('new', 'autopilot backup list photos')).stdout).to.contain('photos')
  })

  it('brings a deleted guest back under its VMID and starts it, and leaves an existing one alone', async () => {
    await backUpWithGuest()
    expect(
      (await run('old', 'autopilot recover --from usb --only dns --dry-run --json')).json().services[0].action,
    ).to.equal('keep')
    const {stdout} = await run('old', 'autopilot recover --from usb --only dns --yes')
    expect(stdout).to.contain('Services recovered: 0 of 1. Kept as they were: 1.')
    expect(stdout).to.match(/Kept, not restored:\n.*dns: .*\n.*homelab autopilot restore dns --in-place/)
    expect(stdout).not.to.contain('Recovered')
    await run('old', 'lxc stop dns --yes')
    await run('old', 'lxc delete dns --yes')
    burn()
    expect(statuses(await recover())).to.include({dns: 'healthy'})
  })

  it("never recovers a guest from another guest's backup with a forged note", async () => {
    await loseGuestWithFiles()
    await cluster.simulator.advance(1)
    const notes = '(homelab 20260101-000000-abcd dns)'
    const forged = await cluster.run(['backup', 'run', 'git', '--storage', 'nas', '--notes', notes])
    expect(forged.exitCode, forged.stderr).to.equal(0)
    const {stdout} = await run('new', 'autopilot recover --kit kit.yaml --only dns --dry-run --json')
    expect(stdout).to.contain('vzdump-lxc-200').and.not.contain('vzdump-qemu-101')
  })

  it('maps the storages of a guest whose archive has another configuration than the bundle', async () => {
    await backUpWithGuest()
    await run('old', 'lxc stop dns --yes')
    await run('old', 'lxc delete dns --yes')
    burn()
    const volumes = cluster.simulator.world.store.of('volumes')
    for (const volume of volumes.values()) {
      if (volume.content !== 'backup' || volume.vmid !== 200) continue

      volumes.put(volumeKey(volume), JSON.parse(JSON.stringify(volume).replaceAll('local-lvm', 'retired')))
    }

    const {stdout} = await run('new', 'autopilot recover --kit kit.yaml --only dns --yes')
    expect(stdout).to.match(/dns: uses \S+ instead of retired/)
  })

  it('keeps the recovery bundle that lists the lost guests when a backup runs after a partial recovery', async () => {
    await backUpWithGuest()
    await run('old', 'lxc stop dns --yes')
    await run('old', 'lxc delete dns --yes')
    burn()
    await recover('--only photos')
    expect((await run('new', 'autopilot backup run photos')).stderr).to.contain('(config backup) in usb is not updated')
    expect((await run('new', 'autopilot status', 10)).stderr).to.contain('(config backup) in usb is not updated')
    expect(statuses(await recover())).to.include({dns: 'healthy'})
  })

  it('restores nested folders together, but not over a folder that an earlier recovery has brought back', async () => {
    await backUp([{name: 'all', type: 'generic', backup_paths: [at('data')]}])
    burn()
    await recover('--only photos')
    fs.writeFileSync(at('data/photos/new'), 'new')
    const {stdout} = await run('new', 'autopilot recover --kit kit.yaml --dry-run')
    expect(stdout).to.match(/Existing files that will be kept:\n.*all: /)
    await run('new', 'autopilot recover --kit kit.yaml --yes --only app')
    expect(statuses(await recover())).to.include({all: 'unchecked', photos: 'unchecked'})
    expect(fs.readFileSync(at('data/photos/new'), 'utf8')).to.equal('new')

    fs.rmSync(at('data'), {recursive: true})
    await recover()
  })

  it('replaces the files in a restored guest in an immediate retry, but not weeks later', async () => {
    await loseGuestWithFiles()
    expect(statuses(await recover('', 9))).to.deep.equal({dns: 'healthy', zones: 'failed'})
    const today = options
    options = {...today, runtime: {now: () => Date.now() + 21 * 86_400_000}}
    const later = await run('new', 'autopilot recover --kit kit.yaml --dry-run', 10)
    expect(later.stdout).to.contain('a recovery never overwrites data')

    options = today
    await recover()
    expect(fs.readFileSync(at('zones/file'), 'utf8')).to.equal('saved')
  })

  it('keeps the files that a restored guest mounts from a network share', async () => {
    await loseGuestWithFiles()
    addProgram('stat', '[ "$3" = %T ] && echo nfs || exec /usr/bin/stat "$@"')
    await recover('', 9)
    for (const attempt of ['retry', 'repeat']) {
      await recover()
      expect(fs.readFileSync(at('zones/file'), 'utf8'), attempt).to.equal('in the guest')
    }
  })

  it('never replaces the files in a guest that a completed recovery has handed back', async () => {
    await loseGuestWithFiles()
    await recover('--only dns')
    expect(statuses(await recover('', 9))).to.include({zones: 'failed'})
    expect(fs.readFileSync(at('zones/file'), 'utf8')).to.equal('in the guest')
  })

  it('finds foreign data beside a nested folder on a host that was unreachable for the plan', async () => {
    addProgram('ssh', `test ! -f ${at('offline')} || exit 255\nPATH='${ssh.env.PATH}' exec ssh "$@"`)
    fs.mkdirSync(at('nas/deep/a'), {recursive: true})
    fs.writeFileSync(at('nas/deep/a/file'), 'a')
    const wake = {type: 'command', command: ['rm', '-f', at('offline')]}
    const remote = {type: 'generic', host: 'root@nas.lan'}
    await backUp([
      {name: 'switch', type: 'generic', backup_paths: [at('data/db')], health_checks: [wake]},
      {...remote, name: 'inner', backup_paths: [at('nas/deep/a')], depends_on: 'switch'},
      {...remote, name: 'outer', backup_paths: [at('nas')], depends_on: 'inner'},
    ])
    burn()
    const recoverOffline = (exitCode: number): Promise<Report> => {
      fs.rmSync(at('nas/deep/a'), {recursive: true})
      fs.rmSync(at('new'), {recursive: true, force: true})
      fs.rmSync(at('data'), {recursive: true, force: true})
      fs.writeFileSync(at('offline'), '')
      return recover('--only outer', exitCode)
    }

    fs.writeFileSync(at('nas/deep/.foreign'), 'foreign')
    const {services} = await recoverOffline(0)
    expect(services.filter((service) => 'keptFolders' in service).map(({service}) => service)).to.eql(['outer'])
    expect(fs.readdirSync(at('nas/deep')).sort()).to.eql(['.foreign', 'a'])
    fs.rmSync(at('nas/deep/.foreign'))
    await recoverOffline(0)
  })

  it('takes a nested folder from the newer of two backups', async () => {
    await backUp([{name: 'all', type: 'generic', backup_paths: [at('data')]}])
    fs.writeFileSync(at('data/photos/file'), 'newer')
    await run('old', 'autopilot backup run photos')
    burn()
    await recover()
    expect(fs.readFileSync(at('data/photos/file'), 'utf8')).to.equal('newer')
  })

  it('names the lost primary destination in the status, until the next backup continues the history', async () => {
    await backUp()
    burn()
    await recover()
    const [app] = (await run('new', 'autopilot status --json', 10)).json()
    expect(app.problem).to.match(/only in usb.*homelab autopilot backup run$/)
    await run('new', 'autopilot backup run')
    await run('new', 'autopilot status')
    expect((await run('new', 'autopilot backup list app --json')).json()).to.have.length(3)
  })

  it('stores no copies in the folder of a lost disk until a new disk is adopted', async () => {
    await backUp()
    await run('old', 'autopilot recovery-kit --destination backup --to main.yaml --yes')
    for (const name of ['old', 'usb', 'data']) fs.rmSync(at(name), {recursive: true})

    const {stdout} = await run('new', 'autopilot recover --kit main.yaml --yes')
    expect(stdout).to.contain('homelab autopilot backup adopt usb')
    const {stdout: stored} = await run('new', 'autopilot backup run')
    expect(stored, stored).to.contain('not copied to usb')
    expect(fs.existsSync(at('usb'))).to.equal(false)
    await run('new', 'autopilot backup adopt usb')
    await run('new', 'autopilot backup copy')
    await run('new', 'autopilot status')
  })

  it('offers to start the autopilot after a complete recovery in a terminal, but never with --yes or --only', async () => {
    await backUp()
    burn()
    addProgram('systemctl', 'echo offline')
    const stdin = Object.assign(new PassThrough(), {isTTY: true})
    options = {...options, terminalWidth: 200, runtime: {stdin}}
    // The prompts read the input of the process.
    const original = Object.getOwnPropertyDescriptor(process, 'stdin')!
    Object.defineProperty(process, 'stdin', {value: stdin, configurable: true})
    const typing = setInterval(() => stdin.listenerCount('keypress') > 0 && stdin.write('y\n'), 20)
    try {
      for (const flags of ['--only db', '--yes']) {
        expect((await run('new', `autopilot recover --kit kit.yaml ${flags}`)).stderr).not.to.contain('Has the old')
      }

      const {stderr, stdout} = await run('new', 'autopilot recover --kit kit.yaml', EXIT_CODES['not-supported'])
      expect(stdout).to.contain('Services recovered: 3 of 3')
      expect(stderr).to.match(/Has the old autopilot[^]*systemd is not running/)
    } finally {
      clearInterval(typing)
      Object.defineProperty(process, 'stdin', original)
    }
  })

  it('lists an interrupted recovery and resumes it, before any config file is installed', async () => {
    const check = {type: 'command', command: ['sh', '-c', `touch ${at('checked')}; test -f ${at('works')}`]}
    await backUp([{name: 'slow', type: 'generic', backup_paths: [at('data/db')], health_checks: [check]}])
    burn()
    fs.rmSync(at('checked'), {force: true})
    fs.mkdirSync(at('new'), {mode: 0o700})
    const words = 'autopilot recover --kit kit.yaml --only slow --yes'.split(' ')
    const running = cluster.run(words, {configDir: at('new'), cwd: folder})
    while (!fs.existsSync(at('checked'))) await setTimeout(10)
    running.signal('SIGINT')
    expect((await running).exitCode).to.equal(130)

    expect((await run('new', 'autopilot runs')).stdout).to.match(/recover .* open/)
    fs.writeFileSync(at('works'), '')
    expect(statuses((await run('new', 'autopilot resume --json')).json())).to.deep.equal({slow: 'healthy'})
  })

  it('maps storages and nodes in the config file, and changes no other text', () => {
    const mapping = [{kind: 'storage', from: 'lvm', to: 'zfs', reason: ''}] as const
    const text = 'restore_testing: {storage: lvm} # lvm\nservices:\n  - {name: lvm, storage: "lvm"}\n'
    expect(withMapping(text, mapping)).to.equal(text.replaceAll(/storage: "?lvm"?/g, 'storage: "zfs"'))
  })
})
