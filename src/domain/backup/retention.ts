import {err, ok, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../failure.js'
import {formatPropertyString, isFalseWord, isTrueWord, splitPropertyString} from '../text/property-string.js'
import {clockOf, isoWeekOf, type ZonedTime} from '../time/zone.js'

/** The rules in the order in which Proxmox VE evaluates them. */
export const KEEP_RULES = ['last', 'hourly', 'daily', 'weekly', 'monthly', 'yearly'] as const
export type KeepRule = (typeof KEEP_RULES)[number]

/** The number of backups to keep by each rule. `all`, or no rule above 0, keeps all. */
export type Retention = {readonly [rule in KeepRule]?: number} & {readonly all?: boolean}

export interface Retained {
  /** Seconds since 1970. */
  readonly time: number
  /**
   * The guest (`qemu/100`). Retention rules apply to each guest separately. Absent for a renamed backup, which is
   * always kept.
   */
  readonly group?: string
  readonly protected?: boolean
}

/** What happens to a backup, in the terms of `GET …/prunebackups`. */
export type RetentionMark = 'keep' | 'protected' | 'remove' | 'renamed'

interface RetentionDecision<T> {
  readonly item: T
  readonly mark: RetentionMark
  /** The retention rule that keeps the backup. */
  readonly rule?: KeepRule
}

/**
 * Decides which backups to keep for each guest, as Proxmox VE does (docs/proxmox/backups.md, "Pruning").
 * @param timeZone the node's time zone. The hour that repeats when clocks are set back counts as one period
 */
export function decideRetention<T extends Retained>(
  items: readonly T[],
  keep: Retention,
  timeZone: string,
): RetentionDecision<T>[] {
  const decided = new Map<T, Omit<RetentionDecision<T>, 'item'>>()
  const groups = new Map<string, T[]>()
  for (const item of items) {
    if (item.protected === true) decided.set(item, {mark: 'protected'})
    else if (item.group === undefined) decided.set(item, {mark: 'renamed'})
    else groups.set(item.group, [...(groups.get(item.group) ?? []), item])
  }

  const clock = clockOf(timeZone)
  for (const group of groups.values()) {
    for (const [item, decision] of decideGroup(group, keep, clock)) decided.set(item, decision)
  }

  return items.map((item) => ({item, ...(decided.get(item) ?? {mark: 'keep'})}))
}

export function keepsAll(keep: Retention): boolean {
  return keep.all === true || KEEP_RULES.every((rule) => (keep[rule] ?? 0) === 0)
}

function decideGroup<T extends Retained>(
  group: readonly T[],
  keep: Retention,
  clock: (epochSeconds: number) => ZonedTime,
): Map<T, Omit<RetentionDecision<T>, 'item'>> {
  if (keepsAll(keep)) return new Map(group.map((item) => [item, {mark: 'keep'}]))

  const newestFirst = [...group]
    .sort((a, b) => b.time - a.time)
    .map((item) => ({item, time: item.time, shown: clock(item.time)}))
  const decided = new Map<T, Omit<RetentionDecision<T>, 'item'>>()
  for (const rule of KEEP_RULES) {
    const desired = keep[rule] ?? 0
    if (desired === 0) continue

    const covered = new Set(
      newestFirst.flatMap((backup) => (decided.get(backup.item)?.mark === 'keep' ? [periodOf(rule, backup)] : [])),
    )
    const chosen = new Set<string>()
    for (const backup of newestFirst) {
      const period = periodOf(rule, backup)
      if (decided.has(backup.item) || covered.has(period)) continue
      if (chosen.has(period)) {
        decided.set(backup.item, {mark: 'remove'})
      } else if (chosen.size >= desired) {
        break
      } else {
        chosen.add(period)
        decided.set(backup.item, {mark: 'keep', rule})
      }
    }
  }

  return new Map(newestFirst.map(({item}) => [item, decided.get(item) ?? {mark: 'remove'}]))
}

function periodOf(rule: KeepRule, {shown, time}: {readonly shown: ZonedTime; readonly time: number}): string {
  const {year, month, day, hour} = shown
  switch (rule) {
    case 'last':
      return String(time)
    case 'hourly':
      return [year, month, day, hour].join('/')
    case 'daily':
      return [year, month, day].join('/')

    case 'weekly': {
      const week = isoWeekOf(shown)
      return [week.year, week.week].join('/')
    }

    case 'monthly':
      return [year, month].join('/')
    case 'yearly':
      return String(year)
  }
}

/**
 * Parses `keep-last=3,keep-daily=7`, the format of `prune-backups`. Fails with `usage` for an invalid rule, or for
 * `keep-all` combined with other rules.
 */
export function parseRetention(text: string): Result<Retention, Failure> {
  const keep: {-readonly [K in keyof Retention]: Retention[K]} = {}
  for (const {key, value} of splitPropertyString(text)) {
    const name = key?.trim() ?? ''
    const rule = KEEP_RULES.find((known) => name === `keep-${known}`)
    if (name === 'keep-all' && (isTrueWord(value.trim()) || isFalseWord(value.trim()))) {
      keep.all = isTrueWord(value.trim())
    } else if (rule !== undefined && /^\d{1,9}$/.test(value.trim())) {
      keep[rule] = Number(value)
    } else {
      return err(noRule(key === undefined ? value : `${name}=${value}`, text))
    }
  }

  return checkRetention(keep, text)
}

/** Fails with `usage` if `keep-all` is combined with other rules. */
export function checkRetention(keep: Retention, text = formatRetention(keep)): Result<Retention, Failure> {
  return keep.all === true && !keepsAll({...keep, all: false})
    ? fail('usage', `keep-all cannot be combined with other rules`, {
        hint: 'Leave out keep-all, or the other rules',
        details: {field: 'keep-all', value: text},
      })
    : ok(keep)
}

export function formatRetention(keep: Retention): string {
  return formatPropertyString([
    ['keep-all', keep.all === true ? true : undefined],
    ...KEEP_RULES.map((rule) => [`keep-${rule}`, keep[rule]] as const),
  ])
}

function noRule(part: string, text: string): Failure {
  return failure('usage', `invalid retention rule "${part.trim()}"`, {
    hint: `Use e.g. keep-last=3,keep-daily=7. Rules: ${['all', ...KEEP_RULES].map((rule) => `keep-${rule}`).join(', ')}`,
    details: {field: 'keep', value: text},
  })
}
