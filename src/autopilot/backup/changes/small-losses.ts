import {DAY_MS} from '../../../domain/time/duration.js'
import type {Hold} from '../../core/state/catalog-records.js'
import {MIN_AGE_MS} from './housekeeping.js'
import {holdOf} from './wording.js'

/** Limits the size of a service's history in the state database. */
const MAX_RECORDS = 1000
const MAX_DEPTH = 20
/** The longest time for which a backup is held without a notice, because it takes space at every destination. */
export const MAX_BASELINE_AGE_MS = 2 * MIN_AGE_MS
/** A slow loss counts as over after this long. It must exceed a week, because a weekly job could be the cause. */
export const MAX_PAUSE_MS = 10 * DAY_MS

/** Files that one directory lost in one backup, and that were too few for a notice. Such losses add up for 30 days. */
export interface SmallLoss {
  readonly directory: string
  readonly count: number
  /** How many of them gave way to a new file with an old modification time, as some ransomware writes it. */
  readonly replaced?: number
  /** The time of the last backup that had the files, in ms since 1970. */
  readonly before: number
  /** The time of the backup that lacked them. */
  readonly at: number
}

/** Keeps the list short, by adding up the losses of each day, and counting those of the deepest directories for their parents. */
export function compacted(losses: readonly SmallLoss[]): readonly SmallLoss[] {
  let records = losses
  for (let depth = MAX_DEPTH; records.length > MAX_RECORDS && depth > 0; depth--) {
    const sums = new Map<string, SmallLoss>()
    for (const loss of records) {
      const directory = loss.directory.split('/', depth + 1).join('/')
      const key = `${Math.floor(loss.at / DAY_MS)} ${directory}`
      const {before = loss.before, count = 0, replaced = 0} = sums.get(key) ?? {}
      sums.set(key, {...loss, directory, before, count: count + loss.count, replaced: replaced + (loss.replaced ?? 0)})
    }

    records = [...sums.values()]
  }

  return records
}

/**
 * Returns the baselines: at most two backups that are held without a notice, so that the first files of a slow loss
 * still exist when the loss has grown enough to be reported.
 * @param candidate the previous backup, if the new one looks like the start of a slow loss
 */
export function nextBaselines(
  baselines: readonly Hold[],
  candidate: Hold | undefined,
  losses: readonly SmallLoss[],
  now: number,
): Hold[] {
  if (!losses.some(({at}) => now - at <= MAX_PAUSE_MS)) return []

  const kept = baselines.filter(({time}) => now - time <= MAX_BASELINE_AGE_MS)
  const isNeeded = candidate !== undefined && kept.every(({time}) => now - time > MIN_AGE_MS)
  return [...kept, ...(isNeeded ? [holdOf(candidate)] : [])].slice(-2)
}
