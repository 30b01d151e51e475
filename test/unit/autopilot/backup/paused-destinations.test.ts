import {expect} from 'chai'
import sinon from 'sinon'
import {dueCopies} from '../../../../src/autopilot/backup/due-copies.js'
import {forecastDestinations} from '../../../../src/autopilot/backup/forecast.js'
import {chooseBackup} from '../../../../src/autopilot/backup/lookup.js'
import {verifyTarget} from '../../../../src/autopilot/backup/verify.js'
import {copiesText} from '../../../../src/autopilot/cli/output/findings.js'
import {DAY_MS, JobLab, RUN_OPTIONS} from '../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../helpers/result.js'

const POLICY = {retention: {last: 2, monthly: 6}}

async function weeks(lab: JobLab, count: number): Promise<void> {
  for (let week = 0; week < count; week++) {
    lab.clock.advance(7 * DAY_MS)
    await lab.backUp()
  }
}

describe('a paused destination', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies({}, POLICY)
  })
  afterEach(() => sinon.restore())

  const pause = (): void => lab.addCopies({isPaused: true}, POLICY)

  const ROUTES: Record<string, () => Promise<unknown>> = {
    'a backup run': () => lab.night(),
    'the copies of the daemon': () => lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS),
    'a scan': () => lab.scan(),
    'the space forecast': () => forecastDestinations(lab.autopilot),
  }
  for (const [name, route] of Object.entries(ROUTES)) {
    it(`is not contacted by ${name}`, async () => {
      await lab.night()
      lab.clock.advance(DAY_MS)
      await lab.backups.start(lab.settings.services, RUN_OPTIONS)
      pause()
      const opened = sinon.spy(lab.usb, 'destination')
      await route()
      expect(opened.callCount).to.equal(0)

      lab.addCopies({}, POLICY)
      await route()
      expect(opened.callCount).to.be.above(0)
    })
  }

  it('refuses a copy run that was planned before the pause', async () => {
    await lab.backups.start(lab.settings.services, RUN_OPTIONS)
    const run = lab.copies.plan(dueCopies(lab.autopilot))
    pause()
    await lab.copies.resume(run, RUN_OPTIONS)
    expect(lab.state.step(run, 'db@usb')).to.have.nested.property('result.kind', 'refused')
    expect([lab.usb.runs('db'), await lab.alerts()]).to.deep.equal([[], []])
  })

  it('is shown as paused, raises no alert, and does not hold back the pruning of backups', async () => {
    await lab.night()
    pause()
    lab.usb.isOffline = true
    const runs = await lab.nights(5)
    const status = await lab.scan()
    expect([status.state, copiesText(status)]).to.deep.equal(['ok', 'usb: paused'])
    expect(await lab.alerts()).to.deep.equal([])
    expect(lab.primary.runs('db')).to.deep.equal(runs.slice(-2))
  })

  it('ends its open findings without an all-clear', async () => {
    await lab.night()
    lab.usb.isOffline = true
    await lab.nights(4)
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['backup-too-old'])
    expect(await lab.alerts()).to.have.length(1)

    pause()
    expect(lab.status().state).to.equal('ok')
    await lab.nights(9)
    expect([lab.findingKinds(), await lab.alerts()]).to.deep.equal([[], []])
  })

  it('raises no alert about its old copy when it is resumed, unless no new one follows', async () => {
    await lab.night()
    pause()
    await lab.nights(9)
    lab.addCopies({}, POLICY)
    expect((await lab.scan()).state).to.equal('problem')
    expect(await lab.alerts()).to.deep.equal([])

    lab.usb.isOffline = true
    await lab.nights(4)
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['backup-too-old'])
  })

  it('can be read, and a loss that a read finds is reported after the pause', async () => {
    const [, newest] = await lab.nights(2)
    pause()
    lab.usb.remove(lab.usb.of('db').find(({receipt}) => receipt.run !== newest)!)
    expectOk(await verifyTarget(lab.autopilot, lab.target('db@usb'), false))
    expect(expectOk(await chooseBackup(lab.autopilot, lab.settings.services[0]!, {from: 'usb'})).run).to.equal(newest)
    expect([lab.findingKinds(), await lab.alerts()]).to.deep.equal([[], []])

    lab.addCopies({}, POLICY)
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['history-deleted'])
  })

  it('keeps, after a pause of months, every copy that it would have kept without the pause', async () => {
    const unpaused = await JobLab.create()
    unpaused.addCopies({}, POLICY)
    const timesAt = ({usb}: JobLab): number[] => usb.of('db').map(({receipt}) => receipt.time)
    await weeks(lab, 10)
    const before = timesAt(lab)
    pause()
    await weeks(lab, 12)
    expect(timesAt(lab)).to.deep.equal(before)

    lab.addCopies({}, POLICY)
    await weeks(lab, 1)
    await weeks(unpaused, 23)
    const expected = before.filter((time) => timesAt(unpaused).includes(time))
    expect(expected).to.have.length(2)
    expect(timesAt(lab)).to.include.members([...expected, timesAt(unpaused).at(-1)])
  })
})
