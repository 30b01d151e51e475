import {expect} from 'chai'
import {ok} from 'neverthrow'
import {auditIfDue} from '../../../src/autopilot/backup/audit/run.js'
import {serviceStatus} from '../../../src/autopilot/backup/catalog/status.js'
import {refreshTargets} from '../../../src/autopilot/backup/verify.js'
import {EVENT_GROUPS, type Message} from '../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTargets} from '../../../src/autopilot/core/settings/target.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {Monitor} from '../../../src/autopilot/monitoring/monitor.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {nextDue} from '../../../src/domain/job/last-run.js'
import {NodeRepository} from '../../../src/repositories/node/nodes.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import type {Fixture} from '../../../src/simulator/fixtures/fixture.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

const HOUR = 3600
const {signal} = new AbortController()
const GUESTS = Array.from({length: 10}, (_, index) => ({
  vmid: 300 + index,
  name: `app${index}`,
  node: index % 2 === 0 ? 'pve2' : 'pve3',
}))
const FIXTURE: Fixture = {
  ...demoBackups,
  guests: GUESTS.map(({name, node, vmid}) => ({
    type: 'lxc',
    vmid,
    node,
    running: true,
    config: {hostname: name, memory: 256, onboot: 1, rootfs: `local-lvm:vm-${vmid}-disk-0,size=2G`},
  })),
  backupJobs: [{id: 'nightly', schedule: '02:00', pastRuns: 3, options: {all: 1, storage: 'nas', compress: 'zstd'}}],
}

describe('one cause is one alert, with ten guests', function () {
  this.timeout(60_000)
  let cluster: TestCluster
  let autopilot: StubAutopilot
  let messages: Message[]
  let timeZone: string

  const now = (): number => Math.floor(cluster.simulator.world.clock.nowMs())
  const titles = (): string[] => messages.splice(0).map(({title}) => title)
  const states = (): string[] => [
    ...new Set(serviceStatus(autopilot, now()).map(({problem, state}) => String(problem ?? state))),
  ]

  beforeEach(async () => {
    cluster = await startCluster({fixture: FIXTURE})
    messages = []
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
    const checks = GUESTS.map(({name, vmid}) => ({name, dependsOn: [], checks: [], guest: {type: 'lxc', vmid}}))
    autopilot = new StubAutopilot({
      settings: {
        ...DEFAULTS,
        channels: [channel],
        services: GUESTS.map(({name, vmid}) => ({name, type: 'lxc', vmid, backup: true, paths: [], exclude: []})),
        monitoring: {...DEFAULTS.monitoring, cluster: true, services: checks, uplink: []},
      },
      timing,
      database,
      health: new HealthRecords(database),
      drivers: BuiltInDrivers,
      connect: async () => ok(pve),
    })
    await runJob()
    await watch()
    expect(titles()).to.deep.equal([])
  })
  afterEach(() => cluster.stop())

  /** Lets time pass, and does the daemon's periodic work. Delivers after each step, as the daemon's own loop may. */
  async function watch(seconds = 300): Promise<void> {
    await cluster.simulator.advance(seconds)
    const steps = [
      () => autopilot.part(Monitor).check(autopilot.settings.monitoring.services, signal),
      () => refreshTargets(autopilot.fresh(), primaryTargets(autopilot.settings)),
      () => auditIfDue(autopilot),
    ]
    for (const step of steps) {
      await step()
      await autopilot.part(Outbox).deliver()
    }
  }

  /** Waits until the nodes have looked for due jobs. */
  function schedulerRound(): Promise<void> {
    return new Promise((resolve) => cluster.simulator.world.clock.every(60, resolve))
  }

  /** Lets the job's next run start and end. */
  async function runJob(): Promise<void> {
    await cluster.simulator.advance((nextDue({schedule: '02:00'}, now(), timeZone)! - now()) / 1000 + 1)
    await schedulerRound()
    // Timers fire in order, so the tasks end before this one.
    await cluster.simulator.world.clock.sleep(HOUR)
    await cluster.simulator.advance(HOUR)
  }

  async function nights(count: number): Promise<void> {
    for (let night = 0; night < count; night++) {
      await runJob()
      await watch()
      await watch(8 * HOUR)
    }
  }

  /** Watches the rest of the day, and the first night after a repair. */
  async function recover(): Promise<void> {
    const guests = cluster.simulator.world.store.of('guests')
    while ([...guests.values()].some(({run}) => !run)) await schedulerRound()
    for (const seconds of [600, HOUR, 4 * HOUR]) await watch(seconds)

    await nights(1)
    await watch(6 * HOUR)
    expect(states()).to.deep.equal(['ok'])
  }

  const CAUSES = [
    [{kind: 'storage-offline', storage: 'nas'}, 'storage nas: down', 'storage nas: recovered'],
    [{kind: 'node-offline', node: 'pve2'}, 'node pve2: down', 'node pve2: recovered'],
    [{kind: 'storage-full', storage: 'nas'}, 'storage nas: full', 'storage nas: recovered'],
    [{kind: 'lock', vmid: 301}, 'job nightly: backup failed', 'job nightly: resolved (backup failed)'],
  ] as const
  for (const [fault, alert, allClear] of CAUSES) {
    it(`${fault.kind} for two nights`, async () => {
      const {id} = await cluster.simulator.faults.add(fault)
      await watch()
      await nights(2)
      expect(titles()).to.deep.equal([alert])
      expect(states()).not.to.deep.equal(['ok'])
      await cluster.simulator.faults.clear(id)
      await recover()
      expect(titles()).to.deep.equal([allClear])
    })
  }

  it('a damaged newest backup', async () => {
    await cluster.simulator.faults.add({kind: 'backup-damage', vmid: 302})
    for (const seconds of [60, 60, HOUR, 13 * HOUR, 2 * HOUR]) await watch(seconds)

    expect(titles()).to.deep.equal(['app2: damaged backup'])
    await recover()
    expect(titles()).to.deep.equal(['app2: resolved (damaged backup)'])
  })

  for (const isWatched of [true, false]) {
    it(`servers that are off for two weeks, ${isWatched ? 'watched from outside' : 'with the autopilot'}`, async () => {
      // The simulator keeps one node running, so that one only stops answering. It has no guests.
      const faults = [
        await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'}),
        await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve3'}),
        await cluster.simulator.faults.add({kind: 'drop', path: '/**', times: 'always'}),
      ]
      for (const days of [0.01, 2, 12]) {
        await (isWatched ? watch(days * 24 * HOUR) : cluster.simulator.advance(days * 24 * HOUR))
      }

      await schedulerRound()
      for (const {id} of faults) await cluster.simulator.faults.clear(id)

      await recover()
      expect(titles()).to.deep.equal(
        isWatched
          ? ['Proxmox VE API: down', 'Proxmox VE API: recovered']
          : ['job nightly: did not run', 'job nightly: resolved (did not run)'],
      )
    })
  }

  it('reports a job that still fails after the outage has ended', async () => {
    const {id} = await cluster.simulator.faults.add({kind: 'storage-offline', storage: 'nas'})
    await nights(1)
    await cluster.simulator.faults.clear(id)
    await cluster.simulator.faults.add({kind: 'lock', vmid: 301})
    await watch()
    await nights(2)
    expect(titles()).to.deep.equal(['storage nas: down', 'storage nas: recovered', 'job nightly: backup failed'])
  })
})
