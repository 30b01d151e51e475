import {err, ok, safeTry, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {until} from '../../domain/time/until.js'
import type {Async} from '../catalog/payload.js'
import type {Baseline, Sandbox, TestGuest} from '../catalog/restorer.js'
import type {InsideCheck} from '../checks/kind.js'
import {insideCheck} from '../checks/probe.js'
import {systemCheck} from '../checks/systemd.js'
import {CANNOT_CHECK} from '../settings/health-check.js'
import {inPhase, type Trial} from './trial.js'

const BOOT_MS = 600_000
const CHECK_MS = 300_000
const PAUSE_MS = 5000

/** Restores a backup as an isolated guest, boots it and runs its health checks. Returns the names of the passed checks. */
export function testInSandbox(trial: Trial, sandbox: Sandbox): Async<readonly string[]> {
  const {autopilot, run, signal, stopwatch, warn} = trial
  const {delayMs, keep} = autopilot.settings.restoreTests
  return safeTry(async function* () {
    // An interrupted attempt of this run may have left a guest. It cannot be in use, because a run tests one service at a time.
    for (const leftover of await sandbox.list((owner) => owner === run).unwrapOr([])) await leftover.delete()
    const baseline = yield* sandbox.prepare().mapErr((failed) => inPhase('choose', failed))
    if (baseline.silent !== undefined) warn(`${baseline.silent}, so only its start is tested, and no health checks`)

    const guest = yield* stopwatch.measure('restore', () => sandbox.restore(run, trial, baseline))
    const tested = await bootAndCheck(trial, guest, baseline)
    if (keep || signal.aborted) return tested
    await autopilot.timing.sleep(delayMs, signal)
    const deleted = await guest.delete()
    const checks = yield* tested
    yield* deleted.mapErr((failed) =>
      inPhase('cleanup', {...failed, message: `${guest.label} is left: ${failed.message}`}),
    )
    return ok(checks)
  })
}

function bootAndCheck(trial: Trial, guest: TestGuest, {failedUnits, silent}: Baseline): Async<readonly string[]> {
  const {signal, stopwatch} = trial
  return safeTry(async function* () {
    yield* stopwatch.measure('isolate', () => guest.isolate())
    yield* stopwatch.measure('start', () => guest.start())
    if (silent !== undefined) return ok([yield* stopwatch.measure('boot', () => guest.watch(signal))])

    const respond = async (): Promise<Result<unknown, string>> => guest.execute('true').mapErr(({message}) => message)
    yield* stopwatch.measure('boot', () => retry(trial, BOOT_MS, respond))
    const checks = checksOf(trial, failedUnits)
    yield* stopwatch.measure('check', () => retry(trial, CHECK_MS, () => runChecks(guest, checks)))
    return ok(checks.map(({name}) => name))
  })
}

/** Returns the checks that run inside the test guest. */
function checksOf({healthChecks, service}: Trial, failedUnits: readonly string[]): InsideCheck[] {
  // A `command` check runs on this machine or over SSH, so it would test the original.
  const chosen = service.restoreTest?.checks ?? healthChecks.filter(({type}) => type !== 'command')
  const own = chosen.flatMap((check) => insideCheck(check) ?? [])
  return [systemCheck(own.length === 0, failedUnits), ...own]
}

/** Fails with the first problem. A check reports a problem by printing it. */
async function runChecks(guest: TestGuest, checks: readonly InsideCheck[]): Promise<Result<void, string>> {
  for (const {name, script} of checks) {
    const problem = await guest.execute(script).match(
      (output) => output.trim(),
      ({message}) => message,
    )
    if (problem !== '') return err(`${name}: ${problem.split('\n').slice(0, 3).join('; ')}`)
  }

  return ok()
}

function retry(
  {autopilot, signal}: Trial,
  limitMs: number,
  attempt: () => Promise<Result<unknown, string>>,
): Promise<Result<void, Failure>> {
  const clock = autopilot.timing
  let problem = ''
  const poll = async (): Promise<Result<void, Failure> | undefined> => {
    const done = await attempt()
    if (done.isOk() && !signal.aborted) return ok()
    problem = done.isErr() ? done.error : ''
    return problem.includes(CANNOT_CHECK) ? fail('check-failed', problem) : undefined
  }
  const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> =>
    why === 'interrupted' ? fail(why, why) : fail('check-failed', problem)
  return until(poll, {clock, deadline: clock.now() + limitMs, late, pauseMs: PAUSE_MS, signal})
}
