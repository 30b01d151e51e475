import {expect} from 'chai'
import {errAsync, okAsync} from 'neverthrow'
import {serviceStatus} from '../../../../src/autopilot/backup/catalog/status.js'
import {runRestore, RestoreRuns} from '../../../../src/autopilot/backup/restore.js'
import type {RestoreContext, RestoreFailure, Restorer} from '../../../../src/autopilot/core/drivers/restorer.js'
import type {ServiceSettings} from '../../../../src/autopilot/core/settings/settings.js'
import type {Backup} from '../../../../src/autopilot/core/state/catalog-records.js'
import {Monitor} from '../../../../src/autopilot/monitoring/monitor.js'
import {failure} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

const DB: ServiceSettings = {name: 'db', type: 'vm', backup: true, paths: [], exclude: []}
const BACKUP: Backup = {id: 'b1', run: 'r1', time: 0, sizeBytes: 1, service: 'db', state: 'ok'}
const BEFORE = {wasRunning: true, tasks: []}
const CUT: RestoreFailure = {...failure('task-failed', 'no space'), isPartial: true}

describe('restore runs', () => {
  let autopilot: StubAutopilot
  let clock: FakeClock
  let restore: Restorer['restore']
  let problems: string[]
  let seen: RestoreContext['progress'] | undefined

  const succeed: Restorer['restore'] = ({backup}, {progress}) => {
    seen = progress
    return okAsync({summary: `restored ${backup.id}`})
  }

  const failHalfway: Restorer['restore'] = (_request, {onProgress}) => {
    onProgress({staged: 'local:backup/x'})
    onProgress({before: BEFORE})
    return errAsync(CUT)
  }

  beforeEach(async () => {
    const drivers = class {
      source = () => ({restore, capabilities: {}})
    }
    clock = new FakeClock()
    const monitoring = {...DEFAULTS.monitoring, services: [{name: 'db', checks: []}]}
    const settings = {...DEFAULTS, monitoring, services: [DB]}
    problems = []
    autopilot = new StubAutopilot({database: await memoryDatabase(), drivers, settings, timing: clock})
    autopilot.with(Monitor, {checkOnce: async () => ({problem: problems.shift(), redirects: []})})
    seen = undefined
  })

  it('a partial restore stays open, even after an attempt that changes nothing, and resumes with its progress', async () => {
    const order = {inPlace: true, from: BACKUP}
    restore = failHalfway
    await runRestore(autopilot, DB, order)
    restore = () => errAsync(failure('permission', 'denied'))
    expect(expectErr(await runRestore(autopilot, DB, order))).to.include({isPartial: true})
    restore = succeed
    await runRestore(autopilot, DB, order)
    expect(seen).to.deep.equal({before: BEFORE, staged: 'local:backup/x'})
    expect(autopilot.state.openRestores('db')).to.deep.equal([])
  })

  it('the status of a service is a problem until its interrupted restore is completed', async () => {
    const order = {inPlace: true, from: BACKUP}
    const problem = () => serviceStatus(autopilot, clock.now())[0]?.problem ?? ''
    restore = failHalfway
    await runRestore(autopilot, DB, order)
    expect(String(problem())).to.contain('the last restore was not completed')
    restore = succeed
    await runRestore(autopilot, DB, order)
    expect(problem()).not.to.contain('the last restore was not completed')
  })

  it('a restore of another backup replaces a partial one, and inherits only the state of the guest', async () => {
    restore = failHalfway
    await runRestore(autopilot, DB, {inPlace: true, from: BACKUP})
    clock.advance(1000)
    restore = succeed
    await runRestore(autopilot, DB, {inPlace: true, from: {...BACKUP, id: 'b0'}})
    expect(seen).to.deep.equal({before: {...BEFORE, isPartial: true}})
    expect(autopilot.state.openRestores('db')).to.deep.equal([])
  })

  it('a restore waits for the health checks of a service that it started, and fails without blaming the backup', async () => {
    restore = (request, context) => {
      context.onProgress({before: BEFORE})
      return succeed(request, context)
    }

    problems = ['still starting']
    expect((await runRestore(autopilot, DB, {inPlace: true, from: BACKUP})).isOk()).to.equal(true)
    problems = Array.from({length: 100}, () => 'HTTP 502')
    expect(expectErr(await runRestore(autopilot, DB, {inPlace: true, from: BACKUP}))).to.include({
      kind: 'task-failed',
      message: 'db was restored, but its health check fails: HTTP 502',
    })
    expect(autopilot.state.openRestores('db')).to.deep.equal([])
  })

  it('a resumed restore gets the progress that was recorded', async () => {
    const runs = autopilot.part(RestoreRuns)
    const run = runs.plan([DB])
    autopilot.state.setProgress(run, 'db', {from: BACKUP, inPlace: true, hasBegun: true, before: BEFORE})
    restore = succeed
    const {results} = expectOk(await runs.resume(run, {parallel: 1, signal: autopilot.signal}))
    expect(results[0]).to.have.nested.property('value.summary', 'restored b1')
    expect(seen).to.deep.equal({before: BEFORE})
  })
})
