import {memoize} from '../../../domain/memoize.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import {isWithin} from '../../core/programs/paths.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {type Comparison, hasContents, isGone, isSame, type Loss, ROTATED} from './compare.js'
import {nameOf, parentOf, shortHash, withoutNumbers} from './paths.js'

/**
 * A group of files counts as a cache once its total deletions reach this multiple of its peak file count. Example: 150
 * deletions in a folder that never held more than 100 files.
 */
const ROUTINE_TURNOVER = 1.5
/**
 * Even in a cache folder, an unusually large deletion is not routine. With a factor of 3, a folder that has lost at
 * most 100 files between backups so far may lose up to 300.
 */
const MAX_BURST_FACTOR = 3
const LOSS_HALF_LIFE_MS = 90 * DAY_MS
const PEAK_HALF_LIFE_MS = 365 * DAY_MS
const MAX_GROUPS = 1000

/**
 * Deletion statistics for a group of similar files, used to recognize routine deletions. The counts are gradually
 * reduced, so that old deletions matter less.
 */
export interface Turnover {
  readonly group: string
  readonly lost: number
  /** The largest number of files lost from one backup to the next. */
  readonly burst: number
  /** The highest number of files that this group of similar files has recently contained. */
  readonly peak: number
}

/**
 * A directory for which lost files were reported. The autopilot watches whether new files there keep being deleted too.
 * If so, deletions there are normal, as in a download folder.
 */
export interface ReportedTree {
  readonly path: string
  /**
   * The modification time of the newest file that was left after this directory first lost files, in seconds since
   * 1970. Newer files might be temporary.
   */
  readonly stableUntil: number
}

/**
 * Returns the keys under which a file is counted in deletion statistics. Files with the same directory and extension
 * share a key. Numbers in directory names are ignored.
 */
export type Grouping = (file: FileEntry, isGone: boolean) => string[]

export function grouping(reported: readonly ReportedTree[]): Grouping {
  const seriesOf = memoize(withoutNumbers)
  const hashOf = memoize(shortHash)
  const groupsOfSeries = memoize((series: string) => ({
    gone: shortHash(`gone ${series}`),
    overwritten: shortHash(`overwritten ${series}`),
  }))
  // Cache the lookup for the previous file, because consecutive files usually have the same directory and extension.
  let last: {directory: string; extension: string; groups: ReturnType<typeof groupsOfSeries>} | undefined
  return ({path, modifiedAt = 0}, gone) => {
    const directory = parentOf(path)
    const extension = /\.[^.]{1,8}$/.exec(nameOf(path))?.[0] ?? ''
    if (last?.directory !== directory || last.extension !== extension) {
      const series = `${seriesOf(directory)}/${extension.replaceAll(/\d+/g, '#')}`
      last = {directory, extension, groups: groupsOfSeries(series)}
    }
    const groups = [gone ? last.groups.gone : last.groups.overwritten]
    for (const tree of gone ? reported : []) {
      if (modifiedAt > tree.stableUntil && isWithin(path, tree.path)) groups.push(hashOf(`tree ${tree.path}`))
    }
    return groups
  }
}

/**
 * Returns a predicate that tells whether losing a file is routine, as in a cache or log folder.
 * @param latest the comparison with the previous backup, used to detect an unusually large number of deletions
 */
export function routineTest(
  turnovers: readonly Turnover[],
  groupsOf: Grouping,
  latest: Comparison | undefined,
): (loss: Loss) => boolean {
  const routine = new Set<string>()
  // Files that are deleted very often may belong to a cache. Counting files is slow, so do it only if there are such
  // candidates.
  const candidates = turnovers.filter(({lost, peak}) => lost >= peak * ROUTINE_TURNOVER)
  const counts = countLosses(candidates.length === 0 ? [] : (latest?.losses ?? []), groupsOf)
  const sizes = countFiles(latest, groupsOf, new Set(candidates.map(({group}) => group)))
  for (const {group, lost, burst, peak} of candidates) {
    const isUsual = (counts.get(group) ?? 0) <= Math.ceil(burst) * MAX_BURST_FACTOR
    if (isUsual && lost >= Math.max(peak, sizes.get(group) ?? 0) * ROUTINE_TURNOVER) routine.add(group)
  }
  const rotated = rotatedSeries(latest)
  return (loss) =>
    (loss.kind === 'overwritten' && rotated.size > 0 && rotated.has(loss.file.path.replace(ROTATED, ''))) ||
    (routine.size > 0 && groupsOf(loss.file, isGone(loss)).some((group) => routine.has(group)))
}

