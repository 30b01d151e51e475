import {printable, textWidth, truncateMiddle} from '../../../cli/output/text-width.js'
import {CLUSTER_EXPORT} from '../../core/settings/target.js'
import {transferText, type TransferStatus} from '../../core/settings/transfer.js'

/**
 * Maximum number of progress lines. With more, some could scroll off the terminal, where they can no longer be redrawn.
 */
const MAX_LINES = 8
const MIN_NAME_WIDTH = 8
/**
 * The width of the longest progress line, without the service name. Using a fixed width keeps long names truncated at
 * the same point on every redraw.
 */
const RESERVED_WIDTH = '    backing up  1023 MiB of ~1023 GiB, 11.5 MiB/s, 23h 59m left '.length

/** Formats transfers for a terminal, one line each. */
export function transferLines(transfers: readonly TransferStatus[], columns: number): string[] {
  const shown = transfers.slice(0, MAX_LINES)
  const names = shown.map(({name}) =>
    truncateMiddle(printable(displayName(name)), Math.max(MIN_NAME_WIDTH, columns - RESERVED_WIDTH)),
  )
  const width = Math.max(0, ...names.map((name) => textWidth(name)))
  const lines = shown.map((transfer, index) =>
    `  ${names[index]!.padEnd(width)}  ${transfer.action.padEnd(10)}  ${transferText(transfer)}`.trimEnd(),
  )
  return transfers.length > MAX_LINES ? [...lines, `  and ${transfers.length - MAX_LINES} more`] : lines
}

/** Describes a transfer for a log, without its changing numbers: `photos: backing up`. */
export function transferStep({action, name}: TransferStatus): string {
  return `${displayName(name)}: ${action}`
}

/**
 * Shows the internal service `_cluster` as "recovery bundle". The internal name would confuse users who have no
 * cluster.
 */
function displayName(name: string): string {
  return name.startsWith(CLUSTER_EXPORT) ? name.replace(CLUSTER_EXPORT, 'recovery bundle') : name
}
