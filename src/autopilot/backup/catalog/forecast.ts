import {RULE_DAYS} from '../../../domain/backup/retention-change.js'
import {keepsAll, KEEP_RULES, type Retention} from '../../../domain/backup/retention.js'
import {compact} from '../../../domain/compact.js'
import {DAY_MS} from '../../../domain/time/duration.js'
import type {Receipt} from '../../core/state/catalog-records.js'

/** The period to forecast if there are no retention rules and all backups are kept. */
const YEAR_MS = 365 * DAY_MS

/**
 * The fraction of data that is assumed to change between two backups if nothing was measured. Homelab files are mostly
 * media, which rarely change. A VM with a few new files and rows added a tenth of its archive to restic.
 */
export const ASSUMED_CHANGE = {guests: 0.02, files: 0.002, guestsInRestic: 0.1} as const

/** The size of a service's backups, and how much their data changes from one backup to the next. */
export interface StorageNeed {
  /** Current size of the service's data. */
  readonly sizeBytes: number
  /** Stored size of one full backup. */
  readonly backupBytes: number
  /** Stored size of the data that changes between two backups. */
  readonly changedBytes: number
  /** Whether `changedBytes` is an assumption, or comes from earlier backups. */
  readonly changes: 'assumed' | 'backups'
}

export interface KeepOptions {
  readonly intervalMs: number
  readonly retention: Retention
}

export interface StorageUse {
  /** Bytes needed for the existing backups, or for the first backup if there are none yet. */
  readonly nowBytes: number
  /** Bytes needed once there are as many backups as the retention policy allows. */
  readonly fullBytes: number
}

interface Forecast {
  readonly backups: {readonly now: number; readonly full: number}
  readonly archives: StorageUse
  readonly chunks: StorageUse
}

/**
 * Derives a service's storage need from its earlier backups. Data counts as incompressible until it has an archive.
 * Returns undefined if no size is known.
 * @param history the earlier backups, oldest first
 * @param sizeBytes the current size of the data
 */
export function estimateStorageNeed(
  history: readonly Pick<Receipt, 'addedBytes' | 'sizeBytes' | 'storedBytes'>[],
  sizeBytes = history.at(-1)?.sizeBytes,
): StorageNeed | undefined {
  if (sizeBytes === undefined) return undefined

  const archive = history.findLast((receipt) => receipt.storedBytes !== undefined && receipt.sizeBytes > 0)
  const compression = (archive?.storedBytes ?? 1) / (archive?.sizeBytes ?? 1)
  const backupBytes = sizeBytes * compression
  // Leave out the oldest backup, in which all data may have been new, and the largest addition, which may have been a
  // one-time import.
  const additions = compact(history.slice(1).map(({addedBytes}) => addedBytes))
  const usual = additions.toSorted((a, b) => a - b).slice(0, -1)
  return usual.length === 0
    ? {sizeBytes, backupBytes, changedBytes: backupBytes * ASSUMED_CHANGE.files, changes: 'assumed'}
    : {sizeBytes, backupBytes, changedBytes: (sum(usual) / usual.length) * compression, changes: 'backups'}
}

/** Adjusts the need of a Proxmox guest for copies of its vzdump archives in restic, unless they were measured. */
export function guestNeedInRestic(need: StorageNeed): StorageNeed {
  return need.changes === 'backups' ? need : {...need, changedBytes: need.backupBytes * ASSUMED_CHANGE.guestsInRestic}
}

/**
 * Returns the bytes that differ between two backups that are a number of schedule intervals apart. They grow only with
 * the square root of the time, because the same data often changes repeatedly.
 */
export function changedOver({backupBytes, changedBytes}: StorageNeed, intervals: number): number {
  return Math.min(backupBytes, changedBytes * Math.sqrt(Math.max(1, intervals)))
}

/**
 * Forecasts the space for a service's backups, assuming that its data keeps its size. As archives, each backup needs
 * the full size. As deduplicated chunks, the newest backup does, and each older one adds what has changed.
 * @param existing the number of backups that exist now
 */
export function storageUse(need: StorageNeed, existing: number, {intervalMs, retention}: KeepOptions): Forecast {
  const rules: Retention = keepsAll(retention) ? {last: existing + Math.ceil(YEAR_MS / intervalMs)} : retention
  const chunkBytes = (count: number): number => {
    let bytes = need.backupBytes
    let remaining = count - 1
    for (const rule of KEEP_RULES) {
      const kept = Math.min(remaining, rules[rule] ?? 0)
      bytes += kept * changedOver(need, (RULE_DAYS[rule] * DAY_MS) / intervalMs)
      remaining -= kept
    }

    return Math.round(bytes)
  }

  const now = Math.max(1, existing)
  // As in Proxmox VE, each rule keeps its backups in addition to those of the other rules.
  const full = sum(KEEP_RULES.map((rule) => rules[rule] ?? 0))
  return {
    backups: {now: existing, full},
    archives: {nowBytes: Math.round(now * need.backupBytes), fullBytes: Math.round(full * need.backupBytes)},
    chunks: {nowBytes: chunkBytes(now), fullBytes: chunkBytes(full)},
  }
}

function sum(values: readonly number[]): number {
  return values.reduce((total, value) => total + value, 0)
}