/**
 * Returns the logs that were rotated since the previous backup, such as `/var/log/syslog`. A log counts as rotated if,
 * for example, `syslog.2` now has the former contents of `syslog.1`.
 */
function rotatedSeries(latest: Comparison | undefined): Set<string> {
  const rotated = new Set<string>()
  for (const file of latest?.arrivals ?? []) {
    const suffix = ROTATED.exec(file.path)?.[0]
    if (suffix === undefined) continue
    const series = file.path.slice(0, -suffix.length)
    const before = latest?.earlier.files.get(series + suffix.replace(/\d+/, (number) => String(Number(number) - 1)))
    const replaced = latest?.earlier.files.get(file.path)
    // Without checksums, a file that was overwritten in place looks unchanged if it keeps its size and time.
    if (before !== undefined && isSame(before, file) && !(replaced && isSame(replaced, file))) rotated.add(series)
  }
  return rotated
}

/**
 * Adds the latest backup's lost files to the statistics that tell routine deletions from data loss.
 * @param elapsedMs the time since the previous backup
 */
export function recordTurnover(
  turnovers: readonly Turnover[],
  groupsOf: Grouping,
  latest: Comparison,
  elapsedMs: number,
): Turnover[] {
  const known = new Map(turnovers.map((turnover) => [turnover.group, turnover]))
  const counts = countLosses(latest.losses, groupsOf)
  const groups = new Set([...known.keys(), ...counts.keys()])
  const sizes = countFiles(latest, groupsOf, groups)
  const faded = (value: number, halfLifeMs: number) => value * 0.5 ** (Math.max(0, elapsedMs) / halfLifeMs)
  return [...groups]
    .map((group) => {
      const {lost, burst, peak} = known.get(group) ?? {lost: 0, burst: 0, peak: 0}
      const count = counts.get(group) ?? 0
      return {
        group,
        lost: faded(lost, LOSS_HALF_LIFE_MS) + count,
        burst: Math.max(faded(burst, PEAK_HALF_LIFE_MS), count),
        peak: Math.max(faded(peak, PEAK_HALF_LIFE_MS), sizes.get(group) ?? 0),
      }
    })
    .filter(({lost}) => lost >= 0.5)
    .sort((a, b) => b.lost - a.lost)
    .slice(0, MAX_GROUPS)
}

/**
 * The autopilot learns in which folders deletions are routine, and does not alert about them. This function resets that
 * for folders in which the user has restored files, because those files evidently matter.
 */
export function forgetTurnover(
  turnovers: readonly Turnover[],
  groupsOf: Grouping,
  restored: readonly Iterable<FileEntry>[],
): Turnover[] {
  const groups = new Set<string>()
  for (const files of restored) {
    for (const file of files) for (const group of [...groupsOf(file, true), ...groupsOf(file, false)]) groups.add(group)
  }
  return turnovers.filter(({group}) => !groups.has(group))
}

function countLosses(losses: Iterable<Loss>, groupsOf: Grouping): Map<string, number> {
  const counts = new Map<string, number>()
  for (const loss of losses) {
    for (const group of groupsOf(loss.file, isGone(loss))) counts.set(group, (counts.get(group) ?? 0) + 1)
  }
  return counts
}

function countFiles(latest: Comparison | undefined, groupsOf: Grouping, wanted: Set<string>): Map<string, number> {
  const counts = new Map<string, number>()
  if (latest === undefined || wanted.size === 0) return counts
  for (const file of latest.earlier.files.values()) {
    if (!hasContents(file)) continue
    for (const group of [...groupsOf(file, true), ...groupsOf(file, false)]) {
      if (wanted.has(group)) counts.set(group, (counts.get(group) ?? 0) + 1)
    }
  }
  return counts
}
