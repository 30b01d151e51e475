import {expect} from 'chai'
import {ok} from 'neverthrow'
import {auditIfDue} from '../../../src/autopilot/backup/audit/run.js'
import {BackupRuns} from '../../../src/autopilot/backup/backup.js'
import {knownBackups} from '../../../src/autopilot/backup/lookup.js'
import {refreshTargets} from '../../../src/autopilot/backup/verify.js'
import {EVENT_GROUPS} from '../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTargets} from '../../../src/autopilot/core/settings/target.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {planGuestRestore} from '../../../src/autopilot/platforms/proxmox/restore-guest.js'
import {uidOf} from '../../../src/domain/guest/identity.js'
import {demoBackups} from '../../../src/simulator/fixtures/demo-backups.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {guestService} from '../../helpers/autopilot/storage-lab.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {pveFor, startCluster, type TestCluster} from '../../helpers/proxmox/cluster.js'
import {expectOk} from '../../helpers/result.js'

const DAY = 86_400
const IN_JOB = [guestService('git', 'vm', {vmid: 101}), guestService('dns', 'lxc', {vmid: 200})]
/** The autopilot backs this one up itself. */
const OWN = guestService('scratch', 'vm', {vmid: 103})

describe('an upgrade from Proxmox VE 9.2 to 9.3 in the middle of a week', () => {
  let cluster: TestCluster
  before(async () => {
    const options = {
      vmid: '101,200',
      storage: 'nas',
      'prune-backups': 'keep-last=7',
      'notification-mode': 'notification-system',
    }
    const backupJobs = [{id: 'nightly', schedule: '02:00', options}]
    cluster = await startCluster({pveVersion: '9.2', speed: 'stepped', fixture: {...demoBackups, backupJobs}})
  })
  after(() => cluster.stop())

  it('causes no alert, and every backup stays restorable', async () => {
    const {simulator} = cluster
    const now = (): number => Math.floor(simulator.world.clock.nowMs())
    const timing = {now, sleep: (ms: number) => simulator.advance(ms / 1000), random: Math.random}
    const alerts: string[] = []
    const channel: Channel = {
      name: 'phone',
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(),
      send: async ({notifications}) => (alerts.push(...notifications.map(({text}) => text)), ok()),
    }
    const autopilot = new StubAutopilot({
      settings: {
        ...DEFAULTS,
        channels: [channel],
        services: [...IN_JOB, OWN],
        backup: {...DEFAULTS.backup, storage: 'nas', retention: {last: 7}},
      },
      timing,
      database: await memoryDatabase(),
      drivers: BuiltInDrivers,
      connect: async () => ok(pveFor(cluster, timing)),
      auditIgnore: async () => [{code: 'no-job'}],
    })
    const targets = primaryTargets(autopilot.settings)
    const findings = () => autopilot.catalog.openFindings().map(({code, subject}) => `${code} ${subject}`)
    async function day(): Promise<void> {
      await simulator.advance(DAY)
      await autopilot.fresh().part(BackupRuns).start([OWN], {parallel: 1, signal: new AbortController().signal})
      await refreshTargets(autopilot.fresh(), targets)
      await auditIfDue(autopilot)
      await autopilot.part(Outbox).deliver()
    }

    // The days end at noon, when the job is not running.
    await simulator.advance(1.5 * DAY - ((now() / 1000) % DAY))
    for (let count = 0; count < 3; count++) await day()

    const before = findings()
    alerts.length = 0
    simulator.upgrade('9.3')
    for (let count = 0; count < 4; count++) await day()

    expect([alerts, findings()]).to.deep.equal([[], before])

    for (const target of targets) {
      const {service} = target
      expect(uidOf(simulator.world.store.of('guests').get(service.vmid!)!.config)).to.be.a('string')
      const backups = knownBackups(autopilot, target)
      expect(backups).to.have.length.of.at.least(7)
      for (const {id} of backups) {
        const choice = {inPlace: true, safetyCopy: false, start: false}
        const plan = expectOk(await planGuestRestore(pveFor(cluster, timing), service, id, choice))
        expect(plan.warnings.join('\n')).not.to.contain('another guest')
        const restored = await plan.apply({deadline: now() + DAY * 1000})
        expect(expectOk(restored)).not.to.have.property('differences')
      }
    }
  })
})
