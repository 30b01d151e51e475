import {formatSize} from '../../../domain/text/size.js'
import {receiptsAt, type DestinationForecast} from '../../backup/forecast.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isInCluster, targetsOf} from '../../core/settings/target.js'
import {RepositoryFolder} from '../restic/folder.js'

/** The measured effect of deduplication and compression in a restic repository. */
export interface Deduplication {
  readonly destination: string
  /** Total size of the data in all known backups. */
  readonly sizeBytes: number
  /** Size of the repository's files. */
  readonly storedBytes: number
  /** `sizeBytes` divided by `storedBytes`. */
  readonly ratio: number
}

/**
 * Measures a local restic repository by listing its files. The receipts alone cannot give its size, because data
 * outlives the pruned backup that added it. Returns undefined for other destinations, and for a repository that is
 * empty, disconnected or unreadable.
 */
export function measureDeduplication(
  autopilot: Autopilot,
  {destination, space}: DestinationForecast,
): Deduplication | undefined {
  const {settings} = autopilot
  const targets = settings.services
    .flatMap((service) => targetsOf(settings, service))
    .filter((target) => target.destination.name === destination)
    // The primary backups of guests are on a Proxmox storage.
    .filter((target) => !(target.destination.isPrimary && isInCluster(target.service)))
  const backup = targets[0]?.destination.backup
  if (space === undefined || backup?.backend !== 'restic') return undefined

  const receipts = targets.flatMap((target) => receiptsAt(autopilot, target))
  const sizeBytes = totalBytes(receipts)
  const storedBytes = RepositoryFolder.of(backup)?.scan().map(totalBytes).unwrapOr(0) ?? 0
  if (sizeBytes === 0 || storedBytes === 0) return undefined
  return {destination, sizeBytes, storedBytes, ratio: sizeBytes / storedBytes}
}

/** Describes the ratio in a sentence. */
export function deduplicationText({destination, ratio, sizeBytes, storedBytes}: Deduplication): string {
  const sizes = `${formatSize(sizeBytes)} stored in ${formatSize(storedBytes)}`
  return `${destination}: deduplication ratio ${ratio.toFixed(1)}:1, including compression (${sizes})`
}

function totalBytes(items: readonly {readonly sizeBytes: number}[]): number {
  return items.reduce((sum, {sizeBytes}) => sum + sizeBytes, 0)
}
