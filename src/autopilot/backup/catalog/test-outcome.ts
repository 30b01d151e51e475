import type {Failure} from '../../../domain/failure.js'
import {ENVIRONMENT_FAILURES} from '../../../domain/restore-test/blame.js'
import {isUnreachableFailure} from '../../core/settings/run.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'

// A restore test passes, fails, or is not testable. It counts as failed only if there is evidence that the backup
// itself is at fault.

/** The reason code that marks the error of a restore test as "could not run" rather than "failed". */
const NOT_TESTABLE = 'not-testable'
export const NOT_TESTABLE_PREFIX = 'not testable: '

/**
 * Marks a restore test failure as "could not test", as opposed to "bad backup". An unreachable-host failure is returned
 * unchanged, so that the test is retried.
 */
export function notTestable(failed: Failure): Failure {
  return isUnreachableFailure(failed) ? failed : {...failed, details: {...failed.details, reason: NOT_TESTABLE}}
}

/** True if the failure of a restore test says nothing about the backup. */
export function isNotTestable(failed: Failure): boolean {
  return (
    ENVIRONMENT_FAILURES.has(failed.kind) || failed.details?.['reason'] === NOT_TESTABLE || isUnreachableFailure(failed)
  )
}

export interface TestHistory {
  /**
   * The latest restore test that passed or failed. Tests that could not run are skipped, so that they do not hide an
   * earlier failure.
   */
  readonly tested?: ServiceStep<'drill' | 'restore-test'>
  /** Why the latest restore test could not run. */
  readonly obstacle?: string
}

/**
 * Reads a service's past restore tests, including those run during disaster recovery drills. Ignores tests that are
 * still running.
 */
export function testHistory(state: AutopilotState, service: string): TestHistory {
  const previous = (before?: string): ServiceStep<'drill' | 'restore-test'> | undefined => {
    const test = state.lastStep(service, 'restore-test', before)
    const drill = state.lastStep(service, 'drill', before)
    return (test?.run ?? '') > (drill?.run ?? '') ? test : drill
  }

  let history: TestHistory = {}
  for (let step = previous(); step !== undefined; step = previous(step.run)) {
    if (step.state !== 'done' && state.activeRuns().has(step.run)) continue
    const obstacle = obstacleOf(step)
    if (obstacle === undefined) return {...history, tested: step}
    history = {obstacle, ...history}
  }

  return history
}

function obstacleOf({outcome, result = {}, run, state}: ServiceStep<'drill' | 'restore-test'>): string | undefined {
  if (state !== 'done') return `run ${run} has not finished`
  const {hint, kind, message, reason} = result
  const hasFailed = outcome === 'failed' && reason !== NOT_TESTABLE && !ENVIRONMENT_FAILURES.has(kind)
  if (outcome === 'ok' || hasFailed) return undefined
  return [String(message).replace(NOT_TESTABLE_PREFIX, ''), hint].filter(Boolean).join('. ')
}
