import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'
import type {GuestType} from '../guest.js'
import {formatPropertyString} from '../text/property-string.js'
import {decideRetention, KEEP_RULES, keepsAll, parseRetention, type Retention, type RetentionMark} from './retention.js'

/** A backup in a prune preview. */
interface Listed {
  readonly vmid?: number
  readonly type?: GuestType
  /** Seconds since 1970. */
  readonly time: number
  readonly mark: RetentionMark
}

/**
 * The policy in the API options of a job or a storage, or undefined if they have none. Fails with `usage` for an
 * unknown rule.
 */
export function retentionIn(options: Readonly<Record<string, unknown>>): Result<Retention, Failure> | undefined {
  const {maxfiles, 'prune-backups': rules = ''} = options
  // The API returns the policy of a job as an object.
  const text =
    typeof rules === 'object' && rules !== null
      ? formatPropertyString(Object.entries(rules).map(([rule, count]) => [rule, String(count)]))
      : String(rules)
  if (text !== '') return parseRetention(text)
  return maxfiles === undefined ? undefined : parseRetention(`keep-last=${String(maxfiles)}`)
}

/** Changes single rules of a policy. They replace `all`, and 0 removes a rule. Without any rule, all backups are kept. */
export function withRules(policy: Retention, rules: Retention): Retention {
  const merged = {...policy, ...rules}
  const left = KEEP_RULES.filter((rule) => (merged[rule] ?? 0) > 0)
  return left.length === 0 ? {all: true} : Object.fromEntries(left.map((rule) => [rule, merged[rule]]))
}

/** True if any rule of a policy keeps fewer backups than in the other policy. */
export function keepsLess(policy: Retention, other: Retention): boolean {
  if (keepsAll(policy)) return false
  return keepsAll(other) || KEEP_RULES.some((rule) => (policy[rule] ?? 0) < (other[rule] ?? 0))
}

/**
 * The backups that the next run deletes with the new policy, but not with the old one. The run first adds a backup of
 * each guest, which counts towards the rules.
 * @param run its time in seconds since 1970, and the node's time zone
 */
export function lostBackups<T extends Listed>(
  backups: readonly T[],
  before: Retention,
  after: Retention,
  run: {readonly time: number; readonly timeZone: string},
): T[] {
  const existing = backups
    .filter(({mark}) => mark !== 'protected' && mark !== 'renamed')
    .map((backup) => ({backup, time: backup.time, group: `${backup.type}/${backup.vmid}`}))
  const groups = new Set(existing.map(({group}) => group))
  const added = [...groups].map((group) => ({backup: undefined, time: run.time, group}))
  const removedBy = (policy: Retention): T[] =>
    decideRetention([...existing, ...added], policy, run.timeZone).flatMap(({item, mark}) =>
      mark === 'remove' && item.backup !== undefined ? [item.backup] : [],
    )
  const removedAnyway = new Set(removedBy(before))
  return removedBy(after).filter((backup) => !removedAnyway.has(backup))
}
