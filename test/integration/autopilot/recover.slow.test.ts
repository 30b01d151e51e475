import fs from 'node:fs'
import path from 'node:path'
import {PassThrough} from 'node:stream'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {withMapping} from '../../../src/autopilot/restore/recover/finish.js'
import {EXIT_CODES} from '../../../src/domain/failure.js'
import {volumeKey} from '../../../src/simulator/kernel/state.js'
import type {RunOptions} from '../../helpers/cli/run-command.js'
import {useHomelab, type Fixture} from '../../helpers/fixture.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'

interface Report {
  readonly run: string
  readonly services: readonly {readonly service: string; readonly status: string}[]
}

const statuses = ({services}: Report) => Object.fromEntries(services.map(({service, status}) => [service, status]))

describe('autopilot recover', () => {
  const homelab: Fixture = useHomelab({defaults: () => ({cwd: homelab.folder.path, ...options})})
  let ssh: FakeSsh
  let options: RunOptions
  const at = (name: string): string => path.join(homelab.folder.path, name)

  function on(machine: 'new' | 'old'): RunOptions {
    fs.mkdirSync(at(machine), {recursive: true, mode: 0o700})
    return {configDir: at(machine), env: {HOME: at(`${machine}/home`)}}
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
    await homelab.run('autopilot backup run', {...on('old'), exitCode})
    await homelab.run('autopilot recovery-kit --destination usb --to kit.yaml --yes', on('old'))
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
    await homelab.run('autopilot backup run', on('old'))
    await homelab.run('autopilot recovery-kit --to kit.yaml --yes', on('old'))
    await homelab.run('lxc stop dns --yes', on('old'))
    await homelab.run('lxc delete dns --yes', on('old'))
    fs.rmSync(at('old'), {recursive: true})
    fs.writeFileSync(at('zones/file'), 'in the guest')
  }

  const recover = (flags = '', exitCode = 0): Promise<Report> =>
    homelab.json(`autopilot recover --kit kit.yaml --yes ${flags}`, {...on('new'), exitCode})

  beforeEach(() => {
    ssh = fakeSsh()
    options = {}
  })
  afterEach(() => ssh.remove())

  it('rehearses, plans and restores from the surviving copy, and never overwrites foreign data', async () => {
    await backUp()
    expect((await homelab.run('autopilot drill recover', on('old'))).stdout).to.contain('Restore 3 services')
    burn()
    const {stdout: plan} = await homelab.run('autopilot recover --kit kit.yaml --dry-run', on('new'))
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
    expect((await homelab.run('autopilot backup list photos', on('new'))).stdout).to.contain('photos')
  })

  it('a drill says that a guest without a copy is only at the primary destination', async () => {
    await backUpWithGuest()
    const {stdout} = await homelab.run('autopilot drill recover', {...on('old'), exitCode: 10})
    expect(stdout).to.contain('The drill assumes that only the copies survive').and.not.contain('storage add')
  })

  it('brings a deleted guest back under its VMID and starts it, and leaves an existing one alone', async () => {
    await backUpWithGuest()
    expect(
      (await homelab.json('autopilot recover --from usb --only dns --dry-run', on('old'))).services[0].action,
    ).to.equal('keep')
    const {stdout} = await homelab.run('autopilot recover --from usb --only dns --yes', on('old'))
    expect(stdout).to.contain('Services recovered: 0 of 1. Kept as they were: 1.')
    expect(stdout).to.match(/Kept, not restored:\n.*dns: .*\n.*homelab autopilot restore dns --in-place/)
    expect(stdout).not.to.contain('Recovered')
    await homelab.run('lxc stop dns --yes', on('old'))
    await homelab.run('lxc delete dns --yes', on('old'))
    burn()
    expect(statuses(await recover())).to.include({dns: 'healthy'})
  })

  it("never recovers a guest from another guest's backup with a forged note", async () => {
    await loseGuestWithFiles()
    await homelab.cluster.simulator.advance(1)
    const notes = '(homelab 20260101-000000-abcd dns)'
    await homelab.run(`backup run git --storage nas --notes '${notes}'`)
    const {stdout} = await homelab.run('autopilot recover --kit kit.yaml --only dns --dry-run --json', on('new'))
    expect(stdout).to.contain('vzdump-lxc-200').and.not.contain('vzdump-qemu-101')
  })

  it('maps the storages of a guest whose archive has another configuration than the bundle', async () => {
    await backUpWithGuest()
    await homelab.run('lxc stop dns --yes', on('old'))
    await homelab.run('lxc delete dns --yes', on('old'))
    burn()
    const volumes = homelab.cluster.simulator.world.store.of('volumes')
    for (const volume of volumes.values()) {
      if (volume.content !== 'backup' || volume.vmid !== 200) continue

      volumes.put(volumeKey(volume), JSON.parse(JSON.stringify(volume).replaceAll('local-lvm', 'retired')))
    }

    const {stdout} = await homelab.run('autopilot recover --kit kit.yaml --only dns --yes', on('new'))
    expect(stdout).to.match(/dns: uses \S+ instead of retired/)
  })

  it('keeps the recovery bundle that lists the lost guests when a backup runs after a partial recovery', async () => {
    await backUpWithGuest()
    await homelab.run('lxc stop dns --yes', on('old'))
    await homelab.run('lxc delete dns --yes', on('old'))
    burn()
    await recover('--only photos')
    expect((await homelab.run('autopilot backup run photos', on('new'))).stderr).to.contain(
      '(config backup) in usb is not updated',
    )
    expect((await homelab.run('autopilot status', {...on('new'), exitCode: 10})).stderr).to.contain(
      '(config backup) in usb is not updated',
    )
    expect(statuses(await recover())).to.include({dns: 'healthy'})
  })

  it('restores nested folders together, but not over a folder that an earlier recovery has brought back', async () => {
    await backUp([{name: 'all', type: 'generic', backup_paths: [at('data')]}])
    burn()
    await recover('--only photos')
    fs.writeFileSync(at('data/photos/new'), 'new')
    const {stdout} = await homelab.run('autopilot recover --kit kit.yaml --dry-run', on('new'))
    expect(stdout).to.match(/Existing files that will be kept:\n.*all: /)
    await homelab.run('autopilot recover --kit kit.yaml --yes --only app', on('new'))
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
    const later = await homelab.run('autopilot recover --kit kit.yaml --dry-run', {...on('new'), exitCode: 10})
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
    await homelab.run('autopilot backup run photos', on('old'))
    burn()
    await recover()
    expect(fs.readFileSync(at('data/photos/file'), 'utf8')).to.equal('newer')
  })

  it('names the lost primary destination in the status, until the next backup continues the history', async () => {
    await backUp()
    burn()
    await recover()
    const [app] = await homelab.json('autopilot status', {...on('new'), exitCode: 10})
    expect(app.problem).to.match(/only in usb.*homelab autopilot backup run$/)
    await homelab.run('autopilot backup run', on('new'))
    await homelab.run('autopilot status', on('new'))
    expect(await homelab.json('autopilot backup list app', on('new'))).to.have.length(3)
  })

  it('stores no copies in the folder of a lost disk until a new disk is adopted', async () => {
    await backUp()
    await homelab.run('autopilot recovery-kit --destination backup --to main.yaml --yes', on('old'))
    for (const name of ['old', 'usb', 'data']) fs.rmSync(at(name), {recursive: true})

    const {stdout} = await homelab.run('autopilot recover --kit main.yaml --yes', on('new'))
    expect(stdout).to.contain('homelab autopilot backup adopt usb')
    const {stdout: stored} = await homelab.run('autopilot backup run', on('new'))
    expect(stored, stored).to.contain('not copied to usb')
    expect(fs.existsSync(at('usb'))).to.equal(false)
    await homelab.run('autopilot backup adopt usb', on('new'))
    await homelab.run('autopilot backup copy', on('new'))
    await homelab.run('autopilot status', on('new'))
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
        expect((await homelab.run(`autopilot recover --kit kit.yaml ${flags}`, on('new'))).stderr).not.to.contain(
          'Has the old',
        )
      }

      const {stderr, stdout} = await homelab.run('autopilot recover --kit kit.yaml', {
        ...on('new'),
        exitCode: EXIT_CODES['not-supported'],
      })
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
    const running = homelab.start('autopilot recover --kit kit.yaml --only slow --yes', on('new'))
    while (!fs.existsSync(at('checked'))) await setTimeout(10)
    running.signal('SIGINT')
    expect((await running).exitCode).to.equal(130)

    expect((await homelab.run('autopilot runs', on('new'))).stdout).to.match(/recover .* open/)
    fs.writeFileSync(at('works'), '')
    expect(statuses(await homelab.json('autopilot resume', on('new')))).to.deep.equal({slow: 'healthy'})
  })

  it('maps storages and nodes in the config file, and changes no other text', () => {
    const mapping = [{kind: 'storage', from: 'lvm', to: 'zfs', reason: ''}] as const
    const text = 'restore_testing: {storage: lvm} # lvm\nservices:\n  - {name: lvm, storage: "lvm"}\n'
    expect(withMapping(text, mapping)).to.equal(text.replaceAll(/storage: "?lvm"?/g, 'storage: "zfs"'))
  })
})
