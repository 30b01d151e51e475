import {createHash} from 'node:crypto'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {Finding, FindingDraft, FindingKind} from '../../core/state/catalog-records.js'

/**
 * How long a backup is protected from deletion after possible data loss was reported with severity `notice`. With
 * severity `problem`, the protection never expires.
 */
const HOLD_MS = 90 * DAY_MS
const REMINDER_MS = 7 * DAY_MS

/** Used in place of a service name when a reported problem affects all services at a backup destination. */
export const ALL_SERVICES = ''

/** The service and destination that a backup check covered. The check may report or resolve problems only for these. */
export interface FindingScope {
  readonly service: string
  readonly destination?: string
  /** The kinds of backup problems that the check is allowed to report or resolve. Default: all kinds. */
  readonly kinds?: readonly FindingKind[]
}

export interface FindingChanges {
  /** The backup problems that still exist, including those that the user has acknowledged. */
  readonly current: readonly Finding[]
  readonly opened: readonly Finding[]
  readonly resolved: readonly Finding[]
}

/**
 * Compares the backup problems that were just detected with those already recorded, so that a lasting problem is
 * reported only once.
 */
export function reconcile(
  recorded: readonly Finding[],
  scope: FindingScope,
  drafts: readonly FindingDraft[],
  now: number,
): FindingChanges {
  const {destination, kinds, service} = scope
  const inScope = recorded.filter(
    (finding) =>
      finding.service === service && finding.destination === destination && (kinds?.includes(finding.kind) ?? true),
  )
  const current = drafts.map((draft): Finding => {
    const known = inScope.find(({kind, subject}) => kind === draft.kind && subject === draft.subject)
    if (known !== undefined) return {...known, ...draft}
    const seed = JSON.stringify([service, destination, draft.kind, draft.subject, now])
    const id = createHash('sha256').update(seed).digest('hex').slice(0, 6)
    return {...draft, id, service, openedAt: now, ...(destination !== undefined && {destination})}
  })
  return {
    current,
    opened: current.filter(({id}) => !inScope.some((finding) => finding.id === id)),
    resolved: inScope.filter(({id}) => !current.some((finding) => finding.id === id)),
  }
}

/**
 * Returns until when old backups are kept because of a data loss warning, in ms since 1970. The user always gets a
 * week's notice. Returns undefined if no backups are kept, or if they are kept indefinitely.
 */
export function holdExpiry({holds = [], openedAt, remindedAt, severity}: Finding, now: number): number | undefined {
  if (severity === 'problem' || holds.length === 0) return undefined
  const start = Math.max(openedAt, ...holds.map(({time}) => time))
  return Math.max(start + HOLD_MS, (remindedAt ?? now) + REMINDER_MS)
}

export function isReminderDue(finding: Finding, now: number): boolean {
  return finding.remindedAt === undefined && (holdExpiry(finding, now) ?? Infinity) <= now + REMINDER_MS
}

/**
 * False for problems that the user cannot dismiss and has to fix: a backup that is too old, a destination that is
 * not immutable, or a finding of the audit, which has `audit.ignore` instead.
 */
export function canAcknowledge({kind}: Pick<Finding, 'kind'>): boolean {
  return kind !== 'backup-too-old' && kind !== 'not-immutable' && kind !== 'audit'
}

/** True if a finding of the audit already says why a service has no recent backup. */
export function explainsAge(findings: readonly Finding[], service: string): boolean {
  return findings.some(({audit}) => audit?.faults.some((fault) => fault.service === service && fault.stopsBackups))
}

/**
 * True if a problem is about lost or corrupted files, or lost database rows. These are urgent even though the backup
 * succeeded.
 */
export function isDataLoss({kind}: Pick<Finding, 'kind'>): boolean {
  return kind === 'files-corrupted' || kind === 'files-lost' || kind === 'rows-lost'
}

/** Returns the lines that tell the user what to do about a reported problem. */
export function adviceFor(finding: Finding): string[] {
  const {audit, holds = [], id, kind, nextStep} = finding
  // Ignoring the audit's code would not help here, because the service would still lack backups.
  if (audit?.job === undefined && audit?.faults.some(({stopsBackups}) => stopsBackups))
    return [nextStep, 'If a guest needs no backups, add it to except in the config file, or set backup: false for it']
  if (audit !== undefined && audit.job === undefined)
    return [nextStep, `If this is intended, add ${audit.code} or ${audit.code}:GUEST to audit.ignore of the context`]
  if (!canAcknowledge(finding)) return [nextStep]
  const held = holds.length === 0 ? '' : 'The last backup before this change is held (kept from deletion). '
  const howToClose =
    kind === 'replica-damaged'
      ? `To close this finding: homelab autopilot ack ${id}`
      : `If this is expected: homelab autopilot ack ${id}`
  return [nextStep, held + howToClose]
}
