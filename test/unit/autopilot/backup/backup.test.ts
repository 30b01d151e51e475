import {expect} from 'chai'
import {previewBackup} from '../../../../src/autopilot/backup/backup-preview.js'
import {assess, intactParent} from '../../../../src/autopilot/backup/catalog/verdict.js'
import {chooseBackup} from '../../../../src/autopilot/backup/lookup.js'
import {recordRestore, runRestore} from '../../../../src/autopilot/backup/restore.js'
import {verifyTarget} from '../../../../src/autopilot/backup/verify.js'
import {runHistory, runSteps} from '../../../../src/autopilot/core/runs/history.js'
import {defined} from '../../../../src/domain/defined.js'
import {failure} from '../../../../src/domain/failure.js'
import {DAY_MS, JobLab, MIB, RUN_OPTIONS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

describe('the backup job', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
  })

  const addGit = (): void => lab.configure({services: [serviceNamed('db'), serviceNamed('git')]})

  it('retention keeps the configured number of backups, and the result and the dry run name the deleted ones', async () => {
    const nights = [await lab.night(), await lab.night(), await lab.night()]
    const [first, ...kept] = nights.map(({run}) => run)
    const deleted = nights.map(({results: [result]}) => result?.ok && result.value.deleted)
    expect(deleted).to.deep.equal([[], [], [`db-${first}`]])
    expect(lab.primary.runs('db')).to.deep.equal(kept)
    expect(lab.status()).to.include({state: 'ok', backup: 'ok', backupAgeSeconds: 0, sizeBytes: 100 * MIB})
    expect(lab.status()).not.to.have.property('problem')
    expect(await lab.alerts()).to.deep.equal([])

    lab.clock.advance(DAY_MS)
    const preview = expectOk(await previewBackup(lab.autopilot, serviceNamed('db')))
    expect(preview).to.deep.equal({service: 'db', destination: 'nas/db', delete: [`db-${kept[0]}`]})
    expect(lab.primary.runs('db')).to.deep.equal(kept)
  })

  it('wrong contents stay damage, and no backup from before their discovery serves as a parent', async () => {
    await lab.nights(2)
    const {catalog} = lab.autopilot
    const replicas = () => catalog.replicas(lab.target())
    const {checksum, id, sizeBytes} = replicas()[1]!.receipt
    const at = lab.clock.now() + 1
    catalog.observe(lab.target(), id, {kind: 'damaged', at, message: 'wrong contents', isStoredWrong: true})
    for (let read = 1; read <= 30; read++) {
      catalog.observe(lab.target(), id, {kind: 'read', at: at + read, sizeBytes, ...defined({checksum})})
    }

    expect(assess(replicas()[1]!).condition).to.equal('damaged')
    expect(intactParent(replicas())).to.equal(undefined)
    const {run} = await lab.night()
    expect(intactParent(replicas())).to.include({run})
  })

  it('a pooled destination is pruned once per run, and the results and the run history name the deleted backups', async () => {
    addGit()
    lab.primary.isPooled = true
    const [first] = await lab.nights(2)
    const {results, run} = await lab.night()
    const expected = [[`db-${first}`], [`git-${first}`]]
    expect(lab.primary.deletions).to.deep.equal([2])
    expect(results.map((result) => result.ok && result.value.deleted)).to.deep.equal(expected)
    expect(lab.autopilot.state.steps(run).map(({result}) => result?.['deleted'])).to.deep.equal(expected)
    expect(lab.autopilot.state.activeRuns().size).to.equal(0)
  })

  it('a pooled destination keeps the old backups of a service that another run has locked since its backup', async () => {
    addGit()
    lab.primary.isPooled = true
    await lab.nights(2)
    lab.primary.onStore = ({service}) => {
      if (service === 'git') expectOk(lab.autopilot.state.lock('a restore', 'db'))
    }

    await lab.night()
    expect([lab.primary.of('db').length, lab.primary.of('git').length]).to.deep.equal([3, 2])
  })

  it('without a state database, old backups are kept, and the destination is not blamed', async () => {
    await lab.nights(2)
    Object.defineProperty(lab.autopilot.state, 'isTemporary', {value: true})
    const {results} = await lab.night()
    const warnings = ['old backups could not be deleted: the state database is unavailable']
    expect(results[0]).to.have.property('value').that.deep.includes({deleted: [], warnings})
    expect(lab.findings()).to.deep.equal([])
  })

  it('a failure to prune keeps the old backups with a warning and one alert', async () => {
    await lab.nights(2)
    for (const operation of ['delete', 'list'] as const) {
      lab.primary.failures = {[operation]: 'permission'}
      const {results} = await lab.night()
      const warnings = [`old backups could not be deleted: cannot ${operation}`]
      expect(results[0]).to.have.property('value').that.deep.includes({deleted: [], warnings})
    }

    expect(lab.primary.replicas).to.have.length(4)
    expect(await lab.alerts()).to.have.length(1)
    lab.primary.failures = {}
    await lab.night()
    expect(lab.primary.replicas).to.have.length(2)
    expect(lab.findings()).to.deep.equal([])
  })

  it('a full destination is pruned before the backup is retried, but never beyond the retention policy', async () => {
    const runs = await lab.nights(2)
    lab.primary.capacity = 2
    expect((await lab.night()).outcomes).to.deep.equal(['no-capacity'])
    expect(lab.primary.runs('db')).to.deep.equal(runs)
    lab.configureBackup({retention: {last: 1}})
    const {outcomes, run} = await lab.night()
    expect([outcomes, lab.primary.runs('db')]).to.deep.equal([['ok'], [run]])
  })

  it('a full destination names the held backups, and acknowledging their notice frees the space', async () => {
    const held = (await lab.nights(4)).at(-1)
    lab.source().contents = {sizeBytes: MIB}
    await lab.nights(2)
    const {id} = lab.findings()[0]!
    lab.primary.capacity = lab.primary.runs('db').length
    const [result] = (await lab.night()).results
    expect(String(result?.ok === false && result.error.hint))
      .to.contain(`db-${held} of db`)
      .and.contain(`autopilot ack ${id}`)
    expect((await lab.messages()).at(-1)?.text).to.contain(`autopilot ack ${id}`)
    expectOk(lab.acknowledge(id))
    expect((await lab.night()).outcomes).to.deep.equal(['ok'])
  })

  it('a full destination also loses the expired backups of services outside of the run', async () => {
    lab.configure({services: [serviceNamed('db'), serviceNamed('web')]})
    const runs = await lab.nights(2)
    lab.configure({services: [...lab.settings.services, serviceNamed('new')]})
    lab.configureBackup({retention: {last: 1}})
    lab.primary.capacity = 3
    const {results} = await lab.backups.start([serviceNamed('new')], RUN_OPTIONS)
    expect(results[0]).to.include({ok: true})
    expect([lab.primary.runs('db'), lab.primary.runs('web')]).to.deep.equal([[runs[1]], [runs[1]]])
  })

  it('a damaged backup that the daily reread finds does not displace an older intact one', async () => {
    const [first, second] = await lab.nights(2)
    await verifyTarget(lab.autopilot, lab.target(), true)
    lab.primary.replicas[1]!.isCorrupt = true
    lab.clock.advance(30 * DAY_MS)
    // The first backup was read more recently, so the second one is next.
    const read = {kind: 'read', at: lab.clock.now() - DAY_MS, sizeBytes: 100 * MIB, fingerprint: 'as written'} as const
    lab.autopilot.catalog.observe(lab.target(), `db-${first}`, read)
    const {run} = await lab.night()
    expect(lab.primary.runs('db')).to.deep.equal([first, second, run])
    expect(lab.states()).to.deep.equal(['ok', 'damaged', 'ok'])
  })

  it('a failed backup shows in the status even if the clock was ahead before', async () => {
    lab.clock.advance(9 * DAY_MS)
    await lab.night()
    lab.clock.advance(-9 * DAY_MS)
    lab.primary.failures = {write: 'task-failed'}
    await lab.night()
    expect(lab.status()).to.include({state: 'problem', backup: 'unverified', problem: 'cannot write'})
  })

  it('a path that was added after the last backup is a problem', async () => {
    lab.source().components = [{name: '/srv'}]
    await lab.night()
    lab.configure({services: [serviceNamed('db', {paths: ['/srv/photos', '/home']})]})
    expect(lab.status()).to.include({state: 'problem'})
    expect(lab.status().leftOut?.map(({name}) => name)).to.deep.equal(['/home'])
  })

  it('a backup whose post hook fails is kept, but the service has a problem', async () => {
    lab.source().cleanupFailure = failure('task-failed', 'port 443 is already allocated')
    expect((await lab.night()).outcomes).to.deep.equal(['task-failed'])
    expect((await lab.alerts()).join()).to.match(/^backup_failed db: db was backed up, but may still be stopped/)
    expect(lab.status()).to.include({state: 'problem', backup: 'ok'})
  })

  it('a backup and a restore of services that share files exclude each other', async () => {
    const folder = (name: string, path: string) => serviceNamed(name, {type: 'generic', paths: [path]})
    const app = folder('app', '/srv/app')
    lab.configure({services: [app, folder('all', '/srv'), folder('other', '/srv2')]})
    expect((await lab.night()).outcomes).to.deep.equal(['ok', 'ok', 'ok'])
    const {state} = lab
    const order = {inPlace: true, from: expectOk(await chooseBackup(lab.autopilot, app))}
    state.addRun('backup', 'backup', ['all'])
    expectOk(state.startStep('backup', 'all'))
    const refused = expectErr(await runRestore(lab.autopilot, app, order))
    expect(refused.message).to.contain('a backup of all, which uses the same files')

    state.endStep('backup', 'all', 'ok', {})
    expectOk(state.startStep(recordRestore(lab.autopilot, app, order), 'app'))
    expect((await lab.night()).outcomes).to.deep.equal(['locked', 'refused', 'ok'])
  })

  it('a restore chooses the newest backup, or the newest one from before a time', async () => {
    await lab.nights(2)
    const [older, newest] = lab.primary.replicas.map(({receipt}) => receipt)
    const chosen = (before?: number) =>
      chooseBackup(lab.autopilot, serviceNamed('db'), defined({before})).match(
        ({id}) => id,
        ({kind}) => kind,
      )
    expect(await chosen()).to.equal(newest!.id)
    expect(await chosen(newest!.time - 1)).to.equal(older!.id)
    expect(await chosen(older!.time)).to.equal(older!.id)
    expect(await chosen(older!.time - 1)).to.equal('not-found')
  })

  it('resuming a run repeats only the backups whose outcome is unknown', async () => {
    addGit()
    lab.primary.failures = {write: 'timeout'}
    const {outcomes, run} = await lab.night()
    const time = '2026-02-01T03:30:00.000Z'
    expect(outcomes).to.deep.equal(['timeout', 'timeout'])
    expect(runHistory(lab.state, 5)).to.deep.equal([
      {run, kind: 'backup', startedAt: time, outcome: 'open', ok: 0, failed: 0, open: 2},
    ])
    expect(lab.status().problem).to.equal('cannot write')

    lab.primary.failures = {}
    const resume = async () => expectOk(await lab.backups.resume(run, RUN_OPTIONS)).results
    expect((await resume()).map(({ok, target}) => ok && target)).to.deep.equal(['db', 'git'])
    expect(lab.primary.replicas.map(({receipt}) => receipt.run)).to.deep.equal([run, run])
    expect(await resume()).to.deep.equal([])
    expect(runHistory(lab.state, 5)[0]).to.include({outcome: 'ok', ok: 2, open: 0})
    const [step] = expectOk(runSteps(lab.state, run))
    expect(step).to.include({service: 'db', outcome: 'ok', summary: `db-${run}`, startedAt: time, endedAt: time})
  })

  it('resuming a run that was killed after storing its backup does not store a second one', async () => {
    lab.primary.failures = {write: 'timeout'}
    const {run} = await lab.night()
    lab.primary.failures = {}
    lab.primary.plant('db', {run, time: lab.clock.now(), components: []})
    await lab.backups.resume(run, RUN_OPTIONS)
    expect(lab.primary.runs('db')).to.deep.equal([run])
    expect(lab.status()).to.include({state: 'ok'})
  })

  it('an unknown run, or a run with a removed service, cannot be resumed', async () => {
    expect(expectErr(await lab.backups.resume('none', RUN_OPTIONS)).kind).to.equal('not-found')
    expect(expectErr(runSteps(lab.state, 'none')).kind).to.equal('not-found')
    addGit()
    lab.primary.failures = {write: 'timeout'}
    const {run} = await lab.night()
    lab.configure({services: [serviceNamed('db')]})
    expect(expectErr(await lab.backups.resume(run, RUN_OPTIONS)).message).to.contain('git')
  })

  it('a scheduled backup of a busy service is retried without an alert, until the next one replaces it', async () => {
    const scheduled = {...RUN_OPTIONS, isScheduled: true}
    const {services} = lab.settings
    lab.state.addRun('other', 'update', ['db'])
    lab.state.startStep('other', 'db')
    const {run} = await lab.backups.start(services, scheduled)
    expect(runHistory(lab.state, 2).find((entry) => entry.run === run)).to.include({outcome: 'open', open: 1})
    const next = lab.backups.plan(services, true)
    lab.state.endStep('other', 'db', 'ok', {})
    expect(expectOk(await lab.backups.resume(next, scheduled)).results[0]).to.include({ok: true})
    expect(expectOk(await lab.backups.resume(run, scheduled)).results).to.deep.equal([])
    expect(await lab.alerts()).to.deep.equal([])
  })

  it('a service that another run has locked is skipped, and gets its status from that run', async () => {
    addGit()
    lab.state.addRun('other', 'backup', ['db'])
    lab.state.startStep('other', 'db')
    const {outcomes, run} = await lab.night()
    expect(outcomes).to.deep.equal(['locked', 'ok'])
    expect(runHistory(lab.state, 5).find((entry) => entry.run === run)).to.include({outcome: 'failed', failed: 1})
    expect(lab.status().problem).to.equal(undefined)
    expect(expectOk(await lab.backups.resume('other', RUN_OPTIONS)).results[0]).to.include({ok: false})
    expect(lab.state.steps('other')[0]).to.include({state: 'started'})
  })

  it('failed and successful backups are reported, but interrupted ones are not', async () => {
    const titles: string[] = []
    for (const write of ['task-failed', 'interrupted', undefined] as const) {
      lab.primary.failures = defined({write})
      await lab.night()
      titles.push(...(await lab.messages()).map(({title}) => title))
    }

    expect(titles).to.deep.equal(['db: backup failed', 'db: resolved (backup failed)'])
    expect(runHistory(lab.state, 5).map(({outcome}) => outcome)).to.have.members(['ok', 'open', 'failed'])
  })

  it('a failed update, rollback or restore test is a problem until a later one succeeds', () => {
    lab.configure({services: [serviceNamed('db', {update: {strategy: 'apt', snapshot: true, restart: false}})]})
    const {state} = lab
    const problemAfter = (run: string, kind: 'restore-test' | 'rollback' | 'update', outcome: 'failed' | 'ok') => {
      state.addRun(run, kind, ['db'])
      state.startStep(run, 'db')
      state.endStep(run, 'db', outcome, {message: `${kind} ${run}`, phase: 'validate'})
      return lab.status().problem
    }

    expect(problemAfter('1', 'update', 'failed')).to.equal('update 1')
    expect(problemAfter('2', 'rollback', 'failed')).to.equal('rollback 2')
    expect(problemAfter('3', 'update', 'ok')).to.equal(undefined)
    expect(problemAfter('4', 'rollback', 'ok')).to.equal(undefined)
    expect(String(problemAfter('5', 'restore-test', 'failed'))).to.contain('restore-test 5')
  })
})
