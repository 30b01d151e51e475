import {compact} from '../compact.js'
import {defined} from '../defined.js'
import type {Finding, Severity} from '../finding.js'
import {guestArgumentFor, guestNameOrId, type Guest} from '../guest.js'
import {homelab, inSequence, type Advice, type Prose} from '../text/advice.js'
import {shortList} from '../text/lines.js'
import {AUDIT_CODES, UNKNOWN_CODES, type AuditCode} from './codes.js'
import {sharedReason} from './shared-reason.js'

const MAX_NAMES = 4

/** Returns the command that fixes a fault for these guests. */
export type Fix = (guests: readonly string[]) => Advice

/** The result of one rule for one guest or job. Faults with the same code, severity, reason and fix have one cause. */
export interface Fault {
  readonly code: AuditCode
  readonly severity: Severity
  /** Does not name the guest. */
  readonly reason: string
  /** Replaces `reason` in the comparison of causes, if the reason quotes text that differs between guests. */
  readonly cause?: string
  /** The paths that the reason is about. A finding lists those of all its faults. */
  readonly paths?: readonly string[]
  /** The volume ID, if the fault concerns one backup. The same reason for a later backup is another event. */
  readonly volume?: string
  readonly advice?: Prose | undefined
  readonly fix?: Fix | undefined
  /** A second command, which runs if `fix` succeeds. */
  readonly followUp?: Fix | undefined
  readonly guest?: Guest
  /** Set for `no-job` during the guest's first day. */
  readonly isNew?: true
  /** Set for a part that backups leave out. That casts no doubt on the backups of the other parts. */
  readonly isOmission?: true
  /** The ID of the job, if the fault is that its runs fail or do not happen. */
  readonly job?: string
}

/** One cause, with all the guests that it affects. */
export interface AuditFinding extends Finding<AuditCode> {
  readonly vmids: readonly number[]
  /** The message without the names of the guests. */
  readonly reason: string
}

type Remedy = Pick<Fault, 'advice' | 'fix' | 'followUp' | 'paths' | 'volume'>

export function problem(code: AuditCode, reason: string, remedy: Remedy = {}): Fault {
  return {code, severity: 'problem', reason, ...remedy}
}

export function warning(code: AuditCode, reason: string, remedy: Remedy = {}): Fault {
  return {code, severity: 'warning', reason, ...remedy}
}

export function backUpNow(storage: string): Fix {
  return (guests) => homelab`proxmox backup run ${guests} --storage ${storage}`
}

/**
 * Merges the faults of each cause into one finding, and sorts the findings, worst first.
 * @param all all guests of the cluster, to tell whether a name is unique
 */
export function findingsOf(faults: readonly Fault[], all: readonly Guest[]): AuditFinding[] {
  const causes = Map.groupBy(faults, ({cause, code, fix, reason, severity}) =>
    JSON.stringify([code, severity, cause ?? reason, fix?.([])]),
  )
  const findings = [...causes.values()].map((group): AuditFinding => {
    const {advice, code, fix, followUp, severity} = group[0]!
    const reason = sharedReason(group)
    const guests = [...new Set(compact(group.map(({guest}) => guest)))]
    const names = guests.map((guest) => guestArgumentFor(guest, all))
    const command = fix?.(names)
    return defined({
      code,
      severity,
      subject: guests.map((guest) => guestArgumentFor(guest, all)).join(', '),
      vmids: guests.map(({vmid}) => vmid),
      message: guests.length === 0 ? reason : `${namesOf(guests)}: ${reason}`,
      reason,
      advice,
      fix: command && followUp ? inSequence(command, followUp(names)) : command,
    })
  })
  return findings.sort((a, b) => rankOf(a) - rankOf(b) || AUDIT_CODES.indexOf(a.code) - AUDIT_CODES.indexOf(b.code))
}

function rankOf({code, severity}: AuditFinding): number {
  if (severity === 'problem') return 0
  return UNKNOWN_CODES.has(code) ? 1 : 2
}

function namesOf(guests: readonly Guest[]): string {
  const names = guests.map((guest) => guestNameOrId(guest))
  return names.length <= MAX_NAMES + 1 ? names.join(', ') : shortList(names, MAX_NAMES)
}
