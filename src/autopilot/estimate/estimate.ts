import {decideRetention, keepsAll, KEEP_RULES, type KeepRule, type Retention} from '../../domain/backup/retention.js'
import {DAY_MS} from '../../domain/time/duration.js'
import {chunkBytes, differentBytes, type Chunks} from './chunks.js'

/** Days covered by each backup that a rule keeps. They tell how long it takes until the rule keeps its maximum number of backups. */
const RULE_DAYS: Readonly<Record<KeepRule, number>> = {
  ...{last: 0, hourly: 1 / 24, daily: 1, weekly: 7, monthly: 31, yearly: 366},
}
/** Without retention rules, all backups are kept. The estimate is then made for this number of days. */
const KEPT_DAYS = 365
const MOST_BACKUPS = 5000

/** Position of a backup in time, measured in intervals of the schedule since the first backup. */
export type Place = number

/**
 * Returns the positions of backups. Consecutive backups are at least one interval apart, so an additional backup by hand counts
 * like a scheduled one.
 * @param times in ms since 1970, oldest first
 */
export function placesOf(times: readonly number[], intervalMs: number): Place[] {
  let place = 0
  return times.map((time, index) => {
    const before = times[index - 1]
    if (before !== undefined) place += Math.max(1, Math.round((time - before) / intervalMs))
    return place
  })
}

export interface KeepOptions {
  readonly intervalMs: number
  readonly retention: Retention
  readonly timeZone: string
}

/** Returns the positions of the backups that exist once the retention keeps its maximum number of backups. */
export function keptWhenFull(times: readonly number[], {intervalMs, retention, timeZone}: KeepOptions): Place[] {
  const places = placesOf(times, intervalMs)
  const [last = 0, lastPlace = 0] = [times.at(-1), places.at(-1)]
  const kept = (more: number): Place[] => {
    const coming = Array.from({length: more}, (_, index) => index + 1)
    const all = [
      ...times.map((time, index) => ({time: time / 1000, place: places[index] ?? 0, group: ''})),
      ...coming.map((step) => ({time: (last + step * intervalMs) / 1000, place: lastPlace + step, group: ''})),
    ]
    return decideRetention(all, retention, timeZone).flatMap(({item, mark}) => (mark === 'keep' ? item.place : []))
  }

  const days = keepsAll(retention)
    ? KEPT_DAYS
    : Math.max(...KEEP_RULES.map((rule) => ((retention[rule] ?? 0) + 1) * RULE_DAYS[rule]))
  const most = Math.min(MOST_BACKUPS, Math.max(retention.last ?? 0, Math.ceil((days * DAY_MS) / intervalMs)))
  const full = kept(most).length
  // Searches for the earliest time at which this number of backups is reached.
  let [least, enough] = [0, most]
  while (least < enough) {
    const middle = Math.floor((least + enough) / 2)
    if (kept(middle).length >= full) enough = middle
    else least = middle + 1
  }

  return kept(enough)
}

/** The measured contents of a stored backup, or of one that would be made now. */
export interface Version {
  readonly place: Place
  readonly sizeBytes: number
  readonly archiveBytes: number
  readonly chunks: Chunks
}

/** The storage that a service needs, and how it changes from one backup to the next. */
export interface StorageNeed {
  /** Position of the newest version that was measured. */
  readonly place: Place
  readonly archiveBytes: number
  readonly archiveGrowth: number
  /** Size of the chunks, each of which is stored once. */
  readonly chunkBytes: number
  readonly chunkGrowth: number
  /**
   * Returns the storage for data that exist only in the older one of two backups.
   * @param distance number of intervals between the backups
   */
  replaced(distance: number): number
}

/**
 * Derives the need from measured versions.
 * @param versions oldest first
 */
export function needOf(versions: readonly [Version, ...Version[]]): StorageNeed {
  const [first] = versions
  const last = versions.at(-1) ?? first
  const distance = last.place - first.place
  const trust = trustIn(versions)
  const added = differentBytes(last.chunks, first.chunks, trust) - differentBytes(first.chunks, last.chunks, trust)
  return {
    place: last.place,
    archiveBytes: last.archiveBytes,
    archiveGrowth: distance === 0 ? 0 : (last.archiveBytes - first.archiveBytes) / distance,
    chunkBytes: chunkBytes(last.chunks),
    chunkGrowth: distance === 0 ? 0 : added / distance,
    replaced: replacedBetween(versions),
  }
}

