import {homelab, prose} from '../../../domain/text/advice.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {Remedies} from '../../core/drivers/destination.js'
import type {StoredFinding, FindingDraft} from '../../core/state/catalog-records.js'
import {hashOf} from './paths.js'
import {quoted} from './wording.js'

/**
 * A backup warning is forgotten once it has not occurred for this long. Until then, repeats of it send no alert.
 */
const QUIET_MS = 28 * DAY_MS
/** Limits the notices about warnings of one service. `autopilot status` shows all warnings of the newest backup. */
const MAX_NOTICES = 5
/** Our own warnings must keep their cause, which may name several folders. */
const MAX_OWN_LENGTH = 800

/** When each kind of warning last occurred, in ms since 1970, by the subject of its notice. */
export type SeenWarnings = Readonly<Record<string, number>>

interface WarningInput {
  readonly service: string
  readonly now: number
  readonly warnings: readonly string[]
  readonly remedies?: Remedies | undefined
  /** The service's findings, including the acknowledged ones. */
  readonly findings: readonly StoredFinding[]
  readonly seen: SeenWarnings
}

/**
 * Returns a notice for each kind of warning in the new backup. An acknowledged notice stays on record until its warning
 * is forgotten.
 */
export function inspectWarnings(input: WarningInput): {findings: FindingDraft[]; seen: SeenWarnings} {
  const {service, now, remedies, warnings} = input
  const present = new Map(warnings.toReversed().map((warning) => [classOf(warning), warning]))
  const lastSeen = (subject: string) => (present.has(subject) ? now : (input.seen[subject] ?? now))
  const isRemembered = (subject: string) => now - lastSeen(subject) <= QUIET_MS
  const recorded = input.findings
    .filter(({code}) => code === 'source-warning')
    .filter(({acknowledgedAt, subject}) =>
      acknowledgedAt === undefined ? present.has(subject) : isRemembered(subject),
    )
  const opened = [...present]
    .filter(([subject]) => !recorded.some((finding) => finding.subject === subject))
    .slice(0, Math.max(0, MAX_NOTICES - recorded.filter(({acknowledgedAt}) => acknowledgedAt === undefined).length))
    .map(([subject, warning]): FindingDraft => ({
      code: 'source-warning',
      subject,
      severity: 'notice',
      message: `The backup finished with a warning: ${remedies?.has(warning) ? quoted(warning, MAX_OWN_LENGTH) : quoted(warning)}`,
      advice: prose`${remedies?.get(warning) ?? 'Fix the cause'}, then run: ${homelab`autopilot backup run ${service}`}`,
      ...(subject in input.seen && {isRepeat: true}),
    }))
  const findings = [...recorded, ...opened]
  const subjects = [...Object.keys(input.seen).filter(isRemembered), ...findings.map(({subject}) => subject)]
  return {findings, seen: Object.fromEntries(subjects.map((subject) => [subject, lastSeen(subject)]))}
}

/**
 * Returns a key that is the same for similar backup warnings. A warning looks like `tar: NAME: reason`, and the key is
 * a hash of the reason.
 */
function classOf(warning: string): string {
  const fields = warning
    .slice(-1000)
    .replaceAll(/"[^"]*"|'[^']*'/g, '')
    .split(': ')
  const reason = fields.findLast((field) => !/^\.?\//.test(field)) ?? ''
  const words = reason.split(/\s+/).filter((word) => !/[\d/]/.test(word))
  return hashOf(words.join(' ').toLowerCase()).toString(16)
}
