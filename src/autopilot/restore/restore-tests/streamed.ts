import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {dumpedDatabases} from '../../backup/catalog/load-history.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {Payload, Stream} from '../../core/drivers/payload.js'
import type {BackupPart} from '../../core/drivers/restorer.js'
import {lossyForms, toText} from '../../core/programs/file-names.js'
import {isWithin} from '../../core/programs/paths.js'
import {resticReports} from '../../core/programs/restic-messages.js'
import {checkTar} from '../../core/programs/system.js'
import type {TarEntry} from '../../core/programs/tar-entries.js'
import type {Backup, FileEntry} from '../../core/state/catalog-records.js'
import {MAX_SQLITE_COMPONENTS} from '../../platforms/databases/components.js'
import {MANIFEST} from '../../platforms/databases/manifest.js'
import {readManifest} from '../../platforms/databases/restore.js'
import {Shell} from '../../platforms/databases/shell.js'
import {loadedBytes} from '../../platforms/databases/test-load.js'
import type {Host} from '../../platforms/files/in-place/host.js'
import {extract} from '../../platforms/files/restore-files.js'
import {tarOfPart} from '../../platforms/files/restore-part.js'
import {unpackConfined} from '../../platforms/files/unpack-confined.js'
import {tarOf} from '../../platforms/files/unpack.js'
import {COMPARED_TYPES} from './compare.js'
import {chooseFiles, indexFiles, type Budget, type FileIndex} from './file-choice.js'
import type {TestFolders} from './mounts.js'
import type {RestoredData, RunningTest} from './trial.js'

const SQLITE_NAME = /\.(?:db|sqlite3?)$/

/**
 * Reads a backup to its end, which verifies it, and writes only the files that `chooseFiles` selects. Fails with
 * `check-failed` if the backup is damaged or differs from its file list.
 */
export function restoreStreamed(
  trial: RunningTest,
  entries: readonly FileEntry[],
  {host, root: folder}: Pick<TestFolders, 'host' | 'root'>,
  budget: Budget,
): ResultAsync<RestoredData, Failure> {
  const {autopilot, backup, open} = trial
  const shell = new Shell(autopilot.programs, host, undefined)
  return safeTry(async function* () {
    yield* await checkTar(autopilot.programs, host)
    const payload = yield* open()
    const stream = yield* tarOf(payload, backup.id)
    const index = indexFiles(entries.filter(({type}) => COMPARED_TYPES.has(type)))
    const sqliteFiles = yield* sqliteFilesOf(trial, payload, index, folder, shell)
    const chosen = chooseFiles(index, {sqliteFiles, folders: foldersOf(trial), loadBytes: loadBytesOf(backup)}, budget)
    yield* unpackChosen(stream, index, chosen ?? new Set(), folder, shell)

    const files = [...index.values()].filter(({type}) => type === 'file')
    const restored: RestoredData = {
      files: files.length,
      streamed: {readBytes: totalBytes(files), writtenBytes: totalBytes(chosen ?? [])},
    }
    if (chosen === undefined) return ok<RestoredData>({...restored, omitted: 'all'})
    return ok<RestoredData>(chosen.size < index.size ? {...restored, omitted: 'some'} : restored)
  })
}

function loadBytesOf(backup: Backup): number {
  let bytes = 0
  for (const {database, sizeBytes = 0} of dumpedDatabases(backup)) {
    bytes += loadedBytes(database!.engine, sizeBytes, database!.liveBytes)
  }

  return bytes
}

function foldersOf({backup: {components = []}, service}: RunningTest): string[] {
  const stored = components.flatMap(({name, paths}) => paths ?? [name])
  const mounted = components.flatMap(({mounts = []}) => mounts.map((mount) => mount.path))
  return [...service.paths, ...stored, ...mounted]
}

/**
 * Returns the paths of a backup's SQLite databases. Extracting the manifest can take another pass over the backup, so
 * that happens only if the receipt may not name them all.
 */
function sqliteFilesOf(
  {backup}: RunningTest,
  payload: Payload,
  index: FileIndex,
  folder: string,
  shell: Shell,
): ResultAsync<string[], Failure> {
  const named = (backup.components ?? []).filter(({database}) => database?.engine === 'sqlite').map(({name}) => name)
  return safeTry(async function* () {
    if (named.length < MAX_SQLITE_COMPONENTS) return ok(named)

    const part = {path: `${METADATA_FOLDER}/${MANIFEST}`, files: 1, sizeBytes: 0}
    if (index.has(part.path)) yield* extractMetadata(payload, {backup, part}, folder, shell)

    const {sqlite} = yield* readManifest(path.join(folder, METADATA_FOLDER), shell)
    // The manifest lacks the databases that were backed up as plain files.
    const likely = [...index.keys()].filter((file) => SQLITE_NAME.test(file))
    return ok([...named, ...sqlite.map((database) => database.path), ...likely])
  })
}

/** Extracts a backup's metadata folder, or a file in it, into an empty, private folder. Fails like `unpackConfined`. */
export function extractMetadata(
  payload: Payload,
  {backup, part}: {readonly backup: Backup; readonly part: BackupPart},
  folder: string,
  site: Host,
): ResultAsync<void, Failure> {
  if (site.host === undefined) return extract(payload, {backup, part}, folder, site.programs)

  const select = (entry: TarEntry) => (entry.type === 'file' && isWithin(entry.path, part.path) ? entry : undefined)
  return tarOfPart(payload, backup.id, part).asyncAndThen((stream) => unpackConfined(site, stream, folder, select))
}

/** Compares every entry of the stream with the file list, and extracts the chosen ones. */
function unpackChosen(
  stream: Stream,
  index: FileIndex,
  chosen: ReadonlySet<FileEntry>,
  folder: string,
  site: Host,
): ResultAsync<void, Failure> {
  const unseen = new Set(index.values())
  let unlisted: string | undefined

  function select(entry: TarEntry): TarEntry | undefined {
    const {size, type} = entry
    const file = toText(entry.path)
    const listed = [file, ...lossyForms(file)].map((name) => index.get(name)).find(Boolean)
    if (listed === undefined) {
      // restic also sends the parents of the backed-up folders.
      if (type !== 'directory' && COMPARED_TYPES.has(type)) unlisted ??= file
      return undefined
    }

    // Write an entry only once, and only with its listed size, so that the budget holds.
    const isAsListed = listed.type === type && (listed.sizeBytes ?? 0) === size
    if (!isAsListed || !unseen.has(listed)) return undefined

    unseen.delete(listed)
    return chosen.has(listed) ? entry : undefined
  }

  return safeTry(async function* () {
    yield* unpackConfined(site, stream, folder, select).mapErr((failed) =>
      failed.kind !== 'check-failed' && resticReports(failed, 'unencodable-header') ? notTestable(failed) : failed,
    )

    const [missing] = unseen
    if (missing !== undefined) return fail('check-failed', `${missing.path} is missing or different in the backup`)
    return unlisted === undefined ? ok() : fail('check-failed', `${unlisted} is not in the file list of the backup`)
  })
}

function totalBytes(entries: Iterable<FileEntry>): number {
  let total = 0
  for (const {sizeBytes = 0} of entries) total += sizeBytes
  return total
}
