import {expect} from 'chai'
import {err, ok} from 'neverthrow'
import {AutopilotState} from '../../../../src/autopilot/core/state/state.js'
import {recordedDrillReport} from '../../../../src/autopilot/restore/drill-report.js'
import {Drills, recordDrill, type ManualStep} from '../../../../src/autopilot/restore/drills.js'
import type {testRestore} from '../../../../src/autopilot/restore/restore-tests/test-restore.js'
import {failure} from '../../../../src/domain/failure.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../helpers/autopilot/stub-autopilot.js'
import {dice} from '../../../helpers/placement/random-clusters.js'
import {expectOk} from '../../../helpers/result.js'
import {FakeClock} from '../../../helpers/time/fake-clock.js'

describe('drills', () => {
  const clock = Object.assign(new FakeClock(), {random: dice(1).next})
  const damaged = failure('check-failed', 'check: port 5432: no process is listening on this port', {hint: 'Start it'})
  let autopilot: StubAutopilot
  let drills: InstanceType<typeof Drills>
  let test: unknown
  let done: string[]
  let told: string[]

  beforeEach(async () => {
    ;[done, told] = [[], []]
    test = async (_autopilot: unknown, run: string, {name}: {name: string}) => {
      done.push(name)
      clock.advance(60_000)
      if (name === 'shop') return err(damaged)
      return ok({service: name, run, backup: `${name}-1`, seconds: 50, phases: {restore: 50}, checks: ['systemd']})
    }

    const settings = {...DEFAULTS, services: [{name: 'db'}, {name: 'shop'}], restoreTests: {onFailure: true}}
    const state = new AutopilotState(await memoryDatabase(), () => clock.now(), process.pid)
    autopilot = new StubAutopilot({catalog: {openFindings: () => []}, settings, state, timing: clock}).withNews(
      ({event, name}) => void told.push(`${event} ${name}`),
    )
    drills = autopilot.part(Drills)
  })

  const options = (answer: ManualStep | 'interrupted') => ({
    parallel: 1,
    signal: new AbortController().signal,
    testRestore: test as typeof testRestore,
    promptManualStep: async (task: string) => {
      done.push(task)
      clock.advance(120_000)
      return answer === 'interrupted' ? err(failure('interrupted', 'cancelled')) : ok(answer)
    },
  })

  const plan = {name: 'fire', targetMs: 600_000, steps: [{restore: ['db', 'shop']}, 'Call Ann']}

  it('an interrupted drill resumes, and reports all its steps', async () => {
    const run = recordDrill(autopilot, plan)
    await drills.resume(run, options('interrupted'))
    expect(recordedDrillReport(autopilot, run).steps.at(-1)).to.include({step: '1. Call Ann', outcome: 'open'})
    await drills.resume(run, options({done: true, finding: 'she sleeps'}))
    expect(done).to.deep.equal(['db', 'shop', '1. Call Ann', '1. Call Ann'])
    const {steps, ...report} = recordedDrillReport(autopilot, run)
    expect(report).to.deep.include({drill: 'fire', seconds: 50 + 60 + 120, targetSeconds: 600})
    expect(steps).to.deep.equal([
      {step: 'db', outcome: 'ok', seconds: 50, phases: {restore: 50}},
      {step: 'shop', outcome: 'failed', seconds: 60, finding: damaged.message, hint: 'Start it'},
      {step: '1. Call Ann', outcome: 'ok', seconds: 120, finding: 'she sleeps'},
    ])
    expect(told).to.deep.equal(['restore_test_failed shop'])
  })

  it('a drill fails if a manual step failed or a service is gone', async () => {
    const run = recordDrill(autopilot, {name: 'fire', steps: ['Call Ann', {restore: ['wiki']}]})
    const {results} = expectOk(await drills.resume(run, options({done: false})))
    expect(results.map((result) => !result.ok && result.error.kind)).to.deep.equal(['check-failed', 'not-found'])
    expect(recordedDrillReport(autopilot, run)).not.to.have.property('targetSeconds')
    expect(recordedDrillReport(autopilot, recordDrill(autopilot, {name: 'call', steps: ['Call Ann']}))).to.include({
      drill: 'call',
    })
  })
})
