import fs from 'node:fs'
import os from 'node:os'
import {expect} from 'chai'
import {err, ok, type Result} from 'neverthrow'
import sinon from 'sinon'
import type {Activity} from '../../../../src/autopilot/core/drivers/hypervisor.js'
import {checkFailed, type CheckOutcome} from '../../../../src/autopilot/core/settings/check-outcome.js'
import type {HealthCheck} from '../../../../src/autopilot/core/settings/health-check.js'
import {ALL_NODES, monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import type {
  AutopilotSettings,
  MonitoringSettings,
  ServiceChecks,
  ServiceSettings,
} from '../../../../src/autopilot/core/settings/settings.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {START} from '../../../../src/autopilot/core/state/recent-start.js'
import {AutopilotState, PAUSE_PHASE} from '../../../../src/autopilot/core/state/state.js'
import {Checker} from '../../../../src/autopilot/monitoring/checks/checker.js'
import {ClusterWatch, type ClusterHealthFacts} from '../../../../src/autopilot/monitoring/cluster-health.js'
import {closeUnconfigured} from '../../../../src/autopilot/monitoring/departures.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {declareStop} from '../../../../src/autopilot/monitoring/stops.js'
import {upgradeTarget} from '../../../../src/autopilot/updates/nodes/runs.js'
import {failure, type Failure} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {fileService} from '../../../helpers/autopilot/file-capture.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const ping = (host: string): HealthCheck => ({type: 'ping', host, timeoutMs: 1})

const service = (name: string, more: Partial<ServiceChecks> = {}): ServiceChecks => ({
  name,
  dependsOn: [],
  checks: [ping(name)],
  ...more,
})

const GIB = 2 ** 30

/** Checks of hosts that are up unless they are in `broken`. */
class Lab {
  readonly timing = new FakeClock()
  readonly broken = new Set<string>()
  readonly reported: string[] = []
  readonly steps: (string | undefined)[] = []
  login = 'root@pam'
  probed = 0
  /** What the platform says about any service. */
  activity: Activity | undefined
  /** How often the cluster was. */
  asked = 0
  cluster: Result<ClusterHealthFacts, Failure> = ok({
    quorate: true,
    unavailable: [],
    nodes: [
      {node: 'pve1', status: 'online'},
      {node: 'pve2', status: 'online'},
    ],
    guests: ['db', 'web'].map((name, at) => ({
      vmid: 100 + at,
      name,
      node: `pve${at + 1}`,
      type: 'qemu',
      status: 'running',
      template: false,
      tags: [],
    })),
    storages: [],
  })
  settings: MonitoringSettings = {
    intervalMs: 0,
    failureThreshold: 3,
    successThreshold: 1,
    maintenance: [],
    services: [],
    cluster: false,
    uplink: [ping('1.1.1.1'), ping('9.9.9.9')],
  }

  backedUp: readonly ServiceSettings[] = []
  destinations: Partial<Pick<AutopilotSettings, 'backup' | 'copies'>> = {}
  scan: {failure?: Failure} = {}

  private constructor(
    readonly state: AutopilotState,
    readonly health: HealthRecords,
  ) {}

  static async open(): Promise<Lab> {
    const database = await memoryDatabase()
    const lab: Lab = new Lab(
      new AutopilotState(database, () => lab.timing.now(), process.pid),
      new HealthRecords(database),
    )
    return lab
  }

  monitor(): Monitor {
    return new Monitor(this.autopilot())
  }

  autopilot(): StubAutopilot {
    const {health, state, timing} = this
    const probe = async (check: HealthCheck): Promise<CheckOutcome> => {
      this.probed++
      const host = check.type === 'ping' ? String(check['host']) : ''
      return this.broken.has(host) ? checkFailed(`${host} does not answer`) : undefined
    }

    const read = async (): Promise<Result<ClusterHealthFacts, Failure>> => {
      this.asked++
      return this.cluster
    }

    return new StubAutopilot({
      health,
      state,
      timing,
      login: async () => this.login,
      readActivity: async () => this.activity,
      catalog: {replicas: () => [], scan: () => this.scan},
      settings: {...DEFAULTS, ...this.destinations, services: this.backedUp, monitoring: this.settings},
    })
      .with(Checker, {probe})
      .with(ClusterWatch, {read})
      .withNews(({event, name, nextStep, text}) => {
        this.reported.push(event === 'dismissed' ? `${name} dismissed` : `${name} ${event}: ${text}`)
        this.steps.push(nextStep)
      })
  }

  async check(...services: readonly ServiceChecks[]) {
    this.timing.advance(60_000)
    const checked = await this.monitor().check(services, new AbortController().signal)
    return Object.fromEntries(checked.map(({cause, name, state}) => [name, cause?.name ?? state]))
  }

  /** Changes a part of the cluster. */
  set(change: (facts: ClusterHealthFacts) => Partial<ClusterHealthFacts>): void {
    this.cluster = this.cluster.map((facts) => ({...facts, ...change(facts)}))
  }
}

describe('monitoring', () => {
  let lab: Lab
  beforeEach(async () => (lab = await Lab.open()))

  it('reports a lost internet connection once, whatever number of services needs it', async () => {
    const external = Array.from({length: 200}, (_, at) => service(`s${at}.example.org`))
    const nas = service('nas')
    const lose = () => ['1.1.1.1', '9.9.9.9', ...external.map(({name}) => name)].forEach((name) => lab.broken.add(name))
    expect(new Set(Object.values(await lab.check(...external, nas)))).to.deep.equal(new Set(['up']))
    lose()
    lab.probed = 0
    const states = await lab.check(...external, nas)
    expect(states).to.include({'s0.example.org': 'internet connection', nas: 'up', 'internet connection': 'down'})
    // The services are not even tried: 3 attempts with 2 servers, and the NAS.
    expect(lab.probed).to.equal(7)
    await lab.check(...external, nas)
    lab.broken.clear()
    expect(new Set(Object.values(await lab.check(...external, nas)))).to.deep.equal(new Set(['up']))
    expect(lab.reported).to.have.length(2)
    expect(lab.reported[0]).to.match(
      /^internet connection service_down: .*\nAffected: s0.example.org, .* and 190 more$/,
    )
    expect(lab.reported[1]).to.match(/^internet connection service_recovered: was down for 2m/)
    expect(lab.health.uptime(0, 0).get('s0.example.org')).to.equal(1)
  })

  it('finds out that the connection was lost while services were checked', async () => {
    const [first, second] = [service('a.example'), service('b.example')]
    let attempts = 0
    const {has} = lab.broken
    // The first question about the connection is answered, everything after it is not.
    lab.broken.has = (name) => (name === '1.1.1.1' || name === '9.9.9.9' ? ++attempts > 2 : /example/.test(name))
    expect(await lab.check(first, second)).to.include({'a.example': 'internet connection'})
    lab.broken.has = has
    await lab.check(first, second)
    expect(lab.reported.map((text) => text.split(':')[0])).to.deep.equal([
      ...['internet connection service_down', 'internet connection service_recovered'],
    ])
  })

  it('tries again what fails, so that one lost packet is no outage', async () => {
    lab.broken.add('web').add('shop')
    const {sleep} = lab.timing
    lab.timing.sleep = (ms) => (lab.broken.clear(), sleep.call(lab.timing, ms))
    const states = await lab.check(service('web'), service('shop', {dependsOn: ['web']}))
    expect(states).to.deep.equal({web: 'up', shop: 'up'})
    expect([lab.reported, lab.timing.slept]).to.deep.equal([[], [2000, 2000]])
  })

  it('reports once what two processes find at the same time', async () => {
    lab.broken.add('db')
    await Promise.all([lab.check(service('db')), lab.check(service('db'))])
    expect(lab.reported).to.deep.equal(['db service_down: db does not answer'])
  })

  it('blames the node for its guests, and the quorum for the nodes', async () => {
    const guests = [service('db', {guest: {type: 'vm'}}), service('web', {guest: {type: 'vm', vmid: 101}})]
    lab.set(({guests: [db, web], nodes: [pve1]}) => ({
      nodes: [pve1!, {node: 'pve2', status: 'offline'}],
      guests: [db!, {...web!, status: 'unknown'}],
    }))
    expect(await lab.check(...guests)).to.include({db: 'up', web: 'node pve2', 'node pve2': 'down'})
    expect(lab.reported).to.deep.equal(['node pve2 node_down: pve2 is offline\nAffected: web'])
    const other = await Lab.open()
    other.cluster = lab.cluster
    other.set(() => ({quorate: false}))
    expect(await other.check(...guests)).to.include({web: 'cluster quorum', 'node pve2': 'cluster quorum'})
    expect(other.reported).to.deep.equal([
      'cluster quorum quorum_lost: the cluster has no quorum\nAffected: web, node pve2',
    ])
  })

  it('blames a dead node for a storage that failed with it, but only until the node is back', async () => {
    const db = service('db', {guest: {type: 'vm'}})
    const nas = {node: 'pve1', storage: 'nas', shared: true, available: false, content: []}
    const pve2 = (status: 'offline' | 'online') =>
      lab.set(({nodes: [pve1]}) => ({nodes: [pve1!, {node: 'pve2', status}]}))
    await lab.check(db)
    pve2('offline')
    lab.set(() => ({unavailable: [nas]}))
    for (let minute = 0; minute < 10; minute++) await lab.check(db)

    expect(lab.reported.splice(0)).to.deep.equal(['node pve2 node_down: pve2 is offline\nAffected: storage nas'])
    lab.set(() => ({unavailable: [nas, {...nas, storage: 'later'}]}))
    await lab.check(db)
    expect(lab.reported.splice(0)).to.deep.equal(['storage later service_down: the storage is not available on pve1'])
    pve2('online')
    await lab.check(db)
    expect(lab.reported).to.include('storage nas service_down: the storage is not available on pve1')
  })

  it('blames the node for guests that have lost their names with it', async () => {
    const guests = ['web', 'git'].map((name) => service(name, {guest: {type: 'vm'}}))
    lab.set(({guests: [db, web], nodes: [pve1]}) => {
      const {name: _, ...nameless} = web!
      return {nodes: [pve1!, {node: 'pve2', status: 'offline'}], guests: [db!, {...nameless, status: 'unknown'}]}
    })
    const gone = service('gone', {guest: {type: 'vm', vmid: 999}})
    const container = service('dns', {guest: {type: 'lxc'}})
    expect(await lab.check(...guests, gone, container)).to.include({
      web: 'node pve2',
      git: 'node pve2',
      gone: 'down',
      dns: 'down',
    })
    expect(lab.health.last().get('web')?.problem).to.equal('the state of web is unknown')
  })

  it('does not count a node as up that does not report its status', async () => {
    lab.set(() => ({nodes: [{node: 'pve1', status: 'unknown'}]}))
    lab.settings = {...lab.settings, cluster: true}
    expect(await lab.check()).to.include({'node pve1': 'unknown'})
  })

  it('looks after the cluster alone where there are no services', async () => {
    expect(await lab.check()).to.deep.equal({})
    lab.settings = {...lab.settings, cluster: true}
    expect(Object.keys(await lab.check())).to.deep.equal([
      ...['Proxmox VE API', 'cluster quorum', 'node pve1', 'node pve2', 'capacity of pve1', 'capacity of pve2'],
    ])
  })

  it('a guest that is stopped for its backup is down only if it stays off afterwards', async () => {
    const db = service('db', {guest: {type: 'vm'}})
    lab.set(({guests}) => ({guests: [{...guests[0]!, status: 'stopped', lock: 'backup'}], stoppedForBackup: [100]}))
    expect(await lab.check(db)).to.include({db: 'maintenance'})
    expect(lab.reported).to.deep.equal([])
    lab.set(() => ({stoppedForBackup: []}))
    expect(await lab.check(db)).to.include({db: 'down'})
  })

  for (const [login, kind, command] of [
    ['homelab-autopilot@pve!autopilot', 'certificate-changed', 'autopilot deploy'],
    ['homelab-autopilot@pve!autopilot', 'authentication', 'autopilot deploy'],
    ['homelab-autopilot@pve!autopilot', 'unreachable', 'doctor'],
    ['root@pam', 'certificate-changed', 'doctor'],
  ] as const) {
    it(`the alert for ${kind} with the login ${login} suggests ${command}`, async () => {
      lab.settings = {...lab.settings, cluster: true}
      lab.login = login
      lab.cluster = err(failure(kind, 'refused'))
      await lab.check()
      expect(lab.steps.map((step) => step?.split(': ')[1])).to.deep.equal([`homelab ${command}`])
    })
  }

  it('reports stopped guests without trying them, and asks them if the cluster does not answer', async () => {
    const guests = ['db', 'web'].map((name) => service(name, {guest: {type: 'vm'}}))
    lab.set(({guests: [db, web]}) => ({guests: [{...db!, status: 'stopped'}, web!]}))
    expect(await lab.check(...guests)).to.include({db: 'down', web: 'up'})
    expect([lab.reported, lab.probed]).to.deep.equal([['db service_down: db (VM 100) is stopped'], 1])
    lab.cluster = err(failure('unreachable', 'no answer'))
    const silent = service('git', {guest: {type: 'vm'}, checks: []})
    expect(await lab.check(...guests, silent)).to.deep.equal({
      db: 'up',
      web: 'up',
      git: 'Proxmox VE API',
      'Proxmox VE API': 'down',
    })
  })

  it('checks the address from outside separately', async () => {
    const cloud = service('cloud', {external: ping('cloud.example.org')})
    lab.broken.add('cloud.example.org').add('cloud')
    expect(await lab.check(cloud)).to.include({cloud: 'down', 'cloud (external URL)': 'cloud'})
    lab.broken.delete('cloud')
    expect(await lab.check(cloud)).to.include({cloud: 'up', 'cloud (external URL)': 'down'})
    expect(lab.reported.map((text) => text.split(':')[0])).to.deep.equal([
      ...['cloud service_down', 'cloud service_recovered', 'cloud (external URL) external_access_failed'],
    ])
  })

  it('warns of storages that are full, or soon will be', async () => {
    const storage = {node: 'pve1', shared: false, available: true, content: [], totalBytes: 100 * GIB}
    lab.set(() => ({
      storages: [
        {...storage, storage: 'full', usedBytes: 95 * GIB},
        {...storage, storage: 'nas', usedBytes: 80 * GIB, daysLeft: 6.5, shared: true},
        {...storage, storage: 'fine', usedBytes: 80 * GIB, daysLeft: 7},
      ],
    }))
    await lab.check(service('db', {guest: {type: 'vm'}}))
    expect(lab.reported).to.deep.equal([
      'storage full on pve1 disk_space_warning: 95% full, 5 GiB of 100 GiB free',
      'storage nas disk_space_warning: the storage will be full in 7 days',
    ])
  })

  it('warns of nodes that run out of memory or disk, and reports storages that are not available', async () => {
    const storage = {storage: 'nas', available: false, shared: true, content: []}
    lab.settings = {...lab.settings, cluster: true, failureThreshold: 1}
    lab.set(({nodes}) => ({
      nodes: nodes.map((node) => ({
        ...node,
        memoryBytes: 100,
        memoryUsedBytes: 99,
        diskBytes: 100,
        diskUsedBytes: 50,
      })),
      unavailable: nodes.map(({node}) => ({...storage, node})),
    }))
    await lab.check()
    expect(lab.reported).to.deep.equal([
      'capacity of pve1 disk_space_warning: memory 99% full',
      'capacity of pve2 disk_space_warning: memory 99% full',
      'storage nas service_down: the storage is not available on pve1, pve2',
    ])
  })

  it('keeps quiet in a maintenance window of all services', async () => {
    lab.settings = {...lab.settings, failureThreshold: 1, maintenance: [{schedule: '*:*', durationMs: 86_400_000}]}
    lab.broken.add('web')
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'maintenance', db: 'up'})
    expect(lab.reported).to.deep.equal([])
  })

  it('keeps quiet in a maintenance window of a service', async () => {
    const windows = [{schedule: '*:*', durationMs: 60_000, services: ['web']}]
    lab.settings = {...lab.settings, maintenance: windows}
    lab.broken.add('web').add('db')
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'maintenance', db: 'down'})
    expect(lab.reported).to.deep.equal(['db service_down: db does not answer'])
  })

  it("a node's window covers the guests that are shut down on it, and no others", async () => {
    const services = ['db', 'web'].map((name) => service(name, {guest: {type: 'vm'}}))
    const maintenance = [{schedule: '*:*', durationMs: 60_000, services: ['pve2']}]
    lab.settings = {...lab.settings, maintenance, services}
    lab.set(({guests}) => ({guests: guests.map((guest) => ({...guest, status: 'stopped'}))}))
    expect(await lab.check(...services)).to.include({db: 'down', web: 'maintenance'})
    expect(lab.reported).to.have.length(1)
  })

  it('an outage that outlasts its window keeps its real start and its first reason', async () => {
    const setStatus = (status: 'offline' | 'online', stalled: string[] = []) =>
      lab.set(({nodes}) => ({nodes: nodes.map((node) => (node.node === 'pve2' ? {...node, status} : node)), stalled}))
    const maintenance = [{schedule: '*:*', durationMs: 60_000, services: ['pve2']}]
    lab.settings = {...lab.settings, cluster: true, maintenance}
    setStatus('offline')
    await lab.check()
    const start = lab.health.last().get('node pve2')!.since
    lab.timing.advance(3_600_000)
    lab.settings = {...lab.settings, maintenance: []}
    expect(await lab.check()).to.include({'node pve2': 'down'})
    expect(lab.state.ledger.open()[0]).to.include({openedAt: start})

    setStatus('online', ['pve2'])
    await lab.check()
    setStatus('online')
    await lab.check()
    expect(lab.reported.at(-1)).to.match(/was down for 1h .*: pve2 is offline$/)
  })

  it('keeps quiet while a service is updated, but not while it is backed up', async () => {
    lab.state.addRun('a', 'update', ['web'])
    lab.state.startStep('a', 'web')
    lab.state.addRun('b', 'backup', ['db'])
    lab.state.startStep('b', 'db')
    lab.broken.add('web').add('db')
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'maintenance', db: 'down'})
  })

  it('keeps quiet during the backup of a Docker service only for some minutes after a pause', async () => {
    lab.backedUp = ['web', 'db'].map((name) => fileService([], {name, container: name}))
    lab.state.addRun('a', 'backup', ['web', 'db'])
    for (const name of ['web', 'db']) lab.state.startStep('a', name)

    lab.state.addPhase('a', 'web', PAUSE_PHASE)
    lab.broken.add('web').add('db')
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'maintenance', db: 'down'})
    lab.timing.advance(10 * 60_000)
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'down', db: 'down'})
  })

  it('keeps quiet while a service is restored in place, but not while a copy of it is', async () => {
    for (const [name, inPlace] of Object.entries({web: true, db: false})) {
      lab.state.addRun(name, 'restore', [name])
      lab.state.setProgress(name, name, {inPlace})
      lab.state.startStep(name, name)
    }

    lab.broken.add('web').add('db')
    expect(await lab.check(service('web'), service('db'))).to.deep.equal({web: 'maintenance', db: 'down'})
  })

  it('keeps quiet about a node while it is upgraded', async () => {
    const {name} = upgradeTarget('pve2')
    lab.state.addRun('a', 'upgrade', [name])
    lab.state.startStep('a', name)
    lab.settings = {...lab.settings, cluster: true}
    lab.set(({nodes}) => ({nodes: nodes.map((node) => ({...node, status: 'offline'}))}))
    expect(await lab.check()).to.include({'node pve1': 'down', 'node pve2': 'maintenance'})
  })

  it('the API and the guests are in maintenance while an upgrade reboots a single node, and no longer', async () => {
    const {name} = upgradeTarget('pve1')
    lab.state.addRun('a', 'upgrade', [name])
    lab.state.lock('a', ALL_NODES)
    lab.state.setProgress('a', name, {phase: 'restart', isSingle: true, bootId: 'old'})
    const services = [service('db', {guest: {type: 'vm'}}), service('nas')]
    lab.settings = {...lab.settings, cluster: true, services}
    lab.broken.add('db').add('nas')
    expect(await lab.check(...services)).to.include({db: 'maintenance', nas: 'down'})
    lab.cluster = err(failure('unreachable', 'no route'))
    expect(await lab.check()).to.include({'Proxmox VE API': 'maintenance'})

    lab.state.unlock('a', ALL_NODES)
    expect(await lab.check()).to.include({'Proxmox VE API': 'down'})
  })

  it('asks the cluster once for checks that follow each other, and again when something new fails', async () => {
    const db = service('db', {guest: {type: 'vm'}})
    const shop = service('shop', {dependsOn: ['db']})
    lab.settings = {...lab.settings, failureThreshold: 1, services: [db, shop]}
    const monitor = lab.monitor()
    const {signal} = new AbortController()
    const check = (checks: ServiceChecks) => monitor.check([checks], signal, {repeat: false, maxAgeMs: 60_000})
    await check(db)
    await check(db)
    expect(lab.asked).to.equal(1)
    lab.set(({nodes}) => ({nodes: nodes.map((node) => ({...node, status: 'offline'}))}))
    lab.set(({guests}) => ({guests: guests.map((guest) => ({...guest, status: 'unknown'}))}))
    lab.broken.add('shop')
    const found = await check(shop)
    expect(lab.asked).to.equal(2)
    expect(found.find(({name}) => name === 'shop')).to.deep.include({
      state: 'unreachable',
      cause: monitored('node', 'pve1'),
    })
    expect(lab.reported.map((text) => text.split(':')[0])).to.deep.equal(['node pve1 node_down', 'node pve2 node_down'])
  })

  it('counts a short failure of what many need once, not for each of them', async () => {
    const guests = ['db', 'web', 'git', 'mail'].map((name) => service(name, {guest: {type: 'vm'}, checks: []}))
    lab.settings = {...lab.settings, intervalMs: 60_000, services: guests}
    const monitor = lab.monitor()
    const {signal} = new AbortController()
    const round = async () => {
      for (const guestChecks of guests) {
        await monitor.check([guestChecks], signal, {repeat: false, maxAgeMs: 54_000})
        lab.timing.advance(15_000)
      }
    }

    lab.cluster = err(failure('unreachable', 'no answer'))
    await round()
    expect(lab.reported).to.deep.equal([])
    await round()
    await round()
    expect(lab.reported).to.deep.equal([
      'Proxmox VE API service_down: the cluster does not answer: no answer\nAffected: db, web, git, mail',
    ])
  })
})

