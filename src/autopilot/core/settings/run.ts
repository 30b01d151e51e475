import type {FailureReason} from '../../../domain/failure-details.js'
import {hasReason, withDetails, type Failure, type FailureKind} from '../../../domain/failure.js'

/**
 * The result of one step of a job. `unknown` means that the step may or may not have completed, for example after an
 * interruption. `missed` means that a host or storage was unreachable or busy, so the step is retried later.
 */
export type StepOutcome = 'failed' | 'missed' | 'ok' | 'unknown'

const UNDECIDED: ReadonlySet<FailureKind> = new Set(['interrupted', 'outcome-unknown', 'terminated', 'timeout'])

const UNREACHABLE_KINDS: ReadonlySet<FailureKind> = new Set(['no-quorum', 'node-offline', 'unreachable'])
const UNREACHABLE_REASONS: readonly FailureReason[] = [
  'backup-job',
  'dependency-down',
  'folder-away',
  'restore-open',
  'storage-inactive',
  'storage-not-online',
]

/** True if a failure only means that a cluster, host or storage was unreachable, disconnected or busy. */
export function isUnreachableFailure(failed: Failure): boolean {
  return UNREACHABLE_KINDS.has(failed.kind) || hasReason(failed, UNREACHABLE_REASONS)
}

/**
 * Marks a failure as caused by a dependency that is down. The failed job step is retried later, and an alert is sent
 * only about the dependency.
 */
export function causedBy(dependency: string, failed: Failure): Failure {
  return withDetails(failed, {reason: 'dependency-down', dependency})
}

export function outcomeOf(kind: FailureKind): StepOutcome {
  return UNDECIDED.has(kind) ? 'unknown' : 'failed'
}

const SUFFIX_COUNT = 36 ** 4

/**
 * Returns a new run ID such as `20260131-033000-k3v9`. Run IDs sort by time and are short enough to type.
 * @param latest the ID of the latest run. The new ID sorts after it even within the same second, because the order
 * decides which result counts.
 */
export function newRunId(now: number, random: () => number, latest = ''): string {
  const prefix = `${timestampOf(now)}-`
  const following = latest.startsWith(prefix) ? Number.parseInt(latest.slice(prefix.length), 36) + 1 : SUFFIX_COUNT
  const suffix = following < SUFFIX_COUNT ? following : Math.floor(random() * SUFFIX_COUNT)
  return prefix + suffix.toString(36).padStart(4, '0')
}

/**
 * Returns the run ID for a guest backup that the autopilot did not make, such as `20260131-020004-pve`. It links the
 * backup to its copies, and no real run has it.
 * @param time time of the backup, in ms since 1970
 */
export function externalRunId(time: number): string {
  return `${timestampOf(time)}-pve`
}

export function isExternalRun(run: string): boolean {
  return run.endsWith('-pve')
}

/** Returns the part of a run ID that has its time, such as `20260131-033000`. */
export function timestampOf(ms: number): string {
  const [date = '', time = ''] = new Date(ms).toISOString().split('T')
  return `${date.replaceAll('-', '')}-${time.slice(0, 8).replaceAll(':', '')}`
}

/** Returns the start time of a run in ms since 1970. */
export function timeOfRun(run: string): number {
  return Date.parse(run.replace(/^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d).*$/, '$1-$2-$3T$4:$5:$6Z'))
}
