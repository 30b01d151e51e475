import {Flags} from '@oclif/core'
import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {BaseCommand} from '../base-command.js'

export const deleteSeriesFlag = {
  'delete-series': Flags.boolean({
    description: 'Delete what an autopilot series has taken of a guest, if it is in the way.',
  }),
}

interface OfferFlags {
  readonly 'delete-series'?: boolean | undefined
  readonly 'dry-run'?: boolean | undefined
  readonly 'print-native'?: boolean | undefined
  readonly yes?: boolean | undefined
}

/**
 * Returns whether the command may delete the snapshots of series that are in its way. A terminal is asked. `--yes` is no
 * consent, because a script may be older than the series.
 * @param obstacles returns one line for each guest. If it fails, the command's own plan reports the cause
 */
export async function offerSeriesDeletion(
  command: BaseCommand,
  flags: OfferFlags,
  obstacles: () => PromiseLike<Result<readonly string[], Failure>>,
): Promise<boolean> {
  if (flags['delete-series'] === true) return true
  if (flags.yes || flags['dry-run'] || flags['print-native'] || !command.prompt.possible) return false

  const lines = (await obstacles()).unwrapOr([])
  if (lines.length === 0) return false

  for (const line of lines) command.note(line)
  return command.unwrap(command.prompt.confirm('Delete these snapshots when they are in the way?', '--delete-series'))
}
