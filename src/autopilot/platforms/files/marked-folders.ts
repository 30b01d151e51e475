import {posix} from 'node:path'
import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {DESTINATION_MARKER} from '../../core/drivers/metadata.js'
import {isWithin, outermost, query, tagged} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'

/** The arguments with which `find` prints `marker PATH` for each marker of a destination. */
export const PRINT_MARKERS = `-name ${DESTINATION_MARKER} -type f -exec printf 'marker %s\\0' {} +`

/**
 * Shell script that prints `backup PATH` for each entry of the given folders that belongs to archives or to a restic
 * repository, and `other PATH` for the rest. It skips hidden entries.
 */
const ENTRIES = `is_repository() { [ -f "$1/config" ] && [ -d "$1/keys" ] && [ -d "$1/snapshots" ]; }
has_archives() { set -- "$1"/[0-9][0-9][0-9][0-9]-??-??T??-??-??Z-*; [ -f "$1" ]; }
for folder; do for entry in "\${folder%/}"/*; do
  [ -e "$entry" ] || [ -L "$entry" ] || continue
  case \${entry##*/} in
    config|data|index|keys|locks|snapshots|homelab.password|homelab.reserve) repository=$folder ;;
    *) repository=\${entry%.password} ;;
  esac
  if is_repository "$repository" || is_repository "$entry" || has_archives "$entry"; then kind=backup; else kind=other; fi
  printf '%s %s\\0' $kind "$entry"
done; done`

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
