import {countFlag} from '../../cli/flags.js'
import {collectGarbage} from '../core/programs/garbage.js'
import type {AutopilotCommand} from './command.js'

/** Printing a row takes about 2 KiB of memory, so a whole library would not fit into a deployed container. */
export const limitFlag = {limit: countFlag({default: 50_000, description: 'Maximum number of files to show.'})}

/** Returns the first files of a list, and warns if there are more. */
export async function limited<T>(command: AutopilotCommand, files: readonly T[], limit: number): Promise<T[]> {
  if (files.length > limit) {
    await command.warning(`showing only the first ${limit} of ${files.length} files; to see more, raise --limit`)
  }

  collectGarbage()
  return files.slice(0, limit)
}
