import {expect} from 'chai'
import {ok} from 'neverthrow'
import {auditIfDue} from '../../../src/autopilot/backup/audit/run.js'
import {clusterFindings, serviceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import {refreshTargets} from '../../../src/autopilot/backup/verify.js'
import {EVENT_GROUPS, type Message} from '../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTargets} from '../../../src/autopilot/core/settings/target.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {DoctorMonitor} from '../../../src/autopilot/monitoring/doctor-monitor.js'
import {Monitor} from '../../../src/autopilot/monitoring/monitor.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {Daemon} from '../../../src/autopilot/server/daemon/daemon.js'
import type {IgnoreRule} from '../../../src/domain/audit/ignore.js'
import {nextDue} from '../../../src/domain/job/last-run.js'
import {NodeRepository} from '../../../src/repositories/node/nodes.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'
import {HeldClock} from '../../helpers/time/held-clock.js'

const HOUR = 3600
/** Only the audit's loop in the daemon sleeps this long. */
const AUDIT_PAUSE_MS = [120_000, 180_000] as const
const {signal} = new AbortController()
const guest = (name: string, type: string, vmid: number) => ({name, type, vmid, backup: true, paths: [], exclude: []})
const IN_JOB = [guest('first', 'vm', 100), guest('second', 'vm', 101), guest('third', 'vm', 102)]

describe('the backup audit in the autopilot', () => {
  let cluster: TestCluster
  let autopilot: StubAutopilot
  let messages: Message[]
  let ignore: IgnoreRule[]
  let timeZone: string

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'demo-backups'})
    messages = []
    ignore = [{code: 'no-job'}, {code: 'disk-excluded'}]
  })
  afterEach(() => cluster.stop())

  const now = (): number => Math.floor(cluster.simulator.world.clock.nowMs())
  const titles = (sent: readonly Message[]): string[] => sent.map(({title}) => title)
  const states = (): string[] => serviceStatus(autopilot, now()).map(({state}) => state)
  const codes = (): unknown[] => autopilot.catalog.openFindings().map(({audit, code}) => audit?.code ?? code)

  async function start(services: readonly object[] = IN_JOB, backup: object = {storage: 'nas'}): Promise<Message[]> {
    const sleep = async (ms: number) => void (await cluster.simulator.advance(ms / 1000))
    const timing = {now, sleep, random: Math.random}
    const channel: Channel = {
      name: 'phone',
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(),
      send: async (message) => (messages.push(message), ok()),
    }
    const pve = pveFor(cluster, timing)
    const database = await memoryDatabase()
    timeZone = expectOk(await pve.repository(NodeRepository).timeZone('pve1'))
    autopilot = new StubAutopilot({
      settings: {
        ...DEFAULTS,
        channels: [channel],
        services,
        backup: {...DEFAULTS.backup, ...backup},
        monitoring: {...DEFAULTS.monitoring, cluster: true, services: [], uplink: []},
      },
      timing,
      database,
      health: new HealthRecords(database),
      drivers: BuiltInDrivers,
      connect: async () => ok(pve),
      auditIgnore: async () => ignore,
    })
    return night()
  }

  /** Lets time pass, does the daemon's periodic work, and returns the alerts. */
  async function watch(seconds = 300): Promise<Message[]> {
    await cluster.simulator.advance(seconds)
    await refreshTargets(autopilot.fresh(), primaryTargets(autopilot.settings))
    await auditIfDue(autopilot)
    await autopilot.part(Outbox).deliver()
    return messages.splice(0)
  }

  /** Lets the job's next run start and end. */
  async function runJob(): Promise<void> {
    await cluster.simulator.advance((nextDue({schedule: '02:00'}, now(), timeZone)! - now()) / 1000 + 1)
    // Timers fire in order: the scheduler's next round comes before the first, and the tasks end before the second.
    const {clock} = cluster.simulator.world
    await new Promise<void>((resolve) => clock.every(60, resolve))
    await new Promise<void>((resolve) => clock.after(HOUR, resolve))
    await cluster.simulator.advance(HOUR)
  }

  async function night(): Promise<Message[]> {
    await runJob()
    return watch()
  }

  it('sends nothing for a working job, and needs three requests between its runs', async () => {
    expect([...(await start()), ...(await night())]).to.deep.equal([])
    expect(states()).to.deep.equal(['ok', 'ok', 'ok'])
    await cluster.simulator.advance(3 * HOUR)
    cluster.requests.length = 0
    await auditIfDue(autopilot)
    expect(cluster.requests.map(({path}) => path)).to.have.members([
      '/cluster/backup',
      '/cluster/resources',
      '/cluster/tasks',
    ])
  })

  it('sends one alert for a job that fails for three nights, and one when it works again', async () => {
    await start()
    await autopilot.part(DoctorMonitor).run()
    await watch()
    const {id} = await cluster.simulator.faults.add({kind: 'storage-full', storage: 'nas'})
    const alerts = await night()
    expect(titles(alerts)).to.deep.equal(['job nightly: backup failed'])
    expect(alerts[0]?.text).to.match(/db.*no space left on device/i)
    await autopilot.part(DoctorMonitor).run()
    expect([...(await night()), ...(await night())]).to.deep.equal([])
    await cluster.simulator.faults.clear(id)
    expect(titles(await night())).to.deep.equal(['job nightly: resolved (backup failed)'])
    expect(states()).to.deep.equal(['ok', 'ok', 'ok'])
  })

  for (const [change, title, state] of [
    ['disabled', 'backup audit: backup job is disabled', 'problem'],
    ['deleted', 'backup audit: guests are not backed up', 'ok'],
  ]) {
    it(`sends one alert if the job is ${change} and the config file names no storage`, async () => {
      ignore = [{code: 'no-job', guest: '201'}, {code: 'disk-excluded'}]
      await start(IN_JOB, {})
      const jobs = cluster.simulator.world.store.of('backupJobs')
      if (change === 'deleted') jobs.delete('nightly')
      else jobs.update('nightly', {enabled: 0})

      expect(titles(await watch())).to.deep.equal([title])
      expect(new Set(states())).to.deep.equal(new Set([state]))
      expect([...(await night()), ...(await night()), ...(await night())]).to.deep.equal([])
    })
  }

  for (const how of ['created', 'restored']) {
    it(`waits a day before it reports that a newly ${how} guest is in no job`, async () => {
      ignore = [{code: 'no-job', guest: '201'}, {code: 'disk-excluded'}]
      const services = [...IN_JOB]
      await start(services, {})
      const backup = autopilot.catalog.replicas(primaryTargets(autopilot.settings)[0]!)[0]!.receipt.id
      const data = ['vmid=300', how === 'created' ? 'name=fresh' : `archive=${backup}`].flatMap((pair) => ['-d', pair])
      const {exitCode, stderr} = await cluster.run(['proxmox', 'api', 'post', '/nodes/pve1/qemu', '--wait', ...data])
      expect(exitCode, stderr).to.equal(0)
      services.push(guest('fresh', 'vm', 300))
      expect([...(await watch()), ...(await watch(12 * HOUR))]).to.deep.equal([])
      expect(states().at(-1)).to.equal('pending')
      expect(titles([...(await night()), ...(await night())])).to.deep.equal(['backup audit: guests are not backed up'])
      expect(states().at(-1)).to.equal('problem')
    })
  }

  it('makes a service without a job a problem once its backups are old, whatever audit.ignore says', async () => {
    await start(IN_JOB, {})
    cluster.simulator.world.store.of('backupJobs').delete('nightly')
    expect(titles(await watch(9 * 24 * HOUR))).to.deep.equal(['backup audit: guests are not backed up'])
    expect(new Set(states())).to.deep.equal(new Set(['problem']))
  })

  it('trusts the runs of a job whose storage sleeps at every scan, until one fails', async () => {
    const {store} = cluster.simulator.world
    store.of('backupJobs').update('nightly', {script: '/usr/local/bin/wake'})
    const storage = async (verb: string) =>
      expect((await cluster.run(['proxmox', 'storage', verb, 'nas'])).exitCode).to.equal(0)
    await storage('disable')
    await start()
    const sent: Message[] = []
    for (let nights = 0; nights < 4; nights++) {
      await storage('enable')
      await runJob()
      await storage('disable')
      sent.push(...(await watch(10 * HOUR)))
      expect(states()).to.deep.equal(['ok', 'ok', 'ok'])
    }

    expect(titles(sent).filter((title) => !title.includes('resolved'))).to.deep.equal([])
    expect(await night()).to.have.length(1)
    expect(new Set(states())).to.deep.equal(new Set(['problem']))
  })

  it('opens and ends the faults of a job whose server is off at every audit', async () => {
    const {faults, world} = cluster.simulator
    await start(IN_JOB, {})
    const {id} = await faults.add({kind: 'storage-offline', storage: 'nas'})
    await night()
    expect(codes()).to.deep.equal(['backup-failed'])
    await faults.clear(id)
    await runJob()
    await faults.add({kind: 'storage-offline', storage: 'nas'})
    await watch()
    expect(codes()).to.deep.equal([])
    world.store.of('backupJobs').update('nightly', {enabled: 0})
    expect(titles(await watch())).to.deep.equal(['backup audit: backup job is disabled'])
  })

  it('keeps a dropped disk a problem after its last backup has expired', async () => {
    const {store} = cluster.simulator.world
    const {config} = store.of('guests').get(100)!
    store.of('backupJobs').update('nightly', {'prune-backups': 'keep-last=2'})
    store
      .of('guests')
      .update(100, {config: {...config, scsi1: String(config['scsi1']).replace('backup=0', 'backup=1')}})
    await start()
    store.of('guests').update(100, {config})
    const alerts = [...(await night()), ...(await night()), ...(await night())]
    expect(alerts).to.have.length(1)
    expect(autopilot.catalog.replicas(primaryTargets(autopilot.settings)[0]!)).to.have.length(2)
    expect(states()).to.deep.equal(['problem', 'ok', 'ok'])
  })

  it('does not call the guests of a job ok while it cannot audit', async () => {
    await start()
    const {id} = await cluster.simulator.faults.add({kind: 'fail', path: '/cluster/tasks', times: 'always'})
    await watch()
    expect(new Set(states())).to.deep.equal(new Set(['unknown']))
    await cluster.simulator.faults.clear(id)
    await watch()
    expect(new Set(states())).to.deep.equal(new Set(['ok']))
  })

  it('applies max_age and not_backed_up to the guests of a job', async () => {
    ignore = [{code: 'no-job'}]
    await start([
      {...IN_JOB[0], notBackedUp: ['scsi1']},
      {...IN_JOB[1], maxAgeMs: 5 * HOUR * 1000},
    ])
    expect(codes()).to.deep.equal([])
    expect(titles(await watch(6 * HOUR))).to.deep.equal(['backup audit: no recent backup'])
    expect(states()).to.deep.equal(['ok', 'problem'])
  })

  it('does not call a failing job recovered when it is disabled', async () => {
    await start(IN_JOB, {})
    await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
    await night()
    cluster.simulator.world.store.of('backupJobs').update('nightly', {enabled: 0})
    expect(titles(await watch())).to.deep.equal(['backup audit: backup job is disabled'])
  })

  for (const removed of ['job', 'guest']) {
    it(`sends no all-clear when a failing ${removed} is deleted`, async () => {
      await start([])
      await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
      expect(titles(await night())).to.deep.equal(['job nightly: backup failed'])
      const {store} = cluster.simulator.world
      if (removed === 'job') store.of('backupJobs').delete('nightly')
      else store.of('guests').delete('101')

      expect(titles(await watch(13 * HOUR)).join()).not.to.contain('resolved')
      expect(codes()).not.to.include('backup-failed')
    })
  }

  it('sends no all-clear for a problem that is ignored', async () => {
    ignore = [{code: 'disk-excluded'}]
    expect(await start()).to.have.length(1)
    ignore.push({code: 'no-job'})
    expect(await watch()).to.deep.equal([])
    expect(codes()).to.deep.equal([])
  })

  for (const first of ['doctor', 'the job']) {
    it(`sends one alert and one all-clear for a lock that ${first} finds first`, async () => {
      await start([])
      const examine = async () => (await autopilot.part(DoctorMonitor).run(['locks']), watch())
      const {id} = await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
      const early = first === 'doctor' ? await examine() : []
      expect(titles([...early, ...(await night()), ...(await examine())])).to.have.length(1)
      await cluster.simulator.faults.clear(id)
      expect(titles([...(await examine()), ...(await night())])).to.have.length(1)
    })
  }

  it('audits in the daemon', async () => {
    await start([])
    await cluster.simulator.faults.add({kind: 'task-fail', type: 'vzdump', times: 'always'})
    await runJob()
    const [clock, stop] = [new HeldClock(now), new AbortController()]
    const running = new Daemon(new StubAutopilot({...autopilot.installation, timing: clock}), () => {}).run(stop.signal)
    await clock.asleep(...AUDIT_PAUSE_MS)
    stop.abort()
    await running
    expect(codes()).to.deep.equal(['backup-failed'])
  })

  it('waits for the end of a run on all nodes', async () => {
    await start()
    await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
    await cluster.simulator.faults.add({kind: 'task-hang', type: 'vzdump', node: 'pve3'})
    expect(await night()).to.deep.equal([])
    expect(titles(await watch(8 * HOUR))).to.deep.equal(['job nightly: backup failed'])
  })

  it('marks only the failed guest, with a read-only token', async () => {
    const acl = cluster.simulator.world.store.of('acl')
    for (const [key] of [...acl.entries()]) acl.update(key, {roleid: 'PVEAuditor'})

    await start()
    await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
    expect(titles(await night())).to.deep.equal(['job nightly: backup failed'])
    expect(states()).to.deep.equal(['ok', 'problem', 'ok'])
  })

  it('neither opens nor resolves a finding because requests fail', async () => {
    ignore = [{code: 'no-job'}]
    await start()
    await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
    await night()
    const before = codes()
    const paths = ['/cluster/backup', '/storage', '/nodes/*/tasks', '/nodes/*/tasks/*/log', '/nodes/*/qemu/*/config']
    for (const path of [...paths, '/nodes/*/storage/*/content', '/nodes/*/vzdump/extractconfig']) {
      const {id} = await cluster.simulator.faults.add({kind: 'fail', path, times: 'always'})
      expect(await watch(HOUR + 60), path).to.deep.equal([])
      await cluster.simulator.faults.clear(id)
      expect(await watch(HOUR + 60), path).to.deep.equal([])
      expect(codes(), path).to.deep.equal(before)
    }
  })

  it('reports an overdue backup if the audit cannot find the reason', async () => {
    await start()
    await cluster.simulator.faults.add({kind: 'lock', vmid: 101})
    await cluster.simulator.faults.add({kind: 'fail', path: '/nodes/*/tasks', status: 403, times: 'always'})
    const alerts = [...(await night()), ...(await night()), ...(await night()), ...(await watch(900))]
    expect(titles(alerts)).to.deep.equal(['job nightly: backup is missing'])
  })

  it('sends one alert for a missed run', async () => {
    await start()
    const {id} = await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    expect(await night()).to.deep.equal([])
    await cluster.simulator.faults.clear(id)
    expect(titles(await watch(2 * HOUR))).to.deep.equal(['job nightly: did not run'])
    expect(titles(await night())).to.deep.equal(['job nightly: resolved (did not run)'])
  })

  for (const earlier of [{schedule: '2099-01-01 02:00'}, {enabled: 0}] as const) {
    it(`misses only the runs that were due after a change from ${JSON.stringify(earlier)}`, async () => {
      await start([])
      const jobs = cluster.simulator.world.store.of('backupJobs')
      jobs.update('nightly', earlier)
      await night()
      await night()
      jobs.update('nightly', {schedule: '02:00', enabled: 1})
      await watch(0)
      expect(codes()).not.to.include('run-missed')
      const {id} = await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
      await night()
      await cluster.simulator.faults.clear(id)
      expect(titles(await watch(2 * HOUR))).to.deep.equal(['job nightly: did not run'])
    })
  }

  it('adds no alert to the outage of a storage', async () => {
    await start()
    await cluster.simulator.faults.add({kind: 'storage-offline', storage: 'nas'})
    await cluster.simulator.advance(300)
    await autopilot.part(Monitor).check([], signal)
    expect(titles([...(await watch()), ...(await night())]).join('\n'))
      .to.contain('storage nas')
      .and.not.contain('job')
    expect(codes()).to.deep.equal(['backup-failed'])
  })

  it('warns once about its own backups on the same node, until that is ignored', async () => {
    ignore = [{code: 'disk-excluded'}]
    const alerts = await start([{...guest('own', 'lxc', 201), storage: 'local'}])
    expect(titles(alerts)).to.deep.equal(['backup audit: backups would be lost with the node'])
    expect(serviceStatus(autopilot, now())[0]?.findings?.[0]).to.include({code: 'same-node', severity: 'warning'})
    expect(await watch(13 * HOUR)).to.deep.equal([])
    ignore.push({code: 'same-node', guest: '201'})
    expect(await watch()).to.deep.equal([])
    expect(codes()).to.deep.equal([])
  })

  it('reports a guest that nothing backs up, and leaves the services ok', async () => {
    ignore = [{code: 'disk-excluded'}]
    expect(titles(await start())).to.deep.equal(['backup audit: guests are not backed up'])
    expect(clusterFindings(autopilot).map(({code}) => code)).to.deep.equal(['no-job'])
    expect(states()).to.deep.equal(['ok', 'ok', 'ok'])
  })
})
