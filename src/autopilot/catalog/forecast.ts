import {decideRetention, keepsAll, KEEP_RULES, type KeepRule, type Retention} from '../../domain/backup/retention.js'
import {DAY_MS} from '../../domain/time/duration.js'
import type {Receipt} from './records.js'
import type {SurveyedFile} from './source.js'

/**
 * The interval of each retention rule, in days. Used to forecast when the number of backups stops growing: keeping 4
 * weekly backups, for example, takes 4 times 7 days.
 */
const RULE_DAYS: Readonly<Record<KeepRule, number>> = {
  last: 0,
  hourly: 1 / 24,
  daily: 1,
  weekly: 7,
  monthly: 31,
  yearly: 366,
}
/** The period to forecast, in days, if there are no retention rules and all backups are kept. */
const KEPT_DAYS = 365
const MAX_BACKUPS = 5000

/** A backup's time, expressed as the number of schedule intervals since the first backup. */
export type SchedulePosition = number

/**
 * Converts backup times to positions in the schedule. With daily backups, Monday, Tuesday and Friday become 0, 1 and 4.
 * Each backup advances the position by at least 1.
 * @param times in ms since 1970, oldest first
 */
export function schedulePositions(times: readonly number[], intervalMs: number): SchedulePosition[] {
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

/**
 * Predicts which backups the retention policy will keep once their number stops growing. Returns a sequence number for
 * each: with daily backups, 0 is the first backup and 7 is the one a week later.
 */
export function positionsAtFullRetention(
  times: readonly number[],
  {intervalMs, retention, timeZone}: KeepOptions,
): SchedulePosition[] {
  const places = schedulePositions(times, intervalMs)
  const [last = 0, lastPlace = 0] = [times.at(-1), places.at(-1)]
  const kept = (more: number): SchedulePosition[] => {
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
  const most = Math.min(MAX_BACKUPS, Math.max(retention.last ?? 0, Math.ceil((days * DAY_MS) / intervalMs)))
  const full = kept(most).length
  // The number of stored backups grows until the retention policy caps it. Use binary search to find how many more
  // backup runs that takes.
  let [least, enough] = [0, most]
  while (least < enough) {
    const middle = Math.floor((least + enough) / 2)
    if (kept(middle).length >= full) enough = middle
    else least = middle + 1
  }

  return kept(enough)
}

/**
 * The basis for estimating how much data changes between backups: earlier backups, the modification times of files, or
 * a fixed assumption.
 */
export type ChangeBasis = 'assumed' | 'backups' | 'times'

/** The size of a service's backups, and how much their data changes from one backup to the next. */
export interface StorageNeed {
  /** Current size of the service's data. */
  readonly sizeBytes: number
  readonly changes: ChangeBasis
  /**
   * When the size was last measured, in schedule intervals since the first backup. With daily backups, 7 means a week
   * after the first one.
   */
  readonly place: SchedulePosition
  readonly archiveBytes: number
  readonly archiveGrowth: number
  /** Size of one backup when it is stored as deduplicated chunks. */
  readonly chunkBytes: number
  readonly chunkGrowth: number
  /**
   * Returns how many bytes are deleted or overwritten between two backups.
   * @param distance number of schedule intervals between the two backups
   */
  replaced(distance: number): number
}

/** Measurements of a service's current data, used to forecast the size of its backups. */
export interface CurrentData {
  readonly sizeBytes: number
  readonly files?: readonly SurveyedFile[]
  /** Compression ratios: stored size divided by data size. Default: the ratio of the newest archive, or else 1. */
  readonly ratios?: {readonly archive: number; readonly chunks: number}
}

type Recorded = Pick<Receipt, 'addedBytes' | 'sizeBytes' | 'storedBytes' | 'time'>

/**
 * Estimates how much storage the backups of a service need, from the sizes of its earlier backups. Returns undefined if
 * no size is known.
 * @param history the earlier backups, oldest first
 * @param present the current data. By default, it is assumed to be as large as in the newest backup.
 */
export function estimateStorageNeed(
  history: readonly Recorded[],
  present: CurrentData | undefined,
  clock: {readonly intervalMs: number; readonly now: number},
): StorageNeed | undefined {
  const sizeBytes = (present ?? history.at(-1))?.sizeBytes
  if (sizeBytes === undefined) return undefined
  const archive = history.findLast((receipt) => receipt.storedBytes !== undefined && receipt.sizeBytes > 0)
  const compression = (archive?.storedBytes ?? 1) / (archive?.sizeBytes ?? 1)
  const ratios = present?.ratios ?? {archive: compression, chunks: compression}
  const places = schedulePositions(
    history.map(({time}) => time),
    clock.intervalMs,
  )
  const steps = history
    .slice(1)
    .map((receipt, index) => (receipt.sizeBytes - history[index]!.sizeBytes) / (places[index + 1]! - places[index]!))
  const growth = trimmedMean(steps) ?? 0
  const need = {
    sizeBytes,
    place: places.at(-1) ?? 0,
    archiveBytes: sizeBytes * ratios.archive,
    archiveGrowth: growth * ratios.archive,
    chunkBytes: sizeBytes * ratios.chunks,
    chunkGrowth: growth * ratios.chunks,
  }

  // Assume that the difference between two backups grows with the square root of the time between them, because the
  // same data often changes repeatedly.
  const replacing = (bytes: number) => (distance: number) =>
    Math.min(sizeBytes, bytes * Math.sqrt(distance)) * ratios.chunks
  // Leave the oldest backup out of the average. It may be the very first one, in which all data was new.
  const added = trimmedMean(history.slice(1).flatMap(({addedBytes}) => addedBytes ?? []))
  if (added !== undefined)
    return {...need, changes: 'backups', replaced: replacing(Math.max(0, added - Math.max(0, growth)))}
  const byTimes = replacedByTimes(present?.files ?? [], need, clock)
  return byTimes === undefined
    ? {...need, changes: 'assumed', replaced: replacing(sizeBytes * ASSUMED_CHANGE.files)}
    : {...need, changes: 'times', replaced: byTimes}
}

/**
 * Returns the mean without the most extreme value, so that a one-time import or cleanup does not distort the storage
 * forecast.
 */
function trimmedMean(values: readonly number[]): number | undefined {
  const usual = values.toSorted((a, b) => Math.abs(a) - Math.abs(b)).slice(0, -1)
  return usual.length === 0 ? undefined : sum(usual) / usual.length
}

/**
 * For estimating backup sizes without an earlier backup: a modified file below this size counts as fully rewritten, and
 * a larger one as partly rewritten.
 */
const LARGE_BYTES = 8 * 1024 * 1024
const CHANGED_SHARE_OF_LARGE_FILES = 0.1
/**
 * The fraction of data that is assumed to change between two backups if nothing was measured. It is low for file
 * backups, because homelab files are mostly photos and other media, which rarely change.
 */
export const ASSUMED_CHANGE = {guests: 0.02, files: 0.002} as const

/**
 * Estimates how much data changes between backups from the modification times of the files. Returns undefined if more
 * than half of the data is new: those files were probably just copied, so their times are meaningless.
 */
function replacedByTimes(
  files: readonly SurveyedFile[],
  {chunkBytes: stored, chunkGrowth}: Pick<StorageNeed, 'chunkBytes' | 'chunkGrowth'>,
  {intervalMs, now}: {readonly intervalMs: number; readonly now: number},
): StorageNeed['replaced'] | undefined {
  const total = sum(files.map(({sizeBytes}) => sizeBytes))
  const since = (distance: number): readonly SurveyedFile[] =>
    files.filter(({changedAt}) => changedAt > now - distance * intervalMs)
  if (total === 0 || sum(since(1).map(({sizeBytes}) => sizeBytes)) > total / 2) return undefined
  return (distance) => {
    const parts = since(distance).map(({sizeBytes}) =>
      sizeBytes < LARGE_BYTES ? sizeBytes : sizeBytes * CHANGED_SHARE_OF_LARGE_FILES,
    )
    // Estimate the overwritten data as all recently written data minus the growth in total size.
    return Math.max(0, (sum(parts) / total) * stored - Math.max(0, chunkGrowth) * distance)
  }
}

/**
 * Estimates how much data is overwritten between two backups. Assumes that a fixed fraction of the data, chosen at
 * random, changes in each schedule interval.
 */
export function replacedByShare(share: number, storedBytes: number): StorageNeed['replaced'] {
  return (distance) => storedBytes * (1 - (1 - share) ** distance)
}

/** The fraction of its archive that an unchanged VM added to a restic repository again, measured on a real server. */
const REPEATED_ARCHIVE_SHARE = 0.5

export const GUESTS_IN_RESTIC =
  'restic deduplicates guest archives badly: even an unchanged VM uploads about half of its size again with each copy. For offsite copies of guests, prefer a Proxmox Backup Server sync job'

/** Adjusts the estimate of a Proxmox guest for copies of its vzdump archives in restic, unless they were measured. */
export function guestNeedInRestic(need: StorageNeed): StorageNeed {
  if (need.changes === 'backups') return need
  return {...need, replaced: (distance) => Math.max(need.replaced(distance), need.chunkBytes * REPEATED_ARCHIVE_SHARE)}
}

export interface StorageUse {
  /** Bytes needed for the existing backups, or for the first backup if there are none yet. */
  readonly nowBytes: number
  /** Bytes needed once there are as many backups as the retention policy allows. */
  readonly fullBytes: number
}

/**
 * Forecasts the space that a service's backups need, both as separate archives and with deduplication.
 * @param times the times of the existing backups, in ms since 1970, oldest first. If empty, the forecast starts now.
 */
export function storageUse(
  need: StorageNeed,
  times: readonly number[],
  options: KeepOptions & {readonly now: number},
): {
  readonly backups: {readonly now: number; readonly full: number}
  readonly archives: StorageUse
  readonly chunks: StorageUse
} {
  const made = times.length === 0 ? [options.now] : times
  const existing = schedulePositions(made, options.intervalMs)
  const kept = positionsAtFullRetention(made, options)
  const [now, full] = [storageFor(need, existing), storageFor(need, kept)]
  return {
    backups: {now: times.length, full: kept.length},
    archives: {nowBytes: now.archiveBytes, fullBytes: full.archiveBytes},
    chunks: {nowBytes: now.chunkBytes, fullBytes: full.chunkBytes},
  }
}

/**
 * Returns the disk space that a set of backups needs.
 * @param kept the sequence numbers of the backups, oldest first. With daily backups, `[0, 7]` means two backups a week
 * apart.
 */
function storageFor(
  {archiveBytes, archiveGrowth, chunkBytes: stored, chunkGrowth, place, replaced}: StorageNeed,
  kept: readonly SchedulePosition[],
): {readonly archiveBytes: number; readonly chunkBytes: number} {
  const at = (bytes: number, growth: number, when: SchedulePosition): number =>
    Math.max(0, bytes + growth * (when - place))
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
