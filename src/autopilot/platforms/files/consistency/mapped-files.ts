/**
 * Makes writes through `mmap` visible. Linux changes a file's times only at the first write to a clean page, so a
 * program can rewrite its dirty pages unnoticed. Flushing the file makes them clean.
 */

import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {ListedFile} from '../../../core/drivers/payload.js'
import type {Programs} from '../../../core/programs/program.js'
import {drain} from '../../../core/programs/streams.js'
import {runTarScript, stateOf, type FileSetSelection} from '../file-set/file-set.js'
import {newestFiles} from './changes.js'

/** The kernel flushes a page within a minute. The rest allows for the clock of another machine. */
const MAX_DIRTY_MS = 3_600_000
/** A file of a single page is read in one piece. */
const PAGE_BYTES = 4096

/** Shell script that flushes the files named on stdin. Some may be gone, or unreadable. */
const FLUSH = 'xargs -0 sync -d -- 2>/dev/null; true'

/** Flushes those of the files that may have dirty pages. Starts no program if there are none. */
export async function flushRecentFiles(
  files: readonly ListedFile[],
  {host}: FileSetSelection,
  programs: Programs,
): Promise<void> {
  const since = (Date.now() - MAX_DIRTY_MS) / 1000
  const recent = files.filter((file) => file.sizeBytes > PAGE_BYTES && stateOf(file).changedAt > since)
  if (recent.length === 0) return

  const names = newestFiles(recent).map(({path}) => `${path}\0`)
  const program = {command: 'sh', args: ['-c', FLUSH], host}
  ignoreFailure(
    await runTarScript(program, programs, drain, {}, Buffer.from(names.join(''), 'latin1')),
    'it fails only if the host is lost, which the next step reports',
  )
}
