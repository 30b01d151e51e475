import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import {firstLineOf} from '../../domain/text/lines.js'
import {
  kindOfEvent,
  type GoodNewsEvent,
  type NextStep,
  type ProblemEvent,
  type Severity,
} from '../core/settings/notification.js'
import {isMonitored, type Subject} from './subject.js'

/** What a source says about a subject. */
interface Description {
  /** The kind of problem, which is also the event of its alert. */
  readonly code: ProblemEvent
  /** Default: the severity of the event. */
  readonly severity?: Severity
  /** The part of the alert's title after the subject's name. Default: the title of the event. */
  readonly title?: string
  /** What is wrong. Alerts add the time and the next step. */
  readonly text: Prose
  /** Tells failures with one code apart, so that each gets an alert. See `reasonOf`. Without it, the code decides. */
  readonly reason?: string
  readonly nextStep: NextStep
  /** When the problem first appeared, in ms since 1970. Set only if some time passed before it was confirmed. */
  readonly since?: number
  /** A consequence, such as missed backups. The all-clear repeats it. */
  readonly impact?: string
  /** Set if a run noticed an outage: the kind of run, and the names of the steps that it missed. */
  readonly missed?: {readonly kind: string; readonly steps: readonly string[]}
  /** The subjects whose problems would explain this one. They need not have one yet. */
  readonly causes?: readonly Subject[]
  /** True if the problem outlasts its cause until the next scheduled backup or test. */
  readonly needsNightlyRun?: boolean
  /** True if a login portal answers a health check in place of the application. */
  readonly isRedirect?: boolean
  /** True if the subject works at the moment, but keeps failing or crashing. */
  readonly isUnstable?: boolean
}

/** A problem as its source reports it to the ledger. */
export interface Report extends Description {
  readonly subject: Subject
  /** True if something has happened again, such as a failed run. Otherwise a report only confirms an open problem. */
  readonly isNew?: boolean
  /** True if outputs show the problem, but this report is no reason for an alert. */
  readonly isSilent?: boolean
}

/** A report that was news, and so may lead to an alert. */
export interface Occurrence extends Description, Pick<Report, 'isSilent'> {
  /** In ms since 1970. It rises within a thread, even if the clock stands still. */
  readonly at: number
}

/** Why a problem is over. */
export interface Ending {
  readonly text: Prose
  /** The event of the all-clear. Absent if there is none, for example because the cause was only declared intended. */
  readonly event?: GoodNewsEvent
}

export interface Closing extends Ending {
  /** In ms since 1970. */
  readonly at: number
  readonly wasMuted?: boolean
}

/** One entry of the ledger. Its own description is that of the latest report. */
export interface Problem extends Description {
  readonly id: number
  /**
   * Shared by the problems of a subject that follow each other, so that alerts can tell a repeated outage. A problem
   * that ends without an all-clear is the last of its thread.
   */
  readonly thread: string
  readonly subject: Subject
  /** In ms since 1970. */
  readonly openedAt: number
  /** Oldest first, and never empty. */
  readonly occurrences: readonly Occurrence[]
  readonly closed?: Closing
}

export function severityOf({code, severity}: Pick<Description, 'code' | 'severity'>): Severity {
  return severity ?? kindOfEvent(code).severity
}

/** Returns what stays the same when a failure repeats: its kind and reason, and how its program or request has ended. */
export function reasonOf({details = {}, kind}: Pick<Failure, 'details' | 'kind'>): string {
  return compact([kind, details.reason, details.program, details.exitCode, details.status]).join(' ')
}

export function titleOf({code, title}: Pick<Description, 'code' | 'title'>): string {
  return title ?? kindOfEvent(code).title
}

/** Returns a problem as one line, such as `node pve2: pve2 is offline`. */
export function problemLine({subject, text}: Problem): string {
  // The name of what `homelab doctor` found says it all.
  return subject.examined === undefined ? `${subject.name}: ${firstLineOf(String(text))}` : subject.name
}

/** Returns the occurrences that alerts are sent about. */
export function audibleOccurrences({occurrences}: Problem): Occurrence[] {
  return occurrences.filter(({isSilent}) => isSilent !== true)
}

/** Returns when a problem last changed, in ms since 1970. */
export function changedAt({closed, occurrences, openedAt}: Problem): number {
  return closed?.at ?? occurrences.at(-1)?.at ?? openedAt
}

/**
 * True if something that is monitored does not work, or may not. Low space, an expiring certificate and a login portal
 * can last for weeks while everything works, so they are only warnings.
 */
export function isOutage(problem: Problem): boolean {
  if (!isMonitored(problem.subject) || problem.subject.kind === 'heartbeat' || problem.isUnstable) return false
  return severityOf(problem) === 'critical' || (problem.code === 'check_failed' && problem.isRedirect !== true)
}
