import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {BOOT_MS} from '../../../domain/restore-test/boot-watch.js'
import {failedUnitsWarning, parseFailedUnits} from '../../../domain/restore-test/units.js'
import {awakeTime} from '../../../domain/time/clock.js'
import {until} from '../../../domain/time/until.js'
import {isShellRefused} from '../../../repositories/failure.js'
import {isNotTestable, notTestable} from '../../backup/catalog/test-outcome.js'
import type {InsideCheck} from '../../core/drivers/check.js'
import type {OriginalGuestFacts, Sandbox, TestGuest} from '../../core/drivers/restorer.js'
import {isInconclusive, insideOutcome} from '../../core/settings/check-outcome.js'
import {NO_SYSTEMD, systemCheck} from '../../monitoring/checks/systemd.js'
import {insideCheck} from '../../platforms/check-kinds.js'
import {inPhase, type RunningTest} from './trial.js'

export const CHECK_MS = 300_000
const PAUSE_MS = 5000

/**
 * Restores a backup as an isolated guest, boots it and runs its health checks. Returns the names of the passed checks.
 * Fails with `check-failed` if the guest does not boot or a check fails, or with the failure of the sandbox.
 */
export function testInSandbox(trial: RunningTest, sandbox: Sandbox): ResultAsync<readonly string[], Failure> {
  const {autopilot, run, signal, stopwatch, warn} = trial
  const {delayMs, keep} = autopilot.settings.restoreTests
  return safeTry(async function* () {
    const baseline = yield* sandbox.prepare().mapErr((failed) => inPhase('choose', notTestable(failed)))
    if (baseline.silent !== undefined) warn(bootOnlyWarning(baseline.silent))

    const guest = yield* stopwatch.measure('restore', () => sandbox.restore(run, trial, baseline))
    const tested = await bootAndCheck(trial, guest, baseline)
    if (keep || signal.aborted) return tested

    await autopilot.timing.sleep(delayMs, signal)
    const deleted = await guest.delete()
    if (deleted.isErr()) warn(`cannot delete ${guest.label}; the next test will try again: ${deleted.error.message}`)
    return tested
  })
}

function bootOnlyWarning(reason: string): string {
  return `${reason}, so the test only boots the guest, without health checks`
}

function bootAndCheck(
  trial: RunningTest,
  guest: TestGuest,
  baseline: OriginalGuestFacts,
): ResultAsync<readonly string[], Failure> {
  const {stopwatch, warn} = trial
  return safeTry(async function* () {
    yield* stopwatch.measure('isolate', () => guest.isolate(warn).mapErr(notTestable))
    yield* stopwatch.measure('start', () => guest.start())
    const signOfLife = yield* stopwatch.measure('boot', () => boot(trial, guest, baseline))
    if (signOfLife !== undefined) return ok([signOfLife])

    const passed = yield* stopwatch.measure('check', () => checkGuest(trial, guest))
    if (passed.length > 0) return ok(passed)

    warn(
      'the guest has neither systemd nor health checks, so the test only boots it; add restore_testing.health_checks',
    )
    return ok(['shell'])
  })
}

/**
 * Waits until a shell command can be run in the test guest. If the guest does not support that, returns other evidence
 * that it has booted.
 */
async function boot(
  trial: RunningTest,
  guest: TestGuest,
  {shell, silent}: OriginalGuestFacts,
): Promise<Result<string | undefined, Failure>> {
  if (silent !== undefined) return guest.watch(trial.signal)

  const respond = async (): Promise<Result<string | undefined, Failure>> => {
    const ran = await guest.execute('true')
    if (ran.isOk()) return ok(undefined)
    if (!isShellRefused(ran.error)) return err(ran.error)
    if (shell === undefined) {
      return fail('check-failed', `unlike the original, the test guest cannot run a shell: ${ran.error.message}`)
    }

    trial.warn(bootOnlyWarning("the VM's guest agent cannot run a shell"))
    return ok('guest agent answers')
  }

  const booted = await retry(trial, BOOT_MS, respond)
  if (shell !== 'unknown') return booted
  return booted.mapErr((failed) =>
    notTestable({
      ...failed,
      message: `${failed.message}. The backup may be fine, because the original guest does not answer either`,
    }),
  )
}

