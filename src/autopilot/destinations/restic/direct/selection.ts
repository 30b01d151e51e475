import fs from 'node:fs'
import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../../domain/failure.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import {METADATA_FOLDER} from '../../../catalog/metadata.js'
import type {FileTree} from '../../../catalog/payload.js'
import {literalPattern, patternsBelow} from '../../../programs/tar.js'
import {parseJson} from '../messages.js'
import type {Repository} from '../repository.js'
import type {Outcome} from '../restic.js'

/** The exit code of `restic backup` if some files could not be read. */
export const INCOMPLETE = 3

const unreadSchema = z.object({message_type: z.literal('error'), item: z.string()})

/** Returns the arguments of `restic backup` that select a tree. restic must run in its `stagingFolder`, if it has one. */
export function selectionOf({exclude, excludedPaths, paths, stagingFolder}: FileTree, {folder}: Repository): string[] {
  const skipped = folder === undefined ? excludedPaths : [folder.path, ...excludedPaths]
  const patterns = [...skipped.map((file) => literalPattern(file)), ...patternsBelow(paths, exclude)]
  const options = patterns.map((pattern) => `--exclude=${pattern}`)
  if (stagingFolder === undefined) return [...options, '--', ...paths]

  // restic stores a relative path at the top of the snapshot, but matches patterns against its absolute path. The last match wins.
  const exception = `--exclude=!${literalPattern(realPathOf(stagingFolder) + METADATA_FOLDER)}`
  return [...options, exception, '--', METADATA_FOLDER.slice(1), ...paths]
}

/** Resolves symbolic links as the working directory of a process does. On some systems, /var/tmp is a link. */
function realPathOf(folder: string): string {
  return isGone(folder) ? folder : fs.realpathSync(folder)
}

/**
 * Fails with `not-found` if a path to back up is missing. restic 0.14 would succeed even if one of several paths is
 * missing or disappears during the backup.
 */
export function requirePaths({paths, stagingFolder}: FileTree): Result<void, Failure> {
  const staged = stagingFolder === undefined ? [] : [stagingFolder + METADATA_FOLDER]
  const missing = [...paths, ...staged].find((file) => isGone(file))
  return missing === undefined ? ok() : fail('not-found', `${missing} does not exist`)
}

/** Returns the files that restic could not read, if all of them have been deleted and nothing else went wrong. */
export function deletedFiles({code, stderr}: Outcome): string[] {
  if (code !== INCOMPLETE) return []
  const lines = trimmedLines(stderr).filter((line) => !line.includes('at least one source file could not be read'))
  const files = lines.flatMap((line) => parseJson(line, unreadSchema)?.item ?? [])
  return files.length === lines.length && files.every((file) => isGone(file)) ? [...new Set(files)] : []
}

function isGone(file: string): boolean {
  try {
    // Names that are not UTF-8 cannot be looked up.
    return !file.includes('\uFFFD') && fs.lstatSync(file, {throwIfNoEntry: false}) === undefined
  } catch {
    return false
  }
}
