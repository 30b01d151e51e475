import {expect} from 'chai'
import {ok} from 'neverthrow'
import {ALL_NODES} from '../../../src/autopilot/core/settings/monitored.js'
import {EVENT_GROUPS, type Message} from '../../../src/autopilot/core/settings/notification.js'
import type {Channel} from '../../../src/autopilot/core/settings/settings.js'
import {HealthRecords} from '../../../src/autopilot/core/state/health-records.js'
import {AutopilotState} from '../../../src/autopilot/core/state/state.js'
import {Outbox} from '../../../src/autopilot/notifications/outbox.js'
import {Daemon} from '../../../src/autopilot/server/daemon/daemon.js'
import {shellLine} from '../../../src/domain/text/shell-words.js'
import type {FaultSpec} from '../../../src/simulator/faults/fault.js'
import {demo} from '../../../src/simulator/fixtures/demo.js'
import type {FixtureStorage} from '../../../src/simulator/fixtures/fixture.js'
import {queueCommand} from '../../../src/simulator/ha/resources.js'
import {DEFAULTS} from '../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../helpers/autopilot/stub-autopilot.js'
import {useHomelab} from '../../helpers/fixture.js'
import {selfSigned} from '../../helpers/network/certificate.js'
import {pveFor} from '../../helpers/proxmox/cluster.js'
import {HeldClock} from '../../helpers/time/held-clock.js'

const ROOT = {HOMELAB_TOKEN_ID: '', HOMELAB_USER: 'root@pam', HOMELAB_PASSWORD: 'demo-root-password', HOMELAB_YES: '1'}
const HOUR_SECONDS = 3600
const DAY_SECONDS = 24 * HOUR_SECONDS
/** ZFS can be replicated. */
const TANK: FixtureStorage = {
  storage: 'tank',
  type: 'zfspool',
  content: ['images'],
  totalBytes: 2 ** 40,
  options: {pool: 'tank'},
}
const MAX_HOURS = 48
const HA_ROUND_SECONDS = 5
/** The pause between two examinations. Nothing else in the autopilot waits about as long for its next round. */
const RECHECK_SECONDS = 300
const PAUSE_MS = [0.8 * RECHECK_SECONDS * 1000, RECHECK_SECONDS * 1000] as const

