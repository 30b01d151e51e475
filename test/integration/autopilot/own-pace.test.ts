import {expect} from 'chai'
import sinon from 'sinon'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import {primaryTarget} from '../../../src/autopilot/core/settings/target.js'
import {DaemonRuns} from '../../../src/autopilot/server/daemon/runs.js'
import AutopilotServe from '../../../src/commands/autopilot/serve.js'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {GOOD, UpdateLab} from '../../helpers/updates/update-lab.js'

const TICK_MS = 30 * 60_000
const WEEK_MS = 7 * DAY_MS
const A_MONDAY = Date.UTC(2024, 0, 1)

describe('a simulated month with services at their own pace', function () {
  this.timeout(900_000)
  let lab: UpdateLab
  /** Midnight UTC of day 0, a Monday. */
  let start: number

  beforeEach(async () => {
    lab = await UpdateLab.start()
    start = A_MONDAY + Math.ceil((now() - A_MONDAY) / WEEK_MS) * WEEK_MS
    await advanceTo(start)
  })
  afterEach(() => lab.stop())

  const now = (): number => Math.floor(lab.cluster.simulator.world.clock.nowMs())
  const advanceTo = (time: number) => lab.cluster.simulator.advance(Math.max(0, time + 1000 - now()) / 1000)
  const timeOf = (day: number, clock: string): number => start + day * DAY_MS + Date.parse(`1970-01-01T${clock}Z`)

  /** Names the half hour in which a time lies, as in `24 12:30`. */
  function label(time: number): string {
    const tick = time - (time % TICK_MS)
    return `${Math.floor((tick - start) / DAY_MS)} ${new Date(tick).toISOString().slice(11, 16)}`
  }

  /** Runs `autopilot serve` with `scenario` in place of the daemon's timers, which would fire a million times. */
  async function serve(scenario: (autopilot: Autopilot) => Promise<void>): Promise<void> {
    const run = sinon.stub(AutopilotServe.prototype, 'run').callsFake(async function (this: AutopilotServe) {
      await this['parse'](AutopilotServe)
      await scenario(await this['open']('create'))
      return {url: ''}
    })
    const sleep = async (ms: number): Promise<void> => {
      await lab.guests.settle()
      await lab.cluster.simulator.advance(ms / 1000)
    }

    try {
      const options = {configDir: lab.folder.path, env: lab.guests.env, runtime: {now, sleep}}
      const {stderr} = await lab.cluster.run(['autopilot', 'serve'], options)
      expect(run.callCount, stderr).to.equal(1)
      await run.firstCall.returnValue
    } finally {
      run.restore()
    }
  }

  /** Starts a daemon now, and lets it do its due jobs every half hour, up to and including a time. */
  function runDaemon(until: number): Promise<void> {
    return serve(async (autopilot) => {
      const runs = new DaemonRuns(autopilot, () => {})
      for (let tick = now() - (now() % TICK_MS); tick <= until; tick += TICK_MS) {
        await advanceTo(tick)
        const due = [...runs.unfinished(false), ...runs.jobs.flatMap((job) => runs.due(job))]
        for (const {work} of due) await work(autopilot.signal)
      }
    })
  }

  /** The times of a guest's backups on the simulated storages, newest first. */
  function backupsOf(vmid: number): string[] {
    return [...lab.cluster.simulator.world.store.of('volumes').values()]
      .filter((volume) => volume.content === 'backup' && volume.vmid === vmid && volume.ctime * 1000 >= start)
      .map(({ctime}) => ctime * 1000)
      .sort((a, b) => b - a)
      .map(label)
  }

  /** A guest's snapshots, newest first, as the start of the name and the day, such as `daily 24`. */
  function snapshotsOf(vmid: number): string[] {
    const {snapshots = {}} = lab.cluster.simulator.world.store.of('guests').get(vmid)!
    return Object.entries(snapshots)
      .map(([name, {snaptime}]) => ({name: name.replace(/-\d{8}-\d{6}$/, ''), time: Number(snaptime) * 1000}))
      .sort((a, b) => b.time - a.time)
      .map(({name, time}) => `${name} ${Math.floor((time - start) / DAY_MS)}`)
  }

  it('keeps exactly the backups and snapshots that two schedules, two series, an update and two days without a daemon leave', async () => {
    const db = lab.configure(GOOD)
    const dns = 200
    const [updated] = JSON.parse(lab.folder.read('homelab-autopilot.yaml')).services
    const config = {
      timezone: 'UTC',
      backup: {
        storage: 'nas',
        schedule: '03:30',
        retention: {keep_daily: 6, keep_weekly: 3},
        export_cluster: false,
        restore_testing: {enabled: false},
      },
      updates: {mode: 'apply', schedule: 'wed 04:30'},
      summary: {enabled: false},
      services: [
        // Every hour from 09:00 to 14:00. Around the clock, the test would take four times as long.
        {...updated, schedule: '9..14:00', retention: {keep_hourly: 6, keep_daily: 7}},
        {name: 'dns', type: 'lxc', vmid: dns},
      ],
      snapshots: [
        // It is due together with a backup of db, and its name begins like that of the other series.
        {name: 'daily-noon', guests: 'db', schedule: '12:00', keep: 5},
        {name: 'daily', guests: ['db', dns], schedule: '01:00', keep: 7},
      ],
    }
    lab.folder.write('homelab-autopilot.yaml', JSON.stringify(config))

    const manual = await lab.cluster.run(['proxmox', 'snapshot', 'create', 'db', 'daily-20200101-010000'], {
      configDir: lab.folder.path,
    })
    expect(manual.exitCode, manual.stderr).to.equal(0)

    await runDaemon(timeOf(24, '12:00'))
    await advanceTo(timeOf(26, '12:30'))
    await runDaemon(timeOf(26, '12:30'))
    expect([backupsOf(db)[0], backupsOf(dns)[0]], 'both catch up at once').to.deep.equal(['26 12:30', '26 12:30'])
    await runDaemon(timeOf(30, '11:00'))

    // Worked out by hand. Each rule keeps the newest backup of a period that no earlier rule has covered.
    expect(backupsOf(db)).to.deep.equal([
      ...['30 11:00', '30 10:00', '30 09:00', '29 14:00', '29 13:00', '29 12:00'],
      ...['28 14:00', '27 14:00', '26 14:00', '24 12:00', '23 14:00', '22 14:00', '21 14:00'],
    ])
    expect(backupsOf(dns)).to.deep.equal([
      ...['30 03:30', '29 03:30', '28 03:30', '27 03:30', '26 12:30', '24 03:30'],
      ...['20 03:30', '13 03:30', '6 03:30'],
    ])
    expect(lab.guests.version(db)).to.equal('2.0')

    // Each series has taken one snapshot after the outage. The snapshot of the update has expired.
    const daily = [30, 29, 28, 27, 26, 24, 23]
    const noon = [29, 28, 27, 26, 24]
    expect(snapshotsOf(dns)).to.deep.equal(daily.map((day) => `daily ${day}`))
    expect(snapshotsOf(db)).to.have.members([
      ...daily.map((day) => `daily ${day}`),
      ...noon.map((day) => `daily-noon ${day}`),
      'daily 0',
    ])

    await serve(async (autopilot) => {
      const count = (name: string) => autopilot.state.stepsOf(name, 1000, ['backup']).length
      // The outage takes 12 hourly backups and 2 nightly ones, and each service catches up once.
      expect([count('db'), count('dns')]).to.deep.equal([30 * 6 + 3 - 12 + 1, 31 - 2 + 1])
    })
  })

  it('stores the recovery bundle once a day, also if every service has its own schedule', async () => {
    const backup = {storage: 'nas', schedule: 'sun 03:30', restore_testing: {enabled: false}}
    const services = [{name: 'dns', type: 'lxc', schedule: '9..11:00'}]
    lab.folder.write('homelab-autopilot.yaml', JSON.stringify({timezone: 'UTC', backup, services}))
    await runDaemon(timeOf(1, '12:00'))

    await serve(async (autopilot) => {
      const {catalog, settings} = autopilot
      const bundles = catalog.replicas(primaryTarget(settings, settings.clusterExport!))
      expect(bundles.map(({receipt}) => label(receipt.time))).to.deep.equal(['1 06:00', '0 06:00'])
      expect(backupsOf(200).slice(0, 3)).to.deep.equal(['1 11:00', '1 10:00', '1 09:00'])
    })
  })
})
