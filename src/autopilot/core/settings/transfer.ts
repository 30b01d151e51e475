import {formatSize} from '../../../domain/text/size.js'
import {formatDuration} from '../../../domain/time/duration.js'

export interface TransferLabel {
  /** Display name of the transfer: the service, or `service@destination` for a copy. */
  readonly name: string
  /** What the transfer is doing, such as `backing up`. */
  readonly action: string
  /** Estimated size of the data transfer in bytes. Used if the backup backend does not report a total. */
  readonly expectedBytes?: number | undefined
}

/**
 * The progress of a data transfer, such as a backup. It has no byte counts while no data is moving, for example while a
 * hook runs.
 */
export interface TransferStatus extends Pick<TransferLabel, 'action' | 'name'> {
  readonly bytes?: number
  readonly totalBytes?: number
  /** True if the transfer's total size, and therefore its remaining time, is an estimate. */
  readonly isEstimate?: boolean
  readonly bytesPerSecond?: number
  readonly remainingSeconds?: number
}

/** Formats the figures of a transfer: `1.2 GiB of ~931 GiB, 11.5 MiB/s, 22h 59m left`. Empty while no data moves. */
export function transferText(status: TransferStatus): string {
  const {bytes, bytesPerSecond, isEstimate, remainingSeconds, totalBytes} = status
  if (bytes === undefined) return ''

  const total = totalBytes === undefined ? '' : ` of ${isEstimate === true ? '~' : ''}${formatSize(totalBytes)}`
  const parts = [`${formatSize(bytes)}${total}`]
  if (bytesPerSecond !== undefined) parts.push(`${formatSize(bytesPerSecond)}/s`)
  if (remainingSeconds) parts.push(`${formatDuration(remainingSeconds)} left`)
  return parts.join(', ')
}
