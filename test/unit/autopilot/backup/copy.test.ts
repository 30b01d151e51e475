import {expect} from 'chai'
import sinon from 'sinon'
import {serviceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {copyNewBackups} from '../../../../src/autopilot/backup/copy-new-backups.js'
import {dueCopies} from '../../../../src/autopilot/backup/due-copies.js'
import {chooseBackup} from '../../../../src/autopilot/backup/lookup.js'
import {verifyTarget} from '../../../../src/autopilot/backup/verify.js'
import {copiesText} from '../../../../src/autopilot/cli/output/findings.js'
import type {FailureKind} from '../../../../src/domain/failure.js'
import {DAY_MS, JobLab, MIB, MINUTE_MS, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../helpers/result.js'

describe('the copy job', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies()
  })

  const due = (pauseMs?: number): string[] => dueCopies(lab.autopilot, pauseMs).map(({name}) => name)
  const copyState = async (budgetBytes?: number) => (await lab.scan(budgetBytes)).copies?.[0]?.state

  it('each backup is copied once, and the copies have their own retention policy', async () => {
    lab.addCopies({}, {retention: {last: 3}})
    const runs = await lab.nights(4)
    expect([lab.primary.runs('db'), lab.usb.runs('db')]).to.deep.equal([runs.slice(2), runs.slice(1)])
    expect(due()).to.deep.equal([])
    const {results} = await lab.copies.start([lab.target('db@usb')], RUN_OPTIONS)
    expect(results[0]).to.have.nested.property('value.isNew', false)
    expect(await lab.scan()).to.include({state: 'ok'})
  })

  describe('after a manual backup, while the daemon copies the same service', () => {
    /** Makes a backup, and calls `meanwhile` whenever its copy has to wait for the daemon's run. */
    async function backUp(meanwhile: (daemonRun: string) => Promise<unknown> | void, signal = RUN_OPTIONS.signal) {
      const made = await lab.backups.start(lab.settings.services, RUN_OPTIONS)
      const daemonRun = lab.copies.plan(dueCopies(lab.autopilot))
      expectOk(lab.state.startStep(daemonRun, 'db@usb'))
      sinon.stub(lab.clock, 'sleep').callsFake(async () => void (await meanwhile(daemonRun)))
      const onPhase = sinon.spy()
      return {...(await copyNewBackups(lab.autopilot, made, {parallel: 1, signal, onPhase})), daemonRun, onPhase}
    }

    it('waits for that copy, says so, and counts it', async () => {
      const {daemonRun, failedCopies, onPhase, results, run} = await backUp((other) => {
        lab.state.unlock(other, 'db@usb')
        return lab.copies.resume(other, RUN_OPTIONS)
      })
      expect(failedCopies).to.deep.equal([])
      expect(results[0]).to.have.deep.nested.property('value.copies', ['usb'])
      expect(lab.usb.runs('db')).to.deep.equal([run])
      expect(lab.state.step(daemonRun, 'db@usb')).to.have.nested.property('result.isNew', true)
      expect(onPhase.args).to.deep.include([`db@usb: waiting for run ${daemonRun}`])
    })

    it('makes the copy itself if the daemon has not made it', async () => {
      const {failedCopies, run} = await backUp((other) => lab.state.endStep(other, 'db@usb', 'failed', {}))
      expect([failedCopies, lab.usb.runs('db')]).to.deep.equal([[], [run]])
    })

    it('stops waiting at Ctrl-C, and leaves the lock with the daemon', async () => {
      const interruption = new AbortController()
      const {daemonRun, failedCopies} = await backUp(() => interruption.abort(), interruption.signal)
      expect(failedCopies[0]).to.have.nested.property('error.kind', 'interrupted')
      expect(lab.state.busy().get('db@usb')).to.equal(daemonRun)
    })
  })

  it('the smallest service is copied first', async () => {
    lab.configure({services: [serviceNamed('db'), serviceNamed('vault')]})
    lab.source('vault').contents = {sizeBytes: MIB}
    await lab.night()
    expect(lab.usb.replicas.map(({service}) => service)).to.deep.equal(['vault', 'db'])
  })

  it('a destination does not wait for a slower one', async () => {
    const usb = lab.settings.copies[0]!
    lab.configure({copies: [{...usb, name: 'cloud'}, usb]})
    await lab.backups.start(lab.settings.services, RUN_OPTIONS)
    lab.usb.during('list', () => new Promise((resolve) => setImmediate(resolve)))
    const onDone = sinon.spy()
    await lab.copies.start(dueCopies(lab.autopilot), {...RUN_OPTIONS, onDone})
    expect(onDone.args.flat()).to.deep.equal(['db@usb', 'db@cloud'])
  })

  it('backups go on during a copy, and retention holds its backup until it ends', async () => {
    lab.usb.during('write', () => lab.nights(3))
    const {run} = await lab.night()
    expect(lab.usb.runs('db')).to.deep.equal([run])
    expect(lab.primary.runs('db')).to.have.length(3).and.to.include(run)
    await lab.night()
    expect(lab.primary.runs('db')).not.to.include(run)
  })

  it('a new copy is recorded even if its disk is unplugged right afterwards', async () => {
    lab.usb.onStore = () => (lab.usb.isOffline = true)
    const {run} = await lab.night()
    expect(lab.usb.runs('db')).to.deep.equal([run])
    expect(due()).to.deep.equal([])
  })

  describe('after the policy of the copies was shortened', () => {
    let runs: string[]
    beforeEach(async () => {
      lab.addCopies({}, {retention: {last: 9}})
      runs = await lab.nights(3)
      lab.addCopies({}, {retention: {last: 1}})
    })

    it('the expired copies go before the next copy, and the run reports all that it deleted', async () => {
      const ids = lab.autopilot.catalog.replicas(lab.target('db@usb')).map(({receipt}) => receipt.id)
      let duringCopy: string[] = []
      lab.usb.during('write', async () => void (duringCopy = lab.usb.runs('db').slice(0, 1)))
      const {results, run} = await lab.night()
      expect([duringCopy, lab.usb.runs('db')]).to.deep.equal([runs.slice(2), [run]])
      expect(results[0]).to.have.nested.property('value.deletedCopies[0].deleted').with.members(ids)
    })

    it('a failed copy keeps the newest copy, and reports the deleted ones', async () => {
      lab.clock.advance(DAY_MS)
      await lab.backups.start(lab.settings.services, RUN_OPTIONS)
      lab.primary.replicas.at(-1)!.isCorrupt = true
      const {results} = await lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS)
      expect(lab.usb.runs('db')).to.deep.equal(runs.slice(2))
      expect(results[0]).to.have.nested.property('error.message').that.contains('2 old copies deleted in usb')
    })

    it('an unplugged disk is no failed prune', async () => {
      lab.usb.isOffline = true
      await lab.night()
      expect(lab.findingKinds()).not.to.include('prune-failed')
    })

    it('the daemon does not wait a day to try a full destination again', async () => {
      lab.clock.advance(DAY_MS)
      await lab.backups.start(lab.settings.services, RUN_OPTIONS)
      const run = lab.copies.plan(dueCopies(lab.autopilot))
      expectOk(lab.state.startStep(run, 'db@usb'))
      lab.state.endStep(run, 'db@usb', 'failed', {kind: 'no-capacity', message: 'full'})
      lab.clock.advance(15 * MINUTE_MS)
      expect(due(15 * MINUTE_MS)).to.deep.equal(['db@usb'])
      lab.addCopies({}, {retention: {last: 9}})
      expect(due(15 * MINUTE_MS)).to.deep.equal([])
    })
  })

  it('a destination with prune: false keeps every copy', async () => {
    lab.addCopies({prune: false})
    const runs = await lab.nights(4)
    expect(lab.usb.runs('db')).to.deep.equal(runs)
  })

  it('a backup that turns out to be damaged is not copied, and one alert reports it', async () => {
    lab.clock.advance(DAY_MS)
    await lab.backups.start(lab.settings.services, RUN_OPTIONS)
    lab.primary.replicas[0]!.isCorrupt = true
    const {results} = await lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS)
    expect(results[0]).to.have.nested.property('error.kind', 'check-failed')
    expect([lab.usb.replicas, lab.states()]).to.deep.equal([[], ['damaged']])
    const alerts = await lab.alerts()
    expect(alerts).to.have.length(1)
    expect(alerts[0]).to.match(/^backup_failed db: damaged backup/)
  })

  it('a guest backup that someone has put next to the inspected ones is not copied and signed', async () => {
    const {run} = await lab.night()
    lab.primary.plant('db', {time: lab.clock.now() + 1, sizeBytes: 100 * MIB}, {isVerified: true})
    await lab.scan()
    expect(due()).to.deep.equal([])
    await lab.copies.start([lab.target('db@usb')], RUN_OPTIONS)
    expect(lab.usb.runs('db')).to.deep.equal([run])
  })

  it('an older backup is not copied again because the newest one is damaged', async () => {
    await lab.nights(2)
    lab.primary.replicas[1]!.isCorrupt = true
    await verifyTarget(lab.autopilot, lab.target(), false)
    expect(due()).to.deep.equal([])
    lab.usb.replicas[0]!.isCorrupt = true
    await verifyTarget(lab.autopilot, lab.target('db@usb'), true)
    expect(due()).to.deep.equal(['db@usb'])
  })

  it('a restore uses the copy of a damaged backup instead of an older backup', async () => {
    const [, run] = await lab.nights(2)
    lab.primary.replicas[1]!.damage = {message: 'it is truncated'}
    expect(expectOk(await chooseBackup(lab.autopilot, serviceNamed('db')))).to.include({run, place: 'usb'})
  })

  it('a damaged copy of the newest backup is replaced', async () => {
    const {run} = await lab.night()
    lab.usb.replicas[0]!.damage = {message: 'it is truncated'}
    expect(await copyState()).to.equal('damaged')
    await lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS)
    expect(lab.usb.runs('db')).to.deep.equal([run])
    expect(await lab.scan()).to.include({state: 'ok'})
  })

  it('a damaged copy that is not the newest is a notice, until it is gone', async () => {
    await lab.nights(2)
    const damaged = lab.usb.replicas[0]!
    damaged.damage = {message: 'it is truncated'}
    await lab.scan()
    expect((await lab.alerts()).join()).to.match(/^backup_notice db@usb: damaged copy in usb: it is truncated/)
    await lab.night()
    expect([await lab.alerts(), lab.findingKinds()]).to.deep.equal([[], ['replica-damaged']])
    lab.usb.remove(damaged)
    await lab.night()
    expect([await lab.alerts(), lab.findings()]).to.deep.equal([[], []])
  })

  it('a copy that fails its check or does not fit is retried after a day, and any other after the usual pause', async () => {
    await lab.backups.start(lab.settings.services, RUN_OPTIONS)
    const dueAfter = async (write: FailureKind, minutes: number) => {
      lab.usb.failures = {write}
      await lab.copies.start(dueCopies(lab.autopilot), RUN_OPTIONS)
      lab.clock.advance(minutes * MINUTE_MS)
      return due(15 * MINUTE_MS).length
    }

    expect(await dueAfter('unreachable', 14)).to.equal(0)
    expect(await dueAfter('unreachable', 15)).to.equal(1)
    expect(await dueAfter('check-failed', 23 * 60)).to.equal(0)
    expect(await dueAfter('check-failed', 24 * 60)).to.equal(1)
    expect(await dueAfter('no-capacity', 23 * 60)).to.equal(0)
    expect(await dueAfter('no-capacity', 24 * 60)).to.equal(1)
  })

  it('a copy that predates the state database is read, and read again whenever someone writes to it', async () => {
    await lab.night()
    await lab.loseState()
    const copy = lab.usb.replicas[0]!
    expect(await copyState()).to.equal('ok')
    Object.assign(copy, {isCorrupt: true, fingerprint: 'overwritten'})
    expect(await copyState()).to.equal('damaged')
    copy.isCorrupt = false
    expect(await copyState()).to.equal('damaged')
    copy.fingerprint = 'replaced'
    expect(await copyState()).to.equal('ok')
  })

  it('all changed copies are read, but no large ones while a user waits', async () => {
    await lab.nights(2)
    for (const copy of lab.usb.replicas) copy.fingerprint = 'touched'

    lab.usb.replicas[0]!.isCorrupt = true
    expect(await copyState(10 * MIB)).to.equal('unverified')
    expect(lab.states('db@usb')).to.deep.equal(['unverified', 'unverified'])
    expect(await copyState()).to.equal('ok')
    expect(lab.states('db@usb')).to.deep.equal(['ok', 'damaged'])
    expect(lab.findingKinds()).to.deep.equal(['replica-damaged'])
  })

  it('an offline destination does not fail the backup, and sends one alert when its copy is too old', async () => {
    await lab.night()
    lab.usb.isOffline = true
    const {results} = await lab.night()
    expect(results[0]).to.have.deep.nested.property('value.warnings', ['not copied to usb: usb is offline'])
    expect(await lab.scan()).to.include({state: 'unknown'})
    expect(await lab.alerts()).to.deep.equal([])

    const alerts: string[] = []
    for (let night = 0; night < 4; night++) {
      await lab.night()
      await lab.scan()
      alerts.push(...(await lab.alerts()))
    }

    expect(alerts).to.have.length(1)
    expect(alerts[0]).to.match(/^backup_stale db@usb: the last copy in usb is from 1 Feb, 03:30.*usb is offline/)
    expect(lab.status()).to.include({state: 'problem'})
  })

  it('an overdue copy shows its progress while it runs, and is suggested only after it has failed', async () => {
    await lab.scan()
    lab.clock.advance(4 * DAY_MS)
    await lab.backups.start(lab.settings.services, RUN_OPTIONS)
    const run = lab.copies.plan(dueCopies(lab.autopilot))
    expectOk(lab.state.startStep(run, 'db@usb'))
    const advice = async () => String((await lab.scan()).findings?.[0]?.nextSteps[0])
    expect(await advice())
      .to.contain('A copy to usb is running')
      .and.not.contain('backup copy')

    const {catalog, settings, state} = lab.autopilot
    const transfers = [{name: 'db@usb', action: 'copying', bytes: 100 * MIB, totalBytes: 400 * MIB}]
    const [status] = serviceStatus({catalog, settings, state, transfers}, lab.clock.now())
    expect(copiesText(status!)).to.equal('usb: missing (copying 100 MiB of 400 MiB)')

    lab.state.endStep(run, 'db@usb', 'failed', {})
    expect(await advice()).to.contain('backup copy db --to usb')
  })

  it('a destination with max_age may be offline for that long and still be ok', async () => {
    lab.addCopies({}, {maxAgeMs: 7.5 * DAY_MS})
    await lab.night()
    lab.usb.isOffline = true
    await lab.nights(7)
    expect(await lab.scan()).to.include({state: 'ok'})
    expect(copiesText(lab.status())).to.equal('usb: ok (offline)')
    expect(await lab.alerts()).to.deep.equal([])
    await lab.night()
    expect(await lab.scan()).to.include({state: 'problem'})
    expect((await lab.alerts()).join()).to.match(/^backup_stale db@usb/)

    lab.usb.isOffline = false
    await lab.night()
    expect(await lab.scan()).to.include({state: 'ok'})
    expect(copiesText(lab.status())).to.equal('usb: ok')
  })
})
