import {posix} from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {DESTINATION_MARKER} from '../../core/drivers/metadata.js'
import {isWithin, outermost, query, tagged} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import classifyEntries from './classify-entries.sh'

/** The arguments with which `find` prints `marker PATH` for each marker of a destination. */
const PRINT_MARKERS = `-name ${DESTINATION_MARKER} -type f -exec printf 'marker %s\\0' {} +`

const ENTRIES = shellScript([classifyEntries])

/** The backups that lie among the files of a service. */
interface MarkedFolders {
  /** The folders that have the marker of a destination, and contain none of the service's own paths. */
  readonly folders: readonly string[]
  /** The paths that must not be backed up or moved: `folders`, and the backups in the other marked folders. */
  readonly paths: readonly string[]
}

/**
 * Searches a service's paths for destinations. Only the marker reveals a destination that the config file names by
 * another path, such as a network share or bind mount, or that belongs to another config file. Fails like `Programs.run`.
 */
export function findMarkedFolders(
  roots: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<MarkedFolders, Failure> {
  return query(`find "$@" ${PRINT_MARKERS} 2>/dev/null; true`, ['sh', ...roots], host, programs).andThen((records) =>
    markedFolders(records, roots, host, programs),
  )
}

/**
 * Like `findMarkedFolders`, for a search that has already run.
 * @param records the output of `find` with `PRINT_MARKERS`
 */
export function markedFolders(
  records: readonly string[],
  roots: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<MarkedFolders, Failure> {
  const marked = tagged(records, 'marker').map((marker) => posix.dirname(marker))
  const shared = marked.filter((folder) => roots.some((root) => isWithin(root, folder)))
  const folders = outermost(marked.filter((folder) => !shared.includes(folder)))
  const markers = shared.map((folder) => posix.join(folder, DESTINATION_MARKER))
  return backupFolderEntries(shared, host, programs).map(({backups}) => ({
    folders,
    paths: [...folders, ...markers, ...backups],
  }))
}

/** Sorts the visible entries of backup folders into backups and other files. Fails like `Programs.run`. */
export function backupFolderEntries(
  folders: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<{readonly backups: readonly string[]; readonly others: readonly string[]}, Failure> {
  const listed = folders.length === 0 ? okAsync([]) : query(ENTRIES, ['sh', ...folders], host, programs)
  return listed.map((records) => ({backups: tagged(records, 'backup'), others: tagged(records, 'other')}))
}