describe('monitoring of this machine', () => {
  let lab: Lab
  let machine: {platform: NodeJS.Platform; availableMemory: number; freeBlocks: number}
  const archives = (root: string) => ({...DEFAULTS.backup, backend: 'files' as const, root})
  const copies = [{name: 'usb', prune: true, backup: archives(`${process.cwd()}/test`)}]

  beforeEach(async () => {
    lab = await Lab.open()
    lab.backedUp = [fileService(['/photos'])]
    machine = {platform: 'linux', availableMemory: 4, freeBlocks: 4}
    sinon.stub(os, 'hostname').returns('pve1.lan')
    sinon.stub(os, 'platform').callsFake(() => machine.platform)
    sinon.stub(os, 'totalmem').returns(100)
    sinon.stub(os, 'freemem').callsFake(() => machine.availableMemory)
    sinon
      .stub(fs.promises, 'statfs')
      .callsFake(async () => ({bavail: machine.freeBlocks, blocks: 100, bsize: GIB}) as never)
  })
  afterEach(() => sinon.restore())

  it('low memory sends one alert and one all-clear', async () => {
    for (const available of [4, 3, 2, 4]) {
      machine.availableMemory = available
      await lab.check()
    }

    expect(lab.reported).to.have.length(2)
    expect(lab.reported[0]).to.equal('memory of this machine disk_space_warning: memory 97% full')
    expect(lab.reported[1]).to.contain('service_recovered')
  })

  it('the free memory of macOS is not watched', async () => {
    machine = {...machine, platform: 'darwin', availableMemory: 1}
    expect(await lab.check()).to.deep.equal({})
  })

  it('low memory sends only the alert of the node if this machine is one', async () => {
    machine.availableMemory = 1
    lab.settings = {...lab.settings, cluster: true}
    lab.set(() => ({nodes: [{node: 'pve1', status: 'online', memoryBytes: 100, memoryUsedBytes: 99}]}))
    expect(await lab.check()).to.include({'memory of this machine': 'capacity of pve1'})
    expect(lab.reported).to.have.length(1)
  })

  it('two archive folders on a disk that is 96% full send one alert', async () => {
    lab.destinations = {backup: archives(process.cwd()), copies}
    expect(Object.values(await lab.check())).to.deep.equal(['down', `backup folder ${process.cwd()}`])
    expect(lab.reported).to.have.length(1)
    machine.freeBlocks = 5
    expect(Object.values(await lab.check())).to.deep.equal(['up', 'up'])
  })

  it('the folder of a copy is watched while it is connected and configured', async () => {
    lab.destinations = {copies}
    lab.scan = {failure: failure('unreachable', 'not mounted')}
    expect(await lab.check()).to.deep.equal({})
    lab.scan = {}
    await lab.check()
    lab.destinations = {}
    closeUnconfigured(lab.autopilot())
    const name = `backup folder ${process.cwd()}/test`
    expect(lab.reported).to.deep.equal([
      `${name} disk_space_warning: almost full: only 4 GiB are free`,
      `${name} dismissed`,
    ])
    expect(lab.health.last().size).to.equal(0)
  })
})

