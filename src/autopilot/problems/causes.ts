/**
 * Decides what is only a consequence, so that one cause is one finding and one alert. A finding that another explains is
 * not kept. Any other consequence stays in the ledger, and only its alert waits.
 */

import type {AuditCode} from '../../domain/audit/codes.js'
import type {NotificationEvent} from '../core/settings/notification.js'
import type {StoredFinding, FindingCode} from '../core/state/catalog-records.js'
import type {Catalog} from '../core/state/catalog.js'
import type {HealthRecords} from '../core/state/health-records.js'
import type {Ledger} from './ledger.js'
import {audibleOccurrences, type Occurrence, type Problem, type Report} from './problem.js'
import {findingSubject, healthSubject, isMonitored, isSameSubject, serviceSubject, type Subject} from './subject.js'

/** `stopped`: no job makes new backups of a service. `damaged`: its newest backup is damaged. */
type Cause = 'damaged' | 'stopped'

/** The causes that explain each kind of finding. Notices are missing on purpose: they hold backups from before a loss. */
const EXPLAINED_BY: Partial<Record<AuditCode | FindingCode, readonly Cause[]>> = {
  'backup-missing': ['damaged', 'stopped'],
  'backup-shrank': ['damaged'],
  'backup-too-old': ['damaged', 'stopped'],
  'test-failed': ['damaged'],
}

/** The part of a finding that concerns one service at one destination. */
interface Part {
  readonly code: AuditCode | FindingCode
  readonly service: string | undefined
  readonly destination?: string | undefined
  /** Set if this part is a cause. */
  readonly cause: Cause | undefined
}

function causeParts({audit, destination, code, service, severity}: StoredFinding): Part[] {
  if (audit === undefined) {
    const isDamaged = code === 'replica-damaged' && severity === 'problem'
    return [{code, service, destination, cause: isDamaged ? 'damaged' : undefined}]
  }

  return audit.faults.map((fault) => {
    const damage = fault.code === 'backup-damaged' ? 'damaged' : undefined
    return {code: fault.code, service: fault.service, cause: fault.stopsBackups ? 'stopped' : damage}
  })
}

/** A cause at the primary destination also explains the state of the copies. */
function causesOf(
  {destination, service}: Omit<Part, 'cause' | 'code'>,
  causes: readonly Cause[],
  open: readonly StoredFinding[],
): StoredFinding[] {
  const explains = (other: Part): boolean =>
    other.cause !== undefined &&
    causes.includes(other.cause) &&
    other.service === service &&
    (other.destination === undefined || other.destination === destination)
  return service === undefined ? [] : open.filter((finding) => causeParts(finding).some((other) => explains(other)))
}

/** True if the open findings explain everything that a finding says. A cause is never a consequence. */
export function isConsequence(finding: StoredFinding, open: readonly StoredFinding[]): boolean {
  return causeParts(finding).every(
    (part) => part.cause === undefined && causesOf(part, EXPLAINED_BY[part.code] ?? [], open).length > 0,
  )
}

/** True if a finding has ended only because another one describes its cause now, as when a failing job is disabled. */
export function isReplaced(finding: StoredFinding, open: readonly StoredFinding[]): boolean {
  const parts = causeParts(finding).filter(({service}) => service !== undefined)
  const causes = ({cause, code}: Part): readonly Cause[] => (cause === undefined ? (EXPLAINED_BY[code] ?? []) : [cause])
  return parts.length > 0 && parts.every((part) => causesOf(part, causes(part), open).length > 0)
}

/** Returns the open findings which say that the newest backup of a service is damaged. */
function damageOf(service: string, open: readonly StoredFinding[]): StoredFinding[] {
  return causesOf({service}, ['damaged'], open)
}

/** The records from which causes are read. */
interface CauseView {
  readonly catalog: Pick<Catalog, 'openFindings'>
  readonly health: Pick<HealthRecords, 'of'>
  readonly ledger: Ledger
}

/**
 * Completes the causes that a source suspects. The owner hears only of the root of an outage, such as a lost quorum. A
 * damaged backup explains a failed test.
 */
