import {expect} from 'chai'
import {dueCopies} from '../../../../src/autopilot/backup/due-copies.js'
import {keepOptions} from '../../../../src/autopilot/backup/forecast.js'
import {DaemonRuns} from '../../../../src/autopilot/server/daemon/runs.js'
import {DAY_MS, HOUR_MS, JobLab, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'

describe('a service with its own schedule', () => {
  const SCHEDULED = {...RUN_OPTIONS, isScheduled: true}
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    // 04:00, half an hour after the general backup time.
    lab.clock.advance(HOUR_MS / 2)
    lab.configure({timeZone: 'UTC', services: [serviceNamed('db', {schedule: 'hourly', retention: {last: 3}})]})
  })

  async function hours(count: number): Promise<void> {
    for (let hour = 0; hour < count; hour++) {
      await lab.backups.start(lab.settings.services, SCHEDULED)
      await lab.copies.start(dueCopies(lab.autopilot), SCHEDULED)
      lab.clock.advance(HOUR_MS)
    }
  }

  it('hourly runs and their copies prune a repository once a day, after the general backup time', async () => {
    lab.addCopies()
    lab.primary.isPooled = lab.usb.isPooled = true
    await hours(24)
    expect([lab.primary.deletions, lab.usb.deletions]).to.deep.equal([[], []])
    expect(await lab.scan(0)).to.include({state: 'ok'})
    await hours(2)
    expect([lab.primary.deletions, lab.usb.deletions]).to.deep.equal([[22], [21]])
  })

  it('a run that the user starts prunes the repository at once', async () => {
    lab.primary.isPooled = true
    await hours(5)
    await lab.backUp()
    expect(lab.primary.runs('db')).to.have.length(3)
  })

  it('hourly runs delete expired archives at once, but read back old ones only once a day', async () => {
    lab.configure({services: [serviceNamed('db', {schedule: 'hourly', retention: {last: 30}})]})
    await hours(25)
    const old = lab.primary.of('db').map(({receipt}) => receipt.id)
    lab.primary.reads.length = 0
    await hours(23)
    expect(lab.primary.runs('db')).to.have.length(30)
    expect(lab.primary.reads.filter((id) => old.includes(id))).to.deep.equal([])
  })

  it('an hourly service is stale after three hours, whatever backup.max_age says, and stays so overnight', async () => {
    lab.configureBackup({maxAgeMs: 2 * DAY_MS})
    lab.configure({services: [serviceNamed('db', {schedule: '4..8:00'})]})
    await hours(1)
    const states = []
    for (const later of [1.5, 1, 1, 12]) {
      lab.clock.advance(later * HOUR_MS)
      states.push((await lab.scan()).backup)
    }

    expect(states).to.deep.equal(['ok', 'stale', 'stale', 'stale'])
  })

  it('a weekly service is not stale between its runs', async () => {
    lab.configure({services: [serviceNamed('db', {schedule: 'sat 04:00'})]})
    await hours(1)
    lab.clock.advance(6 * DAY_MS)
    expect(await lab.scan()).to.include({backup: 'ok'})
  })

  it('a shorter schedule starts a backup at once, without an alert about the old one', async () => {
    await hours(1)
    lab.clock.advance(10 * HOUR_MS)
    const runs = new DaemonRuns(lab.autopilot, () => {})
    const due = runs.jobs.flatMap((job) => runs.due(job))
    expect(due.map(({name}) => name)).to.deep.equal(['backup of db (hourly)'])
    await lab.scan()
    expect(await lab.alerts()).to.deep.equal([])
  })

  it('the forecast uses the pace of the service, unless a copy has its own', () => {
    lab.addCopies({schedule: 'daily', hasOwnRetention: true}, {retention: {weekly: 8}})
    expect(keepOptions(lab.autopilot, lab.target())).to.deep.equal({intervalMs: HOUR_MS, retention: {last: 3}})
    expect(keepOptions(lab.autopilot, lab.target('db@usb'))).to.deep.equal({intervalMs: DAY_MS, retention: {weekly: 8}})
  })
})
