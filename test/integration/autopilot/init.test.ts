import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import type {ServiceEstimate} from '../../../src/autopilot/destinations/estimate/storage.js'
import {initQuestions} from '../../../src/autopilot/setup/init/questions.js'
import type {Guest} from '../../../src/domain/guest.js'
import type {NodeStorage} from '../../../src/domain/storage/storage.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'
import {startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

describe('autopilot init with a config file for another cluster', () => {
  let trial: TestCluster
  let real: TestCluster
  let folder: ConfigFolder
  before(async () => {
    trial = await startCluster()
    real = await startCluster()
  })
  after(() => Promise.all([trial.stop(), real.stop()]))
  beforeEach(async () => {
    folder = new ConfigFolder()
    await logIn('trial', trial)
    expect((await init()).exitCode).to.equal(0)
  })
  afterEach(() => folder.remove())

  const init = (...flags: string[]) =>
    runCommand(['autopilot', 'init', '-o', 'table', ...flags], {configDir: folder.path})
  async function logIn(context: string, {simulator}: TestCluster, more = ['--use']): Promise<void> {
    const {fingerprint, tokenId, tokenSecret, url} = simulator
    const flags = ['--name', context, '--fingerprint', fingerprint, '--token-id', tokenId, '--secret-stdin']
    const options = {configDir: folder.path, stdin: tokenSecret}
    const {exitCode, stderr} = await runCommand(['auth', 'login', url, ...flags, ...more], options)
    expect(exitCode, stderr).to.equal(0)
  }

  it('names both contexts and the flag that switches, instead of saying that the file is up to date', async () => {
    await logIn('home', real)
    const {stderr, stdout} = await init()
    expect(stdout).to.contain('still backs up context "trial"').and.not.to.contain('up to date')
    expect(stderr).to.contain('not context "home"').and.to.contain('homelab autopilot init --replace')
    await init('--replace')
    expect(folder.read('homelab-autopilot.yaml')).to.contain('hypervisor: {context: home}')
    expect((await init()).stdout).to.contain('is up to date')
  })

  it('hides the config file of an unfinished recovery only with --replace, and says so', async () => {
    const file = 'homelab-autopilot.yaml'
    folder.write(`state/recovery/first/${file}`, folder.read(file))
    folder.write('state/recovery-config-path', path.join(folder.path, 'state/recovery/first', file))
    fs.rmSync(path.join(folder.path, file))
    expect((await init()).stderr).to.contain('a recovery has not installed its config file')
    expect(fs.existsSync(path.join(folder.path, file))).to.equal(false)
    expect((await init('--replace')).stderr).to.contain(`commands now use ${path.join(folder.path, file)} instead of`)
  })

  it('notices a login to a real cluster while the simulator is still the current context', async () => {
    folder.write('state/simulators/trial/instance.json', '{}')
    expect((await init()).stdout).to.contain('is up to date')
    await logIn('home', real, [])
    const {stderr, stdout} = await init()
    expect(stdout).to.contain('still backs up the simulator')
    expect(stderr).to.contain('homelab autopilot init --replace --context home')
    expect((await init('--replace')).stderr).to.contain('backs up the simulator')
    await init('--replace', '--context', 'home')
    expect((await init()).stderr, 'no offer to switch back').to.equal('')
  })

  it('forgets the backups, runs and health of simulated guests after the switch', async () => {
    const autopilot = (...words: string[]) =>
      runCommand(['autopilot', ...words, '--json'], {configDir: folder.path}).then(({stdout}) => JSON.parse(stdout))
    folder.write('state/simulators/trial/instance.json', '{}')
    await autopilot('backup', 'run', 'db', '--poll-interval', '10ms')
    await autopilot('check', 'db')
    expect(await autopilot('status', 'db')).to.include({backup: 'ok', health: 'up'})
    await logIn('home', real)
    await init('--replace')
    expect(await autopilot('runs')).to.deep.equal([])
    expect(await autopilot('status', 'db'))
      .to.include({backup: 'missing'})
      .and.not.to.have.property('health')
  })

  it('refuses to update the file from the cluster of --context', async () => {
    await logIn('home', real)
    const {exitCode, stderr} = await init('--context', 'home')
    expect(exitCode).to.equal(6)
    expect(stderr).to.contain('homelab autopilot init --replace --context home')
  })

  it('accepts a second login to the same cluster', async () => {
    await logIn('admin', trial)
    const {stderr, stdout} = await init()
    expect(stdout).to.contain('is up to date')
    expect(stderr).to.equal('')
  })
})

describe('the storage prompt of autopilot init', () => {
  const GIB = 1024 ** 3
  const guest = (vmid: number, name: string, node: string): Guest => {
    return {vmid, name, node, type: 'qemu', status: 'running', template: false, tags: ['dev']}
  }

  const storage = (name: string, node: string, gib: number): NodeStorage => {
    const shared = name === 'nas'
    return {storage: name, node, shared, available: true, content: ['backup'], totalBytes: gib * GIB, usedBytes: 0}
  }

  const estimate = (service: string, place: object): ServiceEstimate =>
    ({service, place, backups: {now: 0}, vzdump: {nowBytes: 0, fullBytes: 100 * GIB}}) as ServiceEstimate
  const cluster = {
    guests: [guest(100, 'db', 'pve1'), guest(101, 'ci', 'pve3')],
    storages: [storage('nas', 'pve1', 1000), storage('local', 'pve3', 40)],
    estimates: [estimate('db', {storage: 'nas', node: 'pve1'}), estimate('ci', {storage: 'local', node: 'pve3'})],
  }
  async function firstChoice(
    facts: Parameters<typeof initQuestions>[0],
    except?: string[],
  ): Promise<string | undefined> {
    const typed = {args: {}, argv: [], flags: {except}}
    const question = initQuestions(
      facts,
      typed,
      [],
      async () => undefined,
      () => false,
    ).find(({key}) => key === '--fallback-storage')
    return (await question?.choices?.({}))?.[0]?.text
  }

  it('counts the guests whose node cannot use the storage', async () => {
    expect(await firstChoice(cluster)).to.match(/^nas .* needs 60 GiB more on local on pve3$/)
  })

  it('does not count the guests that --except excludes', async () => {
    for (const except of ['ci', '101', 'name~^c']) {
      expect(await firstChoice(cluster, [except])).to.match(/the backups fit$/)
    }
  })

  it('does not count the guests that a Proxmox job backs up', async () => {
    const jobs = new Map([[101, [{id: 'nightly', storage: 'local', schedule: '02:00'}]]])
    const coverage = {jobs, excluded: new Set<number>(), isReadOnly: false}
    expect(await firstChoice({...cluster, coverage})).to.match(/the backups fit$/)
  })

  it('does not say that backups of unknown size fit', async () => {
    expect(await firstChoice({...cluster, estimates: []})).to.match(/no size estimate for 2 guests$/)
  })
})
