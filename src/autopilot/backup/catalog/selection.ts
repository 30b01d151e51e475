import {defined} from '../../../domain/defined.js'
import {isInFuture} from '../../../domain/time/clock.js'
import type {Listed} from '../../core/drivers/destination.js'
import type {Hold, Replica, Backup} from '../../core/state/catalog-records.js'
import {assess} from './verdict.js'

export const UNSIGNED = 'is not signed by this machine, so it may have been modified'
const AWAITS_SERVER = {state: 'unverified', reason: 'the backup server has not verified it yet'} as const

export interface BackupChoice {
  /** The ID of the backup to choose, complete or shortened. Default: the newest usable backup. */
  readonly id?: string
  /** The run that `id` stands for, if that is known without its replica. */
  readonly run?: string | undefined
  /** Considers only backups up to this time, in ms since 1970. */
  readonly before?: number
  /** True if `id` may name a snapshot that the owner made with restic itself. */
  readonly withExternal?: boolean
}

/** Returns the ID as users see it. An ID that is a SHA-256 is cut to eight characters, as restic and Git do. */
export function shortBackupId(id: string): string {
  return /^[\da-f]{64}$/.test(id) ? id.slice(0, 8) : id
}

/** True if the user has typed this ID, complete or shortened. */
export function matchesId(id: string, typed: string): boolean {
  return id === typed || shortBackupId(id) === typed
}

/**
 * Converts a catalog record to a `Backup` for display. Returns undefined if the backup is gone from its destination.
 */
export function recordedBackup(service: string, replica: Replica): Backup | undefined {
  const {condition, isUncertain, reason} = assess(replica)
  if (condition === 'missing') return undefined

  const backup = {...replica.receipt, service, state: condition, ...defined({reason, mayBeIntact: isUncertain})}
  return condition === 'ok' && replica.serverVerification === 'pending' ? {...backup, ...AWAITS_SERVER} : backup
}

/**
 * Builds a `Backup` for a backup that was found at a destination, but belongs to another machine, config file or guest.
 * The state database has no record of such backups.
 * @param from undefined for a guest's own backup on a storage that is no destination
 */
export function foreignBackup(service: string, listed: Listed, from: string | undefined): Backup {
  const {damage, isAuthentic, origin, receipt, serverVerification} = listed
  const backup = {...receipt, service, ...defined({from}), ...(!isAuthentic && {isUnauthenticated: true as const})}
  if (damage !== undefined) {
    return {...backup, state: 'damaged', reason: damage.message, ...(damage.isUncertain && {mayBeIntact: true})}
  }

  if (isAuthentic) return serverVerification === 'pending' ? {...backup, ...AWAITS_SERVER} : {...backup, state: 'ok'}
  if (origin !== undefined) return {...backup, state: 'unverified', reason: 'it may belong to another guest'}
  return {...backup, state: 'unverified', reason: `it ${UNSIGNED}`, isUnsigned: true}
}

/**
 * Selects the backup to restore: the one with the requested ID, or else the newest. Unsigned or damaged backups are a
 * last resort. If several destinations have the backup, the closest is used.
 * @param backups ordered by destination, closest first
 */
export function selectBackup(backups: readonly Backup[], choice: BackupChoice, now: number): Backup | undefined {
  const {before = Infinity, id, run} = choice
  if (id !== undefined) return selectById(backups, id, run)

  // The real age of a backup with a date in the future is unknown.
  const rank = (backup: Backup): number => 2 * distrustRank(backup) + Number(isInFuture(backup.time, now))
  let best: Backup | undefined
  for (const backup of backups) {
    if (backup.time > before || distrustRank(backup) === NEVER_SELECTED_RANK) continue
    if (best === undefined || rank(backup) < rank(best) || (rank(backup) === rank(best) && isNewer(backup, best))) {
      best = backup
    }
  }

  return best
}

/** Selects the replica that has an ID. If that is damaged or gone, selects the best signed replica of its backup. */
function selectById(backups: readonly Backup[], id: string, run: string | undefined): Backup | undefined {
  const matching = backups.filter((backup) => matchesId(backup.id, id))
  // Refuse an ambiguous short ID, because anyone who can write to the destination could plant a backup with the same
  // short ID.
  if (matching.some((backup) => backup.id !== matching[0]?.id)) return undefined

  const [named] = bestFirst(matching)
  if (named !== undefined && named.state !== 'damaged') return named

  const signed = backups.filter(
    (other) => other.run === (named?.run ?? run) && other.from === named?.from && !other.isUnauthenticated,
  )
  return bestFirst(named === undefined ? signed : [named, ...signed])[0]
}

/** Returns the best replica of each backup, newest first. Of equal replicas, the earlier one wins. */
export function bestReplicas(replicas: readonly Backup[]): Backup[] {
  const groups = Map.groupBy(bestFirst(replicas), ({run}) => run)
  return Array.from(groups.values(), ([best]) => best!).sort((a, b) => b.time - a.time)
}

function bestFirst(replicas: readonly Backup[]): Backup[] {
  return replicas.toSorted((a, b) => distrustRank(a) - distrustRank(b))
}

/** True if a backup belongs to this service, was made by this installation, and has no known fault. */
export function isTrusted(backup: Backup): boolean {
  return distrustRank(backup) === 0
}

/**
 * True if `backup` is newer than `other`. Backups from the same run count as equally old, even if their timestamps
 * differ.
 */
export function isNewer(backup: Hold, other: Hold): boolean {
  return backup.run !== other.run && backup.time > other.time
}

const NEVER_SELECTED_RANK = 4

function distrustRank({from, isUnauthenticated, mayBeIntact, state}: Backup): number {
  if (state === 'damaged') return mayBeIntact ? 3 : NEVER_SELECTED_RANK
  if (isUnauthenticated) return 2
  return from === undefined ? 0 : 1
}

/**
 * Returns the warnings to show before a backup is restored.
 * @param askedPlace the destination that the user asked for
 */
export function backupWarnings(backup: Backup, now: number, askedPlace?: string): string[] {
  const {from, isUnauthenticated, mayBeIntact, place, state, time} = backup
  const id = shortBackupId(backup.id)
  const doubts: string[] = []
  if (place !== undefined && place !== askedPlace) doubts.push(`using the copy in ${place}`)
  if (backup.externalPaths !== undefined) {
    doubts.push(`snapshot ${id} was not made by the autopilot, so it may be incomplete`)
  } else if (from !== undefined) {
    doubts.push(`backup ${id} originally came from ${from}`)
  }

  if (isUnauthenticated && backup.checksum !== undefined) doubts.push(`${id} ${UNSIGNED}`)
  if (state === 'damaged') doubts.push(`${id} ${mayBeIntact ? 'may be' : 'is'} damaged`)
  if (isInFuture(time, now)) {
    doubts.push(`${id} has a date in the future, so other backups may be newer; to choose one, use --before WHEN`)
  }

  return doubts
}

/** Returns a backup without its bulky metadata, which a restore does not need and which would clutter stored runs. */
export function withoutSummary(backup: Backup): Backup {
  const {
    baselines: _baselines,
    findings: _findings,
    notes: _notes,
    protections: _protections,
    warnings: _warnings,
    ...needed
  } = backup
  return needed
}
