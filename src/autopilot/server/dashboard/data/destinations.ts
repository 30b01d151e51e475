import {parseBackupVolume} from '../../../../domain/backup/backup.js'
import {backupVerdict, copyVerdict, type ServiceStatus} from '../../../backup/catalog/status.js'
import {assess} from '../../../backup/catalog/verdict.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {copyTargets, isActive, isInCluster, primaryTargets, type BackupTarget} from '../../../core/settings/target.js'
import type {Receipt} from '../../../core/state/catalog-records.js'

/** A summary of the backups in one folder, repository or Proxmox storage, as of the last scan. */
export interface DestinationSummary {
  /** The name from `backup.copies`, or `backup` for the primary destination. */
  readonly name: string
  /** Name of the Proxmox storage that holds the backups, if they are on one. */
  readonly storage: string | undefined
  /** Set if the backups are in a local folder. The address of a remote repository is omitted, because it can contain a password. */
  readonly folder: string | undefined
  readonly isPaused: boolean
  services: number
  /** Number of services that have a recent, verified backup and no open problem at this destination. */
  current: number
  backups: number
  /**
   * Total size of the backups at this destination. It is exact for archives. For a restic repository, it is the size of
   * the unique data before compression.
   */
  usedBytes: number
  /** Why the latest attempt to list the destination's backups failed. */
  scanProblem: string | undefined
}

/**
 * Summarizes the known backups at each destination. The primary destination appears once for file backups, and once for
 * each Proxmox storage.
 */
export function destinationSummaries(
  {catalog, settings}: Autopilot,
  statuses: readonly ServiceStatus[],
): DestinationSummary[] {
  const backedUp = settings.services.filter(({backup}) => backup)
  const byName = new Map(statuses.map((status) => [status.name, status]))
  const summaries = new Map<string, DestinationSummary>()
  for (const target of [...primaryTargets(settings), ...copyTargets(settings, backedUp)]) {
    const existing = catalog.replicas(target).filter((replica) => assess(replica).condition !== 'missing')
    const receipts = existing.map(({receipt}) => receipt)
    const empty = emptySummary(target, receipts[0])
    const key = JSON.stringify([empty.name, empty.storage])
    const summary = summaries.get(key) ?? empty
    summaries.set(key, summary)
    summary.backups += receipts.length
    summary.usedBytes += storedBytes(receipts)
    summary.scanProblem ??= catalog.scan(target)?.failure?.message
    if (!target.service.backup) continue

    summary.services += 1
    summary.current += Number(verdictAt(target, byName.get(target.service.name)!) === 'ok')
  }

  return [...summaries.values()]
}

/** Returns the error of each copy destination that was disconnected or unreachable at its latest scan, by destination name. */
export function offlineDestinations({catalog, settings}: Autopilot): Map<string, string> {
  const offline = new Map<string, string>()
  const backedUp = settings.services.filter(({backup}) => backup)
  for (const target of copyTargets(settings, backedUp).filter(isActive)) {
    const {failure} = catalog.scan(target) ?? {}
    if (failure?.isOffline === true) offline.set(target.destination.name, failure.message)
  }

  return offline
}

function verdictAt({destination}: BackupTarget, status: ServiceStatus): string | undefined {
  if (destination.isPrimary) return backupVerdict(status)

  const copy = status.copies?.find(({place}) => place === destination.name)
  return copy && copyVerdict(status, copy)
}

function emptySummary({destination, service}: BackupTarget, newest: Receipt | undefined): DestinationSummary {
  const {backup, isPrimary, name} = destination
  const isOnStorage = isInCluster(service) && (isPrimary === true || (backup.root ?? backup.repository) === undefined)
  const configured = (isPrimary && service.storage) ?? backup.storage ?? backup.fallbackStorage ?? ''
  const storage = isOnStorage ? (parseBackupVolume(newest?.id ?? '')?.storage ?? configured) : undefined
  const address = backup.repository ?? backup.root
  const folder = !isOnStorage && address?.startsWith('/') === true ? address : undefined
  const isPaused = destination.isPaused === true
  return {name, storage, folder, isPaused, services: 0, current: 0, backups: 0, usedBytes: 0, scanProblem: undefined}
}

/**
 * Returns the space that backups take up. In a deduplicating repository, the oldest backup counts in full, and each
 * later one only with the data that it added.
 */
function storedBytes(newestFirst: readonly Receipt[]): number {
  const sizes = newestFirst.map((receipt) => {
    const added = receipt === newestFirst.at(-1) ? undefined : receipt.addedBytes
    return receipt.storedBytes ?? added ?? receipt.sizeBytes
  })
  return sizes.reduce((sum, size) => sum + size, 0)
}