describe('a service that was stopped on purpose, on a platform that cannot tell whether it runs', () => {
  const db = service('db', {external: ping('db')})
  let lab: Lab

  beforeEach(async () => {
    lab = await Lab.open()
    lab.broken.add('db')
    await declareStop(new StubAutopilot({state: lab.state, timing: lab.timing, settings: DEFAULTS}), 'db')
  })

  it('sends no alert, also for its external URL and its dependents', async () => {
    lab.broken.add('web')
    const states = await lab.check(db, service('web', {dependsOn: ['db']}))
    expect(states).to.include({db: 'stopped', 'db (external URL)': 'stopped', web: 'db'})
    expect(lab.reported).to.deep.equal([])
  })

  it('does not pass the check after a restore or update', async () => {
    expect(await lab.monitor().checkOnce(db)).to.include({problem: 'db is stopped'})
  })

  it('is down if it fails after a check has passed', async () => {
    lab.broken.clear()
    expect(await lab.check(db)).to.include({db: 'up'})
    lab.broken.add('db')
    expect(await lab.check(db)).to.include({db: 'down'})
  })
})

describe('a service that has just been started', () => {
  const db = service('db', {guest: {type: 'vm'}})
  let lab: Lab

  async function round(): Promise<string | undefined> {
    lab.timing.advance(30_000)
    const checked = await lab.monitor().check([db], new AbortController().signal, {repeat: false})
    return checked.find(({name}) => name === 'db')?.state
  }

  beforeEach(async () => {
    lab = await Lab.open()
    lab.settings = {...lab.settings, failureThreshold: 1}
    lab.backedUp = [{name: 'db', type: 'vm', backup: false, paths: [], exclude: []}]
    lab.set(({guests}) => ({guests: guests.map((guest) => ({...guest, status: 'stopped'}))}))
    lab.activity = {isRunning: true, starts: []}
    START.set(lab.state, 'db', {at: lab.timing.now()})
  })

  it('is up although the list of guests is behind, and its next failure counts', async () => {
    expect(await round()).to.equal('up')
    lab.broken.add('db')
    expect(await round()).to.equal('down')
  })

  it('gets two minutes from the daemon', async () => {
    lab.broken.add('db')
    expect([await round(), await round(), await round(), lab.reported]).to.deep.equal([
      ...Array(3).fill('maintenance'),
      [],
    ])
    expect(await round()).to.equal('down')
  })

  it('gets no time from someone who asks', async () => {
    lab.broken.add('db')
    expect(await lab.check(db)).to.include({db: 'down'})
  })
})