/** Waits for systemd, warns of its failed units, and runs the health checks. Returns the names of the passed checks. */
function checkGuest(trial: RunningTest, guest: TestGuest): ResultAsync<string[], Failure> {
  const {name, script} = systemCheck()
  const askSystemd = async () =>
    guest.execute(script).mapErr((failed) => ({...failed, message: `${name}: ${failed.message}`}))
  return safeTry(async function* () {
    const output = yield* await retry(trial, CHECK_MS, askSystemd)
    const failedUnits = parseFailedUnits(output)
    if (failedUnits.length > 0) trial.warn(failedUnitsWarning(failedUnits))

    const passed = yield* await retry(trial, CHECK_MS, () => runChecks(guest, healthChecksOf(trial)))
    return ok(output.trim() === NO_SYSTEMD ? passed : [name, ...passed])
  })
}

/** Returns the health checks that a restore test runs inside the restored guest. */
export function healthChecksOf({healthChecks, service}: RunningTest): InsideCheck[] {
  // Skip `command` checks. They run on this machine or over SSH, so they would test the original instead of the test
  // guest.
  const chosen = service.restoreTest?.checks ?? healthChecks.filter(({type}) => type !== 'command')
  return compact(chosen.map((check) => insideCheck(check)))
}

/**
 * Runs check scripts inside the test guest, and returns the names of those that passed. A script passes by printing
 * nothing.
 */
async function runChecks(guest: TestGuest, checks: readonly InsideCheck[]): Promise<Result<string[], Failure>> {
  const passed: string[] = []
  let obstacle: Failure | undefined
  for (const {name, script} of checks) {
    const ran = await guest.execute(script)
    if (ran.isErr()) return err({...ran.error, message: `${name}: ${ran.error.message}`})

    const output = ran.value.trim()
    const failed = failure('check-failed', `${name}: ${output.split('\n').slice(0, 3).join('; ')}`)
    if (output === '') passed.push(name)
    // If one health check cannot run, continue with the others, because they may still find a fault in the restored
    // guest.
    else if (isInconclusive(insideOutcome(output))) obstacle ??= notTestable(failed)
    else return err(failed)
  }

  return obstacle === undefined ? ok(passed) : err(obstacle)
}

/**
 * Retries an attempt until it succeeds or time runs out. Errors that waiting cannot fix, such as missing permissions,
 * are not retried. Fails with `check-failed` and the last error.
 */
function retry<T>(
  {autopilot, signal}: RunningTest,
  limitMs: number,
  attempt: () => Promise<Result<T, Failure>>,
): Promise<Result<T, Failure>> {
  const clock = autopilot.timing
  let problem = failure('check-failed', 'no answer')
  const poll = async (): Promise<Result<T, Failure> | undefined> => {
    const done = await attempt()
    if (done.isOk()) return signal.aborted ? undefined : done

    const {hint, kind, message} = done.error
    // A timeout counts as a failed restore test, because the restored data may be the reason why the command hangs.
    const isObstacle = isNotTestable(done.error) && kind !== 'timeout'
    problem = isObstacle
      ? notTestable(failure('check-failed', message, defined({hint})))
      : failure('check-failed', message)
    return isObstacle && (kind === 'permission' || kind === 'check-failed') ? err(problem) : undefined
  }

  const late = (why: 'interrupted' | 'timeout'): Result<T, Failure> =>
    why === 'interrupted' ? fail(why, why) : err(problem)
  return until(poll, {clock, deadline: awakeTime(clock) + limitMs, late, pauseMs: PAUSE_MS, signal})
}
