import {createHash} from 'node:crypto'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {StoredFinding, FindingDraft, FindingCode} from '../../core/state/catalog-records.js'

/** How long a notice stays open, and holds its backups, if nobody acknowledges it. */
const NOTICE_MS = 90 * DAY_MS

/** Used in place of a service name when a reported problem affects all services at a backup destination. */
export const ALL_SERVICES = ''

export const LEAVE_OUT_GUEST =
  'If a guest needs no backups, add it to except in the config file, or set backup: false for it'

/** The service and destination that a backup check covered. The check may report or resolve problems only for these. */
export interface FindingScope {
  readonly service: string
  readonly destination?: string
  /** The codes of the findings that the check is allowed to report or resolve. Default: all codes. */
  readonly codes?: readonly FindingCode[]
}

export interface FindingChanges {
  /** The backup problems that still exist, including those that the user has acknowledged. */
  readonly current: readonly StoredFinding[]
  readonly opened: readonly StoredFinding[]
  readonly resolved: readonly StoredFinding[]
}

/**
 * Compares the backup problems that were just detected with those already recorded, so that a lasting problem is
 * reported only once.
 */
export function reconcile(
  recorded: readonly StoredFinding[],
  scope: FindingScope,
  drafts: readonly FindingDraft[],
  now: number,
): FindingChanges {
  const {destination, codes, service} = scope
  const inScope = recorded.filter(
    (finding) =>
      finding.service === service && finding.destination === destination && (codes?.includes(finding.code) ?? true),
  )
  const current = drafts.map((draft): StoredFinding => {
    const known = inScope.find((finding) => isSameFinding(finding, draft) && !hasGrown(draft, finding))
    if (known !== undefined) return {...known, ...draft}

    const seed = JSON.stringify([service, destination, draft.code, draft.subject, canAcknowledge(draft), now])
    const id = createHash('sha256').update(seed).digest('hex').slice(0, 6)
    return {...draft, id, service, openedAt: now, ...(destination !== undefined && {destination})}
  })
  return {
    current,
    opened: current.filter(({id}) => !inScope.some((finding) => finding.id === id)),
    resolved: inScope.filter(({id}) => !current.some((finding) => finding.id === id)),
  }
}

/** A notice never turns into a problem, so that its acknowledgement cannot hide the problem. */
function isSameFinding(a: FindingDraft, b: FindingDraft): boolean {
  return a.code === b.code && a.subject === b.subject && canAcknowledge(a) === canAcknowledge(b)
}

/**
 * A loss keeps its subject while it is compared with the same backup. It is news again if it has become critical, or
 * exceeds what was acknowledged.
 */
function hasGrown(draft: FindingDraft, {acknowledgedAt, isCritical, loss}: StoredFinding): boolean {
  if (draft.isCritical && !isCritical) return true
  return acknowledgedAt !== undefined && loss !== undefined && (draft.loss?.files ?? 0) > loss.files
}

/** Returns when a notice ends by itself, in ms since 1970. Undefined for a finding that never expires. */
export function noticeExpiry({code, holds = [], openedAt, severity}: StoredFinding): number | undefined {
  if (code === 'backup-bypassed') return undefined
  return severity === 'notice' ? Math.max(openedAt, ...holds.map(({time}) => time)) + NOTICE_MS : undefined
}

/** True if an open finding makes the state of its service `problem`: it is a problem, or a critical notice. */
export function countsAsProblem({isCritical, severity}: Pick<StoredFinding, 'isCritical' | 'severity'>): boolean {
  return severity === 'problem' || isCritical === true
}

/** True for a problem that only says that a part is in no backup. The backups of the other parts are as good as ever. */
export function isOmission({audit, code}: Pick<FindingDraft, 'audit' | 'code'>): boolean {
  return code === 'part-unsaved' || audit?.faults.some((fault) => fault.isOmission) === true
}

/** Returns the labels to show beside the state of a service, such as `2 warnings`. */
export function findingCounts(findings: readonly Pick<StoredFinding, 'severity'>[] = []): string[] {
  const counts: string[] = []
  for (const severity of ['warning', 'notice']) {
    const count = findings.filter((finding) => finding.severity === severity).length
    if (count > 0) counts.push(counted(count, severity))
  }

  return counts
}

/** Only a notice can be acknowledged. A problem or a warning is a condition, which lasts until its cause is gone. */
export function canAcknowledge({severity}: Pick<StoredFinding, 'severity'>): boolean {
  return severity === 'notice'
}

/** True if a notice is about lost or corrupted files, or lost database rows. */
export function isDataLoss({kind}: {readonly kind: FindingCode}): boolean {
  return kind === 'files-corrupted' || kind === 'files-lost' || kind === 'rows-lost'
}

/** True if a data loss is known to consist of deleted files only. Putting back missing files repairs no other loss. */
export function isDeletion(loss: StoredFinding['loss']): boolean {
  return loss?.how === 'lost'
}

/** True if `audit.ignore` can end a finding. A failing job, or a service without backups, cannot be intended. */
export function isIgnorableAudit({audit, guestDisk}: StoredFinding): boolean {
  if (guestDisk !== undefined) return true
  return audit !== undefined && audit.job === undefined && !audit.faults.some(({stopsBackups}) => stopsBackups)
}

/** True if `autopilot ignore` can declare a finding intended. */
export function canIgnore(finding: StoredFinding): boolean {
  return finding.ignore !== undefined || isIgnorableAudit(finding)
}

/** Returns the lines that tell the user what to do about a reported problem. */
export function adviceFor(finding: StoredFinding): Prose[] {
  const {audit, holds = [], id, ignore, code, advice} = finding
  // Ignoring the audit's code would not help here, because the service would still lack backups.
  if (audit?.job === undefined && audit?.faults.some(({stopsBackups}) => stopsBackups)) return [advice, LEAVE_OUT_GUEST]
  if (isIgnorableAudit(finding)) return [advice, prose`If this is intended: ${homelab`autopilot ignore ${id}`}`]
  // Going back was expected, so the usual words would invite the user to release the only copy of the newer data.
  if (code === 'backup-bypassed') {
    const release = prose`Once you have the newer data, or do not need it: ${homelab`autopilot ack ${id}`}`
    return [advice, 'That backup is held (kept from deletion)', release]
  }

  const held = holds.length === 0 ? [] : ['The last backup before this change is held (kept from deletion)']
  const purpose = code === 'replica-damaged' ? 'To close this finding' : 'If this is expected'
  const ack = canAcknowledge(finding) ? [prose`${purpose}: ${homelab`autopilot ack ${id}`}`] : []
  const when = canAcknowledge(finding) ? 'If it happens regularly' : 'If this is intended'
  const ignoring = ignore === undefined ? [] : [prose`${when}: ${homelab`autopilot ignore ${id}`}`]
  return [advice, ...held, ...ack, ...ignoring]
}

/** True if the messages of such findings already start with their guests. */
export function namesGuests(code: FindingCode): boolean {
  return code === 'audit' || code === 'guest-disk-full'
}