describe('doctor findings while the autopilot runs', () => {
  let autopilot: StubAutopilot
  let clock: HeldClock
  let messages: Message[]
  let running: Promise<void>
  const stop = new AbortController()

  // Before the fixture, so that the daemon stops before its cluster.
  after(async () => {
    stop.abort()
    await running
  })
  const homelab = useHomelab({
    cluster: {fixture: {...demo, storages: [...demo.storages!, TANK]}},
    shared: true,
    defaults: () => ({env: ROOT}),
  })

  before(async () => {
    clock = new HeldClock(() => homelab.cluster.simulator.world.clock.nowMs())
    messages = []
    const channel: Channel = {
      name: 'phone',
      type: 'command',
      on: new Set(EVENT_GROUPS['failure']),
      check: async () => ok(undefined),
      send: async (message) => (messages.push(message), ok(undefined)),
    }
    const db = {name: 'db', type: 'vm', backup: true, paths: [], exclude: []}
    const database = await memoryDatabase()
    const settings = {
      ...DEFAULTS,
      channels: [channel],
      services: [db],
      backup: {...DEFAULTS.backup, schedule: '0 3 29 2 *'},
      monitoring: {
        ...DEFAULTS.monitoring,
        cluster: true,
        services: [],
        uplink: [],
        failureThreshold: 1,
        intervalMs: 60_000,
      },
    }
    autopilot = new StubAutopilot({
      settings,
      timing: clock,
      health: new HealthRecords(database),
      signal: stop.signal,
      state: new AutopilotState(database, () => clock.now(), process.pid),
      connect: async () => ok(pveFor(homelab.cluster, clock)),
    })
    running = new Daemon(autopilot, () => {}).run(stop.signal)
    await clock.asleep(...PAUSE_MS)
  })
  afterEach(() => homelab.cluster.simulator.reset())

  /** Returns what the autopilot reports after some time; by default, at the next full examination. */
  const news = async (seconds = HOUR_SECONDS): Promise<string[]> => {
    await homelab.cluster.simulator.advance(seconds)
    clock.wake()
    await clock.asleep(...PAUSE_MS)
    await autopilot.part(Outbox).deliver()
    return messages
      .splice(0)
      .flatMap(({notifications}) => notifications.map(({event, service}) => `${event} ${service}`))
  }

  /** Waits for at least one round of HA. At instant speed, advancing the clock does not run any. */
  const haRound = () =>
    new Promise<void>((resolve) => {
      homelab.cluster.simulator.world.clock.after(HA_ROUND_SECONDS, resolve, {wait: 'patience'})
    })
  const post = (path: string, ...data: readonly string[]) =>
    homelab.run(`api post ${path} --wait ${shellLine(data.flatMap((pair) => ['-d', pair]))}`)
  const fault = (spec: FaultSpec) => homelab.cluster.simulator.faults.add(spec)
  /** Mutes the node, because the alert about a dead node would otherwise stand in for the findings that it causes. */
  const switchOffPve3 = () => {
    autopilot.ledger.mutes.set('node pve3', undefined)
    return fault({kind: 'node-offline', node: 'pve3'})
  }

  /** Lets a node answer what the simulated hardware cannot. */
  const answer = (path: string, data: unknown) =>
    fault({kind: 'answer', path, data: JSON.stringify(data), times: 'always'})

  it('doctor sends no alert about a missing subscription, and leaves backups to the audit', async () => {
    expect(await news()).to.deep.equal([])
  })

  it('a doctor finding is not resolved while its node is unreachable', async () => {
    const locked = 'git: locked (snapshot), but no task is running'
    await fault({kind: 'lock', vmid: 101, lock: 'snapshot'})
    expect(await news()).to.include(`cluster_problem ${locked}`)
    const {id} = await fault({kind: 'node-offline', node: 'pve2'})
    expect(await news()).not.to.include(`service_recovered ${locked}`)
    await homelab.cluster.simulator.faults.clear(id)
    expect(await news()).not.to.include(`service_recovered ${locked}`)
    await homelab.cluster.simulator.faults.clear()
    expect(await news()).to.include(`service_recovered ${locked}`)
  })

  it('a doctor finding is not resolved when it gets worse', async () => {
    const {cert, key} = await selfSigned('pve2')
    await post('/nodes/pve2/certificates/custom', `certificates=${cert}`, `key=${key}`)
    expect(await news()).to.include('cluster_problem pve2: certificate expires in 0d')
    await homelab.cluster.simulator.advance(DAY_SECONDS)
    const worse = await news()
    expect(worse).to.include('cluster_problem pve2: certificate expired 1d ago')
    expect(worse).not.to.include('service_recovered pve2: certificate expires in 0d')
  })

  it('doctor does not run during a node upgrade', async () => {
    const {state} = autopilot
    const locked = 'cluster_problem git: locked (backup), but no task is running'
    state.addRun('a', 'upgrade', ['node pve1'])
    state.lock('a', ALL_NODES)
    await fault({kind: 'lock', vmid: 101})
    expect(await news()).not.to.include(locked)
    state.unlock('a', ALL_NODES)
    expect(await news()).to.include(locked)
  })

  it('only one doctor run happens at a time, so that an older result never replaces a newer one', async () => {
    await news()
    homelab.cluster.requests.length = 0
    await news()
    expect(homelab.cluster.requests.filter(({path}) => path.endsWith('/cluster/ceph/status'))).to.have.length(1)
  })

  it('repeats only the checks with open findings between full examinations, and costly ones less often', async () => {
    const {cluster} = homelab
    await homelab.run('vm disk detach scratch scsi0')
    const locked = 'git: locked (backup), but no task is running'
    await fault({kind: 'lock', vmid: 101})
    expect(await news()).to.include(`cluster_problem ${locked}`)
    await cluster.simulator.faults.clear()
    const count = (ending: string): number => cluster.requests.filter(({path}) => path.endsWith(ending)).length
    cluster.requests.length = 0
    expect(await news(RECHECK_SECONDS)).to.deep.equal([`service_recovered ${locked}`])
    expect(['/config', '/content', '/snapshot', '/ceph/status'].map(count)).to.deep.equal([0, 0, 0, 0])

    await homelab.run('vm delete scratch')
    cluster.requests.length = 0
    expect(await news(RECHECK_SECONDS)).to.deep.equal([])
    expect(await news(2 * RECHECK_SECONDS)).to.deep.equal(['service_recovered scratch: unused disk unused0'])
    expect(['/snapshot', '/ceph/status'].map(count)).to.deep.equal([0, 0])
  })

  const CAUSES: Readonly<Record<string, () => Promise<unknown>>> = {
    'quorum_lost cluster quorum': () => fault({kind: 'no-quorum'}),
    'node_down node pve3': () => fault({kind: 'node-offline', node: 'pve3'}),
    'cluster_problem demo: quorum device not connected': () =>
      answer('/cluster/config/qdevice', {
        'QNetd host': '192.0.2.9:5403',
        Algorithm: 'Fifty-Fifty split',
        State: 'Connect failed',
      }),
    'cluster_problem pve2: online, but its API does not answer': () => fault({kind: 'daemon-down', node: 'pve2'}),
    'cluster_problem demo: quorum is lost if pve1 or pve2 fails': () => switchOffPve3(),
    'disk_space_warning storage nas': () => fault({kind: 'storage-full', storage: 'nas'}),
    async 'cluster_problem scratch: HA has given up on it'() {
      await fault({kind: 'task-fail', type: 'qmstart', times: 'always'})
      await post('/cluster/ha/resources', 'sid=vm:103', 'state=started')
    },
    async 'cluster_problem VM 102: HA waits for node pve3 (recovery)'() {
      await homelab.run('ha add ci')
      await homelab.run('ha rule create stay ci --nodes pve3 --strict')
      await switchOffPve3()
    },
    async 'cluster_problem pve2: in HA maintenance mode'() {
      await homelab.run('ha add git')
      queueCommand(homelab.cluster.simulator.world, 'enable-node-maintenance pve2')
    },
    'cluster_problem git: locked (backup), but no task is running': () => fault({kind: 'lock', vmid: 101}),
    async 'cluster_problem mail: replication to pve3 fails'() {
      await post('/nodes/pve1/qemu', 'vmid=300', 'name=mail', 'scsi0=tank:1')
      await post('/cluster/replication', 'id=300-0', 'type=local', 'target=pve3')
      await switchOffPve3()
      await post('/nodes/pve1/replication/300-0/schedule_now')
    },
    'cluster_problem pool tank on pve1: degraded': () =>
      answer('/nodes/pve1/disks/zfs', [
        {name: 'tank', size: 100, alloc: 10, free: 90, frag: 0, dedup: 1, health: 'DEGRADED'},
      ]),
    'cluster_problem pool tank on pve1: data is damaged': () => fault({kind: 'zfs-errors', storage: 'tank'}),
    'cluster_problem pool tank on pve1: 98% full': () =>
      fault({kind: 'storage-full', storage: 'tank', node: 'pve1', freeBytes: 20 * 2 ** 30}),
    'cluster_problem pool pve/data on pve2: metadata 100% full': () =>
      fault({kind: 'storage-full', storage: 'local-lvm', node: 'pve2'}),
    'cluster_problem Ceph: not healthy': () =>
      answer('/cluster/ceph/status', {
        health: {
          status: 'HEALTH_WARN',
          checks: {OSD_DOWN: {severity: 'HEALTH_WARN', summary: {message: '1 osds down', count: 1}}},
        },
      }),
    'cluster_problem pve3: service pvescheduler is not running': () => post('/nodes/pve3/services/pvescheduler/stop'),
    'cluster_problem pve3: older than pve1: Proxmox VE 8.2.2, not 9.3.1': () =>
      answer('/nodes/pve3/status', {pveversion: 'pve-manager/8.2.2/9355359cd7afbae4'}),
    'cluster_problem scratch: unused disk unused0': () => homelab.run('vm disk detach scratch scsi0'),
    'cluster_problem nas:999/vm-999-disk-0.qcow2: disk without a guest: there is no VMID 999': () =>
      post('/nodes/pve1/storage/nas/content', 'filename=vm-999-disk-0.qcow2', 'vmid=999', 'size=4G', 'format=qcow2'),
    async 'service_down storage nas'() {
      homelab.cluster.simulator.world.store.of('storages').update('nas', {missingOn: ['pve1', 'pve2']})
    },
    async 'cluster_problem git: incomplete snapshot'() {
      const cut = {config: {}, snaptime: Math.floor(clock.now() / 1000), snapstate: 'prepare'}
      homelab.cluster.simulator.world.store.of('guests').update(101, {snapshots: {cut}})
    },
    async 'cluster_problem git: snapshot older than 30 days'() {
      await homelab.run('snapshot create git before-upgrade')
      await homelab.cluster.simulator.advance(31 * DAY_SECONDS)
    },
    async 'cluster_problem pve2: clock is 10d ahead of pve1'() {
      const time = Math.floor(clock.now() / 1000) + 10 * DAY_SECONDS + 1.5 * HOUR_SECONDS
      await answer('/nodes/pve2/time', {time, localtime: time, timezone: 'UTC'})
    },
    async 'cluster_problem root@pam: some checks need more permissions'() {
      const acl = '-d path=/ -d users=automation@pve'
      await homelab.run(`api put /access/acl ${acl} -d roles=PVEAuditor`)
      await homelab.run(`api put /access/acl ${acl} -d roles=Administrator -d delete=1`)
    },
    async 'cluster_problem /dev/sda on pve2: disk is too hot'() {
      const attributes = [{id: '194', name: 'Temperature_Celsius', value: 29, raw: '71 (Min/Max 20/75)'}]
      await answer('/nodes/pve2/disks/smart', {health: 'PASSED', type: 'ata', attributes})
      await homelab.cluster.simulator.advance(DAY_SECONDS)
    },
    async 'cluster_problem /dev/sda on pve3: 95% worn'() {
      await answer('/nodes/pve3/disks/list', [{devpath: '/dev/sda', type: 'ssd', health: 'PASSED', wearout: 5}])
      await homelab.cluster.simulator.advance(DAY_SECONDS)
    },
    async 'cluster_problem /dev/sda on pve1: disk is failing'() {
      await answer('/nodes/pve1/disks/list', [{devpath: '/dev/sda', type: 'ssd', health: 'FAILED!', wearout: 50}])
      await homelab.cluster.simulator.advance(DAY_SECONDS)
    },
  }
  for (const [title, cause] of Object.entries(CAUSES)) {
    it(`a doctor finding sends one alert: ${title}`, async () => {
      await cause()
      // HA and the schedules of Proxmox VE need some time.
      const heard = await news()
      for (let hour = 1; hour < MAX_HOURS && !heard.includes(title); hour++) {
        await haRound()
        heard.push(...(await news()))
      }

      expect(heard, heard.join('\n')).to.include(title)
      expect(await news()).not.to.include(title)
    })
  }
})
