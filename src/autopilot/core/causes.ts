/** Decides which findings are only consequences of another one, so that one cause is one finding. */

import type {AuditCode} from '../../domain/audit/codes.js'
import type {StoredFinding, FindingCode} from './state/catalog-records.js'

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
export function damageOf(service: string, open: readonly StoredFinding[]): StoredFinding[] {
  return causesOf({service}, ['damaged'], open)
}

/** Returns the ID of the alert about a guest's stale lock. Other alerts can name it as their `outage`. */
export function lockId(vmid: number): string {
  return `locks ${vmid}: guest-locked`
}

export function isLockId(id: string): boolean {
  return id.endsWith(': guest-locked')
}
