import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'
import {formatPropertyString} from '../text/property-string.js'
import {clockOf} from '../time/zone.js'
import {
  decideRetention,
  KEEP_RULES,
  keepsAll,
  parseRetention,
  type KeepRule,
  type Retention,
  type RetentionMark,
} from './retention.js'

const DAY_SECONDS = 86_400
const WEEK_DAYS = 7
/** The days between two backups that a retention rule keeps. */
export const RULE_DAYS: Readonly<Record<KeepRule, number>> = {
  last: 0,
  hourly: 1 / 24,
  daily: 1,
  weekly: 7,
  monthly: 31,
  yearly: 366,
}

/** A job or a command that backs up a guest to a storage, and then prunes all backups of the guest there. */
export interface Pruner {
  readonly keep: Retention
  /** Below 1 if it skips days, such as 1/7 for a weekly job. */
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
 * Returns the backups that a policy keeps only until enough new ones have arrived, because they are too old for its
 * rules. For example, `keep-last=7` with nightly runs has no place for a backup of last month. The backups of the last
 * day never count, because replacing them is the purpose of a policy.
 * @param day the current time in seconds since 1970, and the time zone of the policy
 */
export function outlivedBackups<T extends {readonly time: number}>(
  backups: readonly T[],
  {keep, runsPerDay}: Pruner,
  day: {readonly time: number; readonly timeZone: string},
): T[] {
  if (keepsAll(keep)) return []

  const ageOf = ({time}: T): number => (day.time - time) / DAY_SECONDS
  let older = backups.filter((backup) => ageOf(backup) > 1)
  let reachDays = 0
  const outlived: T[] = []
  for (const rule of KEEP_RULES.filter((name) => (keep[name] ?? 0) > 0)) {
    // A rule skips the period in which the one before it ends.
    reachDays += (keep[rule]! + 1) * Math.max(RULE_DAYS[rule], 1 / runsPerDay)
    const covered = older.filter((backup) => ageOf(backup) <= reachDays)
    const items = covered.map((backup) => ({backup, time: backup.time, group: 'all'}))
    const decisions = decideRetention(items, {[rule]: Infinity}, day.timeZone)
    outlived.push(...decisions.filter(({mark}) => mark === 'remove').map(({item}) => item.backup))
    older = older.filter((backup) => ageOf(backup) > reachDays)
  }

  return [...outlived, ...older]
}

/**
 * The backups of one guest on one storage that the new pruners delete earlier than the old ones. Each run adds a backup,
 * which counts towards the rules of all pruners. For a single daily job, only its next run counts, because any policy
 * deletes every backup in the end. Otherwise a week counts, in which frequent runs can crowd out the older backups.
 * Backups that are too old for the new rules count in any case.
 * @param day any time of the first day in seconds since 1970, and the node's time zone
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
  const isCrowded = after.length > 1 || after.some(({runsPerDay}) => runsPerDay > 1)
  const period = {midnight, days: isCrowded ? WEEK_DAYS : 1, timeZone: day.timeZone}

  // What a job deletes depends on what the others have left, and either may run first.
  const orders = [
    {old: daysKept(prunable, before, period), now: daysKept(prunable, after, period)},
    {old: daysKept(prunable, before.toReversed(), period), now: daysKept(prunable, after.toReversed(), period)},
  ]
  const outlivedWith = (pruners: readonly Pruner[]): Set<T> => {
    const total = pruners.reduce((sum, pruner) => sum + (pruner.protected === true ? 0 : pruner.runsPerDay), 0)
    // One pruner may thin out the backups of another to one a day. The simulation covers the case that it does not.
    const runsPerDay = pruners.length > 1 ? Math.min(1, total) : total
    return new Set(pruners.flatMap(({keep}) => outlivedBackups(prunable, {keep, runsPerDay}, day)))
  }

  const outlived = outlivedWith(after).difference(outlivedWith(before))
  const isOutlived = (backup: T): boolean => outlived.has(backup) && orders.some(({old}) => old(backup) > 0)
  return prunable.filter((backup) => isOutlived(backup) || orders.some(({now, old}) => now(backup) < old(backup)))
}

interface Period {
  /** The start, in seconds since 1970. */
  readonly midnight: number
  readonly days: number
  readonly timeZone: string
}

/** Simulates the runs of a period. Returns a function that tells how many of its days a backup outlasts. */
function daysKept<T extends Listed>(
  backups: readonly T[],
  pruners: readonly Pruner[],
  {days, midnight, timeZone}: Period,
): (backup: T) => number {
  const outlasted = new Map<T | undefined, number>()
  let left: {backup?: T; time: number; group: string}[] = backups.map((backup) => ({
    backup,
    time: backup.time,
    group: 'guest',
  }))
  for (let day = 0; day < days; day++) {
    const due = pruners.filter(({runsPerDay}) => runsPerDay >= 1 || day % Math.round(1 / runsPerDay) === 0)
    const runs = runsOf(due, midnight + day * DAY_SECONDS)
    for (const [index, {pruner, time}] of runs.entries()) {
      if (pruner.protected !== true) left.push({time, group: 'guest'})
      // This saves work for a job that runs every few minutes. Its next run deletes the same backups.
      if (runs[index + 1]?.pruner === pruner) continue

      const decisions = decideRetention(left, pruner.keep, timeZone)
      left = decisions.filter(({mark}) => mark !== 'remove').map(({item}) => item)
    }

    for (const {backup} of left) outlasted.set(backup, day + 1)
  }

  return (backup) => outlasted.get(backup) ?? 0
}

/** Spreads the runs of each pruner evenly over a day, and sorts them by time. */
function runsOf(pruners: readonly Pruner[], midnight: number): {pruner: Pruner; time: number}[] {
  const runs = pruners.flatMap((pruner, position) => {
    const count = Math.ceil(pruner.runsPerDay)
    const interval = DAY_SECONDS / count
    // Two backups of the same second would count as one.
    const first = midnight + position
    return Array.from({length: count}, (_, run) => ({pruner, time: Math.floor(first + run * interval)}))
  })
  return runs.toSorted((a, b) => a.time - b.time)
}
