import fs from 'node:fs'
import os from 'node:os'
import {err, ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {systemErrorText} from '../../../domain/shell/system-messages.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {FileTree} from '../../core/drivers/payload.js'
import {literalPattern, patternsBelow} from '../../core/programs/exclude-patterns.js'
import {isMissingItem, parseJson} from '../../core/programs/restic-messages.js'
import type {Repository} from './repository.js'
import type {ResticExit} from './restic.js'

/** The exit code of `restic backup` if some files could not be read. */
export const INCOMPLETE = 3

/** An error about one file. restic 0.14 prints `Err`, an errno, for only some errors. Later versions print `message`. */
const unreadSchema = z.object({
  message_type: z.literal('error'),
  during: z.literal('archival'),
  item: z.string(),
  error: z.catch(z.object({Err: z.optional(z.unknown()), message: z.optional(z.string())}), {}),
})

/**
 * Returns the path and exclude arguments for `restic backup`. If the files include a `stagingFolder`, restic must be
 * started in that folder.
 */
export function selectionOf({exclude, excludedPaths, paths, stagingFolder}: FileTree, {folder}: Repository): string[] {
  const skipped = folder === undefined ? excludedPaths : [folder.path, ...excludedPaths]
  const patterns = [...skipped.map((file) => literalPattern(file)), ...patternsBelow(paths, exclude)]
  const options = patterns.map((pattern) => `--exclude=${pattern}`)
  if (stagingFolder === undefined) return [...options, '--', ...paths]

  // Pass the metadata folder as a relative path, so that restic stores it at the top of the snapshot. A negated pattern
  // (`--exclude=!…`) makes sure that it is never excluded.
  const exception = `--exclude=!${literalPattern(realPathOf(stagingFolder) + METADATA_FOLDER)}`
  return [...options, exception, '--', METADATA_FOLDER.slice(1), ...paths]
}

/** Resolves the symbolic links in a folder's path, if it exists. On some systems, even /var/tmp is a link. */
export function realPathOf(folder: string): string {
  return isGone(folder) ? folder : fs.realpathSync(folder)
}

/**
 * Fails with `not-found` if a path to back up is missing. This check is needed because restic 0.14 reports success even
 * if one of several paths is missing or disappears during the backup.
 */
export function requirePaths({paths, stagingFolder}: FileTree): Result<void, Failure> {
  const staged = stagingFolder === undefined ? [] : [stagingFolder + METADATA_FOLDER]
  const missing = [...paths, ...staged].find((file) => isGone(file))
  return missing === undefined ? ok() : fail('not-found', `${missing} does not exist`)
}

/**
 * Returns the files that `restic backup` has skipped, except those that were deleted meanwhile. Each has the reason why
 * it cannot be opened, or undefined if it can be opened now. Returns restic's failure if no file explains it.
 * @param startedAt when restic was started, in milliseconds since 1970 by the system's clock
 */
export function skippedFiles(
  {code, failure, stderr}: ResticExit,
  startedAt: number,
): Result<Map<string, string | undefined>, Failure> {
  const errors = code === INCOMPLETE ? compact(trimmedLines(stderr).map((line) => parseJson(line, unreadSchema))) : []
  if (failure !== undefined && errors.length === 0) return err(failure)

  const skipped = errors.filter(({error, item}) => {
    // A temporary file may exist again by now. But a file from before the backup was never deleted: its disk was offline.
    const wasMissing = error.Err === os.constants.errno.ENOENT || isMissingItem(error.message ?? '', item)
    return wasMissing ? existedBefore(item, startedAt) : !isGone(item)
  })
  return ok(new Map(skipped.map(({item}) => [item, whyUnreadable(item)])))
}

function existedBefore(file: string, time: number): boolean {
  try {
    // Filesystems without creation times report 0.
    const {birthtimeMs, ctimeMs} = fs.lstatSync(file)
    return (birthtimeMs || ctimeMs) < time
  } catch {
    return false
  }
}

function whyUnreadable(file: string): string | undefined {
  try {
    const stats = fs.lstatSync(file)
    if (stats.isFile() || stats.isDirectory()) fs.closeSync(fs.openSync(file, fs.constants.O_NONBLOCK))
    return undefined
  } catch (error) {
    const thrown = error as NodeJS.ErrnoException
    return thrown.code === 'ENOENT' ? undefined : systemErrorText(thrown)
  }
}

function isGone(file: string): boolean {
  try {
    // A file name that is not valid UTF-8 cannot be looked up on disk, so do not assume that the file was deleted.
    return !file.includes('\uFFFD') && fs.lstatSync(file, {throwIfNoEntry: false}) === undefined
  } catch {
    return false
  }
}
