import {DAY_MS} from '../../../domain/time/duration.js'
import type {Finding, FindingDraft} from '../../core/state/catalog-records.js'
import {shortHash} from './paths.js'
import {quoted, unchangedDraft} from './wording.js'

/**
 * A backup warning is forgotten once it has not occurred for this long. Until then, repeats of it are not reported
 * again.
 */
const QUIET_MS = 28 * DAY_MS
const MAX_CLASSES = 50
/**
 * Maximum number of open alerts about backup warnings per service. Further warnings are merged into the newest alert,
 * so that the user does not get a new one every night.
 */
const MAX_FINDINGS = 5

export interface SeenWarning {
  /** Hash of the warning's text with paths and numbers removed, so that similar warnings get the same hash. */
  readonly class: string
  /** Identifies the problem report (`Finding`) that told the user about this warning. */
  readonly subject: string
  readonly seenAt: number
}

interface WarningInput {
  readonly service: string
  readonly now: number
  readonly warnings: readonly string[]
  readonly findings: readonly Finding[]
  /** The warnings of earlier backups. Undefined after the state database was lost. */
  readonly seen: readonly SeenWarning[] | undefined
}

/**
 * Reports a backup's new warnings to the user in a single notice. An earlier notice stays open as long as its warnings
 * still occur.
 */
export function inspectWarnings(input: WarningInput): {findings: FindingDraft[]; seen: SeenWarning[]} {
  const {service, now, warnings} = input
  const recorded = input.findings.filter(({kind}) => kind === 'source-warning')
  const known = input.seen ?? recorded.map(({subject}) => ({class: subject, subject, seenAt: now}))
  const present = new Map(warnings.map((warning) => [classOf(warning), warning]))
  const seen = known
    .map((entry) => (present.has(entry.class) ? {...entry, seenAt: now} : entry))
    .filter(({seenAt}) => now - seenAt <= QUIET_MS)
  const findings = recorded
    .filter(({subject}) => seen.some((entry) => entry.subject === subject))
    .map((finding) => unchangedDraft(finding))

  const isReported = (key: string) =>
    seen.some((entry) => entry.class === key && findings.some(({subject}) => subject === entry.subject))
  const fresh = [...present].filter(([key]) => !isReported(key)).slice(0, MAX_CLASSES)
  const [first] = fresh
  if (first === undefined) return {findings, seen}
  if (findings.length < MAX_FINDINGS) {
    const more = warnings.length > 1 ? ` (and ${warnings.length - 1} more)` : ''
    findings.push({
      kind: 'source-warning',
      subject: first[0],
      severity: 'notice',
      message: `The backup finished with a warning: ${quoted(first[1])}${more}`,
      nextStep: `Fix the cause, then run: homelab autopilot backup run ${service}`,
    })
  }
  const subject = findings.at(-1)?.subject ?? first[0]
  const added = fresh.map(([key]) => ({class: key, subject, seenAt: now}))
  const others = seen.filter((entry) => !added.some((other) => other.class === entry.class))
  return {findings, seen: [...others, ...added].slice(-MAX_CLASSES)}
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
  return shortHash(words.join(' ').toLowerCase())
}