/** Returns the weight of the measured compression. With more versions, a single unusual change matters less. */
function trustIn({length}: readonly Version[]): number {
  return (length - 1) / length
}

/**
 * Estimates how much data is replaced between two backups. If the same data change each time, distant backups differ as little as
 * consecutive ones. If other data change each time, the differences add up. The difference between the first and the last version
 * shows which case applies.
 */
function replacedBetween(versions: readonly Version[]): StorageNeed['replaced'] {
  const trust = trustIn(versions)
  const pairs = versions.slice(1).map((later, index) => {
    const earlier = versions[index] ?? later
    return {distance: later.place - earlier.place, bytes: differentBytes(earlier.chunks, later.chunks, trust)}
  })
  if (pairs.length === 0) return () => 0
  const least = Math.min(...pairs.map(({distance}) => distance))
  const near = {distance: least, bytes: mean(pairs.flatMap(({bytes, distance}) => (distance === least ? bytes : [])))}
  const [first, last] = [versions[0]!, versions.at(-1)!]
  const far = {distance: last.place - first.place, bytes: differentBytes(first.chunks, last.chunks, trust)}
  const slope =
    far.distance === least || near.bytes === 0
      ? 1
      : Math.log(far.bytes / near.bytes) / Math.log(far.distance / near.distance)
  const power = Math.min(1, Math.max(0, slope))
  const most = chunkBytes(last.chunks)
  return (distance) => Math.min(most, near.bytes * (distance / near.distance) ** power)
}

function mean(values: readonly number[]): number {
  return values.reduce((sum, value) => sum + value, 0) / values.length
}

/** Files of this size are assumed to change only in part, as the changed parts are unknown without an earlier backup. */
const LARGE_BYTES = 8 * 1024 * 1024
const CHANGED_PART = 0.1
/** Assumed share of the data that changes from one backup to the next if nothing is known. */
export const ASSUMED_CHANGE = 0.02

export interface ChangedFile {
  readonly sizeBytes: number
  /** ms since 1970 */
  readonly changedAt: number
}

/**
 * Estimates the changes from the modification times of the files, for services without earlier backups. Returns undefined if more
 * than half of the data are new: they were probably copied recently, so their times say nothing.
 */
export function replacedByTimes(
  files: readonly ChangedFile[],
  {chunkBytes: stored, chunkGrowth}: Pick<StorageNeed, 'chunkBytes' | 'chunkGrowth'>,
  {intervalMs, now}: {readonly intervalMs: number; readonly now: number},
): StorageNeed['replaced'] | undefined {
  const total = sum(files.map(({sizeBytes}) => sizeBytes))
  const since = (distance: number): readonly ChangedFile[] =>
    files.filter(({changedAt}) => changedAt > now - distance * intervalMs)
  if (total === 0 || sum(since(1).map(({sizeBytes}) => sizeBytes)) > total / 2) return undefined
  return (distance) => {
    const parts = since(distance).map(({sizeBytes}) => (sizeBytes < LARGE_BYTES ? sizeBytes : sizeBytes * CHANGED_PART))
    // New data increase the total size, but do not replace older data.
    return Math.max(0, (sum(parts) / total) * stored - Math.max(0, chunkGrowth) * distance)
  }
}

/** Assumes that each backup replaces the same share of the data, at random places. */
export function replacedByShare(share: number, storedBytes: number): StorageNeed['replaced'] {
  return (distance) => storedBytes * (1 - (1 - share) ** distance)
}

/**
 * Returns the storage that these backups need together.
 * @param kept positions of the backups, oldest first
 */
export function storageFor(
  {archiveBytes, archiveGrowth, chunkBytes: stored, chunkGrowth, place, replaced}: StorageNeed,
  kept: readonly Place[],
): {readonly archiveBytes: number; readonly chunkBytes: number} {
  const at = (bytes: number, growth: number, when: Place): number => Math.max(0, bytes + growth * (when - place))
  const archives = kept.map((when) => at(archiveBytes, archiveGrowth, when))
  const old = kept.slice(1).map((when, index) => replaced(when - (kept[index] ?? when)))
  return {
    archiveBytes: Math.round(sum(archives)),
    chunkBytes: Math.round(at(stored, chunkGrowth, kept.at(-1) ?? place) + sum(old)),
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
