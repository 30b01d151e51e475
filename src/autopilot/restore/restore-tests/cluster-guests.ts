import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {NamedCheck} from '../../../domain/restore-test/check.js'
import type {BackupTest} from '../../../domain/restore-test/result.js'
import type {Prose} from '../../../domain/text/advice.js'
import {guestOfService, notTestable, verdictOfFailure} from '../../backup/catalog/test-outcome.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isInconclusive, insideOutcome} from '../../core/settings/check-outcome.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {CHECK_MS, healthChecksOf} from './guests.js'
import type {RunningTest, TestProof} from './trial.js'

/** Returns the health checks of a service in the form that the engine of `backup test` runs. */
export function namedChecks(trial: RunningTest): NamedCheck[] {
  const isOptional = trial.service.restoreTest?.checks === undefined
  return healthChecksOf(trial).map((check) => ({...check, isOptional, retryMs: CHECK_MS, judge}))
}

/** The script of a health check prints nothing if it passes. */
function judge(output: string): Result<string, Failure> {
  const problem = output.trim().split('\n').slice(0, 3).join('; ')
  if (problem === '') return ok('')
  return fail(isInconclusive(insideOutcome(output)) ? 'not-supported' : 'task-failed', problem)
}

/** Converts the test of a Proxmox guest to the outcome of a step. */
export function proofOf({hint, leftAs, reason, result}: BackupTest): Result<TestProof, Failure> {
  if (result === 'booted') return ok({checks: [reason], ...defined({leftAs})})

  const failed = failure('check-failed', reason, defined({hint}))
  if (result === 'failed') return err(failed)
  return err(notTestable({...failed, details: {phase: result === 'unconfirmed' ? 'boot' : 'restore'}}))
}

/** Returns the warnings of a test, and what else the user should know about it. */
export function remarksOf({keptAs, removed, warnings}: BackupTest): Prose[] {
  return [
    ...(removed.length > 0 ? [`the guest is tested without ${removed.join(', ')}`] : []),
    ...warnings,
    ...(keptAs === undefined ? [] : [`the test guest is kept as ${keptAs} until the next test`]),
  ]
}

/** Describes a test that ended before the engine could start. Returns undefined if the guest's VMID is unknown. */
export function unstartedTest(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup | undefined,
  failed: Failure,
): BackupTest | undefined {
  const guest = guestOfService(autopilot, service)
  if (guest === undefined) return undefined

  const result = verdictOfFailure(failed)
  return {
    ...guest,
    name: guest.name ?? service.name,
    result,
    ...(result === 'failed' && {unreadable: true}),
    reason: failed.message,
    ...defined({hint: failed.hint, backup: backup && {volume: backup.id, time: new Date(backup.time).toISOString()}}),
    testedAt: new Date(autopilot.timing.now()).toISOString(),
    leftOut: [],
    removed: [],
    warnings: [],
  }
}
