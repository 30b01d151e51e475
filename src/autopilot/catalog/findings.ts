import {createHash} from 'node:crypto'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Finding, FindingDraft, FindingKind} from './records.js'

/** The hold of a notice expires after this time. The hold of a problem never does. */
const HOLD_MS = 90 * DAY_MS
const REMINDER_MS = 7 * DAY_MS

/** The `service` of a finding that concerns every service at its destination. */
export const ALL_SERVICES = ''

/** The set of findings that one check opens and resolves. */
export interface FindingScope {
  readonly service: string
  readonly destination?: string
  /** The kinds of findings in the scope. Default: all kinds. */
  readonly kinds?: readonly FindingKind[]
}

export interface FindingChanges {
  /** All findings of the scope after the check, including acknowledged ones. */
  readonly current: readonly Finding[]
  readonly opened: readonly Finding[]
  readonly resolved: readonly Finding[]
}

/** Matches the result of a check with the recorded findings, so that a lasting condition remains one finding. */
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
 * Returns when the holds of a finding expire, in ms since 1970; undefined if it has none or they never expire.
 * They last at least a week after the reminder, even if the machine was off or its clock jumped.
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
 * False for findings that only a fix can close: acknowledging cannot make a backup more recent, or a destination
 * immutable.
 */
export function canAcknowledge({kind}: Pick<Finding, 'kind'>): boolean {
  return kind !== 'backup-too-old' && kind !== 'not-immutable'
}

/** Returns the lines that tell the user what to do about a finding. */
export function adviceFor(finding: Finding): string[] {
  const {holds = [], id, kind, nextStep} = finding
  if (!canAcknowledge(finding)) return [nextStep]
  const held = holds.length === 0 ? '' : 'The last backup before this change is held. '
  const when = kind === 'replica-damaged' ? 'To close this finding' : 'If this is expected'
  return [nextStep, `${held}${when}: homelab autopilot ack ${id}`]
}
