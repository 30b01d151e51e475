import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'
import {formatPropertyString} from '../text/property-string.js'
import {clockOf} from '../time/zone.js'
import {decideRetention, KEEP_RULES, keepsAll, parseRetention, type Retention, type RetentionMark} from './retention.js'

const DAY_SECONDS = 86_400
/** Limits the work for jobs that run every few minutes. */
const MAX_RUNS = 24

/** A job or a command that backs up a guest to a storage, and then prunes all backups of the guest there. */
export interface Pruner {
  readonly keep: Retention
  readonly runsPerDay: number
  /** True if its own backups are protected, and so count towards no rule. */
  readonly protected?: boolean
}

/** A backup in a prune preview. */
interface Listed {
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
 * The backups of one guest on one storage that the new pruners delete within a day of runs, but the old ones do not.
 * Each run adds a backup, which counts towards the rules of all pruners.
 * @param day any time of that day in seconds since 1970, and the node's time zone
 */
export function lostBackups<T extends Listed>(
  backups: readonly T[],
  before: readonly Pruner[],
  after: readonly Pruner[],
  day: {readonly time: number; readonly timeZone: string},
): T[] {
  const {hour, minute, second} = clockOf(day.timeZone)(day.time)
  const midnight = day.time - (hour * 3600 + minute * 60 + second)
  const prunable = backups.filter(({mark}) => mark !== 'protected' && mark !== 'renamed')

  function survivors(pruners: readonly Pruner[]): Set<T | undefined> {
    let left: {backup?: T; time: number; group: string}[] = prunable.map((backup) => ({
      backup,
      time: backup.time,
      group: 'guest',
    }))
    for (const {pruner, time} of runsOf(pruners, midnight)) {
      if (pruner.protected !== true) left.push({time, group: 'guest'})

      const decisions = decideRetention(left, pruner.keep, day.timeZone)
      left = decisions.filter(({mark}) => mark !== 'remove').map(({item}) => item)
    }

    return new Set(left.map(({backup}) => backup))
  }

  // What a job deletes depends on what the others have left, and either may run first.
  const outcomes = [
    {old: survivors(before), now: survivors(after)},
    {old: survivors(before.toReversed()), now: survivors(after.toReversed())},
  ]
  return prunable.filter((backup) => outcomes.some(({now, old}) => old.has(backup) && !now.has(backup)))
}

/** Spreads the runs of each pruner evenly over a day, and sorts them by time. */
function runsOf(pruners: readonly Pruner[], midnight: number): {pruner: Pruner; time: number}[] {
  const runs = pruners.flatMap((pruner, position) => {
    const count = Math.min(pruner.runsPerDay, MAX_RUNS)
    const interval = DAY_SECONDS / count
    // Two backups of the same second would count as one.
    const first = midnight + position
    return Array.from({length: count}, (_, run) => ({pruner, time: Math.floor(first + run * interval)}))
  })
  return runs.toSorted((a, b) => a.time - b.time)
}