export function withCauses({catalog, health}: Omit<CauseView, 'ledger'>, report: Report): Report {
  const {causes: suspected = [], code, subject} = report
  const causes = suspected.map((cause) => {
    const root = health.of(cause)?.cause
    return root === undefined ? cause : healthSubject(root)
  })
  // The failed backup may have reported the lock first.
  if (code === 'backup_stale' && subject.service !== undefined && suspected.some(({kind}) => kind === 'lock')) {
    causes.push(serviceSubject('backup', subject.service))
  }

  const damage = code === 'restore_test_failed' ? damageOf(subject.key, catalog.openFindings()) : []
  causes.push(...damage.map((finding) => findingSubject(finding)))
  return causes.length === 0 ? report : {...report, causes, ...(damage.length > 0 && {needsNightlyRun: true})}
}

const MINUTE_MS = 60_000
const HOUR_MS = 60 * MINUTE_MS
/** How long a consequence may outlast its cause without an alert. The autopilot retries a missed backup in this time. */
const CATCH_UP_MS = 30 * MINUTE_MS
/** Applies instead of `CATCH_UP_MS` if only the next nightly run can end the consequence. */
const NIGHTLY_CATCH_UP_MS = 27 * HOUR_MS
/** The audit looks again every hour, so it can notice a consequence this long after the cause has ended. */
const NOTICED_WITHIN_MS = 90 * MINUTE_MS
/** How long an alert waits for the health checks to confirm the outage that would explain it. */
const MAX_SUSPICION_MS = HOUR_MS

/**
 * True if a problem is a consequence of one that a listener hears about, such as a backup that failed while its node was
 * down.
 * @param now ms since 1970
 * @param events the events that the listener receives
 */
export function isExplained(
  {health, ledger}: Omit<CauseView, 'catalog'>,
  problem: Problem,
  now: number,
  events: ReadonlySet<NotificationEvent>,
): boolean {
  const latest = audibleOccurrences(problem).at(-1)
  if (latest?.causes === undefined) return false
  return latest.causes.some((cause) => {
    if (isSameSubject(cause, problem.subject) || ledger.mutedUntil(cause) !== undefined) return false
    // The next health checks will confirm or clear a suspected outage.
    if (health.of(cause)?.state === 'failing') return Math.abs(now - latest.at) < MAX_SUSPICION_MS
    return explanations(ledger.threadOf(cause), latest, now).some(({code}) => events.has(code))
  })
}

/**
 * Returns the occurrences of the problem that explains a consequence, or none. That problem must have been open at about
 * the time of the consequence, and be open still or have ended too recently for the consequence to end too.
 * @param thread the problems of the possible cause, oldest first
 */
function explanations(thread: readonly Problem[], {at, needsNightlyRun}: Occurrence, now: number): Occurrence[] {
  const lateMs = needsNightlyRun ? NOTICED_WITHIN_MS : CATCH_UP_MS
  const cause = thread.find(({closed}) => closed === undefined || (closed.event && closed.at + lateMs > at))
  if (cause === undefined) return []

  const occurrences = audibleOccurrences(cause).filter((occurrence) => !isMereWarning(occurrence))
  const [first] = occurrences
  // An outage is confirmed some minutes after it began. One that began much later explains nothing.
  if (first === undefined || (first.since ?? first.at) > at + CATCH_UP_MS) return []

  const catchUpMs = needsNightlyRun ? NIGHTLY_CATCH_UP_MS : CATCH_UP_MS
  return cause.closed === undefined || Math.abs(now - cause.closed.at) < catchUpMs ? occurrences : []
}

/** A storage that is only almost full stops nothing. If a backup then fails, that is news. */
function isMereWarning({code, severity}: Occurrence): boolean {
  return code === 'disk_space_warning' && severity !== 'critical'
}

/** Returns the open problems that name a subject as their cause. */
export function consequencesOf(subject: Subject, open: readonly Problem[]): Problem[] {
  return open.filter(({causes = []}) => causes.some((cause) => isSameSubject(cause, subject)))
}

/** Follows the causes of a problem through the open ones. Returns the problem itself if none of them explains it. */
export function rootOf(problem: Problem, open: readonly Problem[]): Problem {
  // An outage is always a root, which rules out cycles.
  if (isMonitored(problem.subject)) return problem

  const {causes = [], code, subject} = problem
  const isFailedBackup = ({subject: other}: Problem): boolean =>
    other.kind === 'backup' && other.service === subject.service && other.destination === subject.destination
  const cause =
    open.find((other) => causes.some((suspected) => isSameSubject(suspected, other.subject))) ??
    (code === 'backup_stale' || subject.kind === 'scan' ? open.find(isFailedBackup) : undefined)
  return cause === undefined ? problem : rootOf(cause, open)
}
