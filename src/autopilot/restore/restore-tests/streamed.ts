import path from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {notTestable} from '../../backup/catalog/test-outcome.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {Payload, Sink, Stream} from '../../core/drivers/payload.js'
import type {Programs} from '../../core/programs/program.js'
import {checkTar} from '../../core/programs/system.js'
import type {TarHeader} from '../../core/programs/tar-format.js'
import {filterTar} from '../../core/programs/tar-subtree.js'
import {absoluteName, unpackingProgram} from '../../core/programs/tar.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {UNENCODABLE_HEADER} from '../../destinations/restic/messages.js'
import {MAX_SQLITE_COMPONENTS} from '../../platforms/databases/components.js'
import {MANIFEST} from '../../platforms/databases/manifest.js'
import {readManifest} from '../../platforms/databases/restore.js'
import {Shell} from '../../platforms/databases/shell.js'
import {extract} from '../../platforms/files/restore-files.js'
import {pipeInto, tarOf} from '../../platforms/files/unpack.js'
import {COMPARED_TYPES} from './compare.js'
import {chooseFiles, indexFiles, keyOf, type Budget, type FileIndex} from './file-choice.js'
import type {RestoredData, RunningTest} from './trial.js'

const SQLITE_NAME = /\.(?:db|sqlite3?)$/

/**
 * Reads a backup to its end, which verifies it, and writes only the files that `chooseFiles` selects. Fails with
 * `check-failed` if the backup is damaged or differs from its file list.
 */
export function restoreStreamed(
  trial: RunningTest,
  entries: readonly FileEntry[],
  folder: string,
  budget: Budget,
): ResultAsync<RestoredData, Failure> {
  const {autopilot, backup, open} = trial
  return safeTry(async function* () {
    yield* await checkTar(autopilot.programs)
    const payload = yield* open()
    const stream = yield* tarOf(payload, backup.id)
    const index = indexFiles(entries.filter(({type}) => COMPARED_TYPES.has(type)))
    const sqliteFiles = yield* sqliteFilesOf(trial, payload, index, folder)
    const chosen = chooseFiles(index, {sqliteFiles, folders: foldersOf(trial)}, budget)
    yield* unpackChosen(stream, index, chosen ?? new Set(), folder, autopilot.programs)

    const files = [...index.values()].filter(({type}) => type === 'file')
    const restored: RestoredData = {
      files: files.length,
      streamed: {readBytes: totalBytes(files), writtenBytes: totalBytes(chosen ?? [])},
    }
    if (chosen === undefined) return ok<RestoredData>({...restored, omitted: 'all'})
    return ok<RestoredData>(chosen.size < index.size ? {...restored, omitted: 'some'} : restored)
  })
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
  {autopilot: {programs}, backup}: RunningTest,
  payload: Payload,
  index: FileIndex,
  folder: string,
): ResultAsync<string[], Failure> {
  const named = (backup.components ?? []).filter(({database}) => database?.engine === 'sqlite').map(({name}) => name)
  return safeTry(async function* () {
    if (named.length < MAX_SQLITE_COMPONENTS) return ok(named)

    const part = {path: `${METADATA_FOLDER}/${MANIFEST}`, files: 1, sizeBytes: 0}
    if (index.has(part.path)) yield* extract(payload, {backup, part}, folder, programs)

    const {sqlite} = yield* readManifest(path.join(folder, METADATA_FOLDER), new Shell(programs, undefined, undefined))
    // The manifest lacks the databases that were backed up as plain files.
    const likely = [...index.keys()].filter((file) => SQLITE_NAME.test(file))
    return ok([...named, ...sqlite.map((database) => database.path), ...likely])
  })
}

/** Compares every entry of the stream with the file list, and extracts the chosen ones. */
function unpackChosen(
  stream: Stream,
  index: FileIndex,
  chosen: ReadonlySet<FileEntry>,
  folder: string,
  programs: Programs,
): ResultAsync<void, Failure> {
  const unseen = new Set(index.values())
  let unlisted: string | undefined

  function select(bytes: Buffer, {name, sparseBytes, storedBytes, type}: TarHeader): Buffer | undefined {
    const file = absoluteName(name)
    const listed = index.get(keyOf(file))
    if (listed === undefined) {
      // restic also sends the parents of the backed-up folders.
      if (type !== 'directory' && COMPARED_TYPES.has(type)) unlisted ??= file
      return undefined
    }

    // Write an entry only once, and only with its listed size, so that the budget holds.
    const isAsListed = listed.type === type && (listed.sizeBytes ?? 0) === (sparseBytes ?? storedBytes)
    if (!isAsListed || !unseen.has(listed)) return undefined

    unseen.delete(listed)
    return chosen.has(listed) ? bytes : undefined
  }

  const read = (sink: Sink) => stream.read((chunks) => sink(filterTar(chunks, select)))
  return safeTry(async function* () {
    yield* pipeInto({read}, unpackingProgram(folder, undefined), programs).mapErr((failed) =>
      failed.kind !== 'check-failed' && failed.message.includes(UNENCODABLE_HEADER) ? notTestable(failed) : failed,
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
