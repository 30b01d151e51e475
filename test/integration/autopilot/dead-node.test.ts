import {expect} from 'chai'
import {ok} from 'neverthrow'
import {BackupRuns} from '../../../src/autopilot/backup/backup.js'
import {refreshTargets} from '../../../src/autopilot/backup/verify.js'
import {EVENT_GROUPS, type Message} from '../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTargets} from '../../../src/autopilot/core/settings/target.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {DoctorMonitor} from '../../../src/autopilot/monitoring/doctor-monitor.js'
import {Monitor} from '../../../src/autopilot/monitoring/monitor.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'

const MINUTE = 60
const HOUR = 60 * MINUTE
const {signal} = new AbortController()

describe('alerts about a dead node', () => {
  let cluster: TestCluster
  let autopilot: StubAutopilot
  let messages: Message[]

  beforeEach(async () => {
    cluster = await startCluster()
    messages = []
    const {simulator} = cluster
    const timing = {
      now: () => Math.floor(simulator.world.clock.nowMs()),
      sleep: async (ms: number) => void (await simulator.advance(ms / 1000)),
      random: Math.random,
    }
    const channel: Channel = {
      name: 'phone',
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(),
      send: async (message) => (messages.push(message), ok()),
    }
    const names = ['git']
    const checks = names.map((name) => ({name, dependsOn: [], checks: [], guest: {type: 'vm'}}))
    const settings = {
      ...DEFAULTS,
      channels: [channel],
      services: names.map((name) => ({
        name,
        type: 'vm',
        backup: true,
        maxAgeMs: 2 * HOUR * 1000,
        paths: [],
        exclude: [],
      })),
      backup: {...DEFAULTS.backup, storage: 'nas'},
      monitoring: {...DEFAULTS.monitoring, cluster: true, services: checks, uplink: []},
    }
    const pve = pveFor(cluster, timing)
    const database = await memoryDatabase()
    autopilot = new StubAutopilot({
      settings,
      timing,
      database,
      health: new HealthRecords(database),
      drivers: BuiltInDrivers,
      connect: async () => ok(pve),
    })
    await backUp()
    await watch(1)
    messages.length = 0
  })
  afterEach(() => cluster.stop())

  async function backUp(): Promise<void> {
    const options = {isScheduled: true, parallel: 1, signal}
    const backups = new BackupRuns(autopilot)
    await backups.resume(backups.plan(autopilot.settings.services, true), options)
  }

  /** Does the periodic work of the daemon, with one round of health checks per minute. */
  async function watch(minutes: number): Promise<void> {
    for (let minute = 0; minute < minutes; minute++) {
      await cluster.simulator.advance(MINUTE)
      await autopilot.part(Monitor).check(autopilot.settings.monitoring.services, signal, {repeat: false})
      if (minute === 0) await autopilot.part(DoctorMonitor).run()

      await autopilot.part(Outbox).deliver()
    }

    await refreshTargets(autopilot, primaryTargets(autopilot.settings))
    await autopilot.part(Outbox).deliver()
  }

  /** Keeps pve2 offline until its backups are overdue, and returns the alerts of that time. */
  async function outage(): Promise<Message[]> {
    const {id} = await cluster.simulator.faults.add({kind: 'node-offline', node: 'pve2'})
    await watch(3)
    await cluster.simulator.advance(3.5 * HOUR)
    await backUp()
    await watch(1)
    await cluster.simulator.faults.clear(id)
    return messages.splice(0)
  }

  const titles = (): string[] => messages.splice(0).map(({title}) => title)

  it('sends one alert that names the affected services, and one recovery', async () => {
    const alerts = await outage()
    expect(alerts.map(({severity, title}) => `${severity} ${title}`)).to.deep.equal(['critical node pve2: down'])
    expect(alerts[0]?.text).to.contain('Affected: git')
    expect(autopilot.catalog.openFindings().map(({code}) => code)).to.deep.equal(['backup-too-old'])

    await cluster.run(['proxmox', 'vm', 'start', 'git'])
    await watch(1)
    await backUp()
    await watch(1)
    await cluster.simulator.advance(HOUR)
    await watch(1)
    expect(messages.map(({severity, title}) => `${severity} ${title}`)).to.deep.equal(['info node pve2: recovered'])
  })

  it('reports a service that stays down, and its overdue backup, after the node is back', async () => {
    await outage()
    await cluster.run(['proxmox', 'vm', 'stop', 'git', '--yes'])
    await watch(3)
    expect(titles()).to.deep.equal(['node pve2: recovered', 'git: down'])
    await cluster.simulator.advance(HOUR / 2)
    await watch(1)
    expect(titles()).to.deep.equal(['git: no recent backup'])
  })
})
