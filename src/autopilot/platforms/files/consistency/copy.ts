import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {FileSet, Payload, Stream} from '../../../core/drivers/payload.js'
import type {Programs} from '../../../core/programs/program.js'
import {drain} from '../../../core/programs/streams.js'
import {readEntries} from '../../../core/programs/tar-entries.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {packingProgram} from '../../../core/programs/tar.js'
import {fileSet, runTarScript, type FileSetSelection} from '../file-set/file-set.js'
import {READ} from '../file-set/scripts.js'
import {tarStream} from '../tar-stream.js'
import type {LiveFiles} from './changes.js'

/**
 * A service's files at one instant. Those that are likely to change are in a tar archive on the host, which keeps
 * their owners and attributes even without root. The others are still read from their original place.
 */
export interface Instant {
  readonly listing: LiveFiles
  readonly copied: ReadonlySet<ByteString>
  /** The private folder on the host that holds the archive. */
  readonly folder: string
}

const archiveIn = (folder: string): string => `${folder}/files.tar`

function nameList(paths: readonly ByteString[]): Buffer {
  return Buffer.from(paths.map((path) => `.${path}\0`).join(''), 'latin1')
}

/** Writes the archive of an instant. Skips deleted files, and fails like `tarWarnings`. */
export function copyFiles(
  instant: Instant,
  selection: FileSetSelection,
  programs: Programs,
): ResultAsync<unknown, Failure> {
  const {host, onUnreadable} = selection
  const {args} = packingProgram({paths: [], exclude: []}, [], '/', '-')
  // With one block per record, the end marker has a fixed size, so that another archive can be appended.
  const options = ['--blocking-factor=1', '--hard-dereference', ...args]
  const script = `${READ} >"$0"`
  const program = {command: 'sh', args: ['-c', script, archiveIn(instant.folder), ...options], host}
  const paths = [...instant.listing.keys()].filter((path) => instant.copied.has(path))
  return runTarScript(program, programs, drain, {onUnreadable, isFromListing: true}, nameList(paths))
}

/** Returns a payload with exactly the files of an instant, so that files created later stay out of the backup. */
export function payloadAt(instant: Instant, selection: FileSetSelection, programs: Programs): Payload {
  return {stream: streamAt(instant, selection, programs), fileSet: fileSetAt(instant, selection, programs)}
}

function streamAt({copied, folder, listing}: Instant, selection: FileSetSelection, programs: Programs): Stream {
  const {host, onUnreadable, staged} = selection
  const list = `${folder}/names`
  const writeList = {command: 'sh', args: ['-c', 'cat >"$0"', list], host}
  const program = packingProgram({paths: [], exclude: [], staged, host}, [], '/', list)
  const tops = [...selection.paths, ...(staged?.paths ?? [])]
  const stream = tarStream(program, programs, {onUnreadable, isFromListing: true, tops}, archiveIn(folder))
  return {
    format: stream.format,
    read(sink) {
      // Files without a fingerprint, such as database dumps, are among the program's arguments.
      const live = [...listing.values()].filter(({fingerprint, path}) => fingerprint !== undefined && !copied.has(path))
      const names = nameList(live.map(({path}) => path))
      return runTarScript(writeList, programs, drain, {}, names).andThen(() => stream.read(sink))
    },
  }
}

function fileSetAt({copied, folder, listing}: Instant, selection: FileSetSelection, programs: Programs): FileSet {
  const original = fileSet(selection, programs)
  const printArchive = {command: 'sh', args: ['-c', 'cat -- "$0"', archiveIn(folder)], host: selection.host}
  return {
    list(onFile) {
      for (const file of listing.values()) onFile(file)
      return okAsync([])
    },
    read: (paths, onFile) =>
      safeTry(async function* () {
        const wanted = new Set(paths.filter((path) => copied.has(path)))
        if (wanted.size > 0) {
          yield* runTarScript(printArchive, programs, async (bytes) => {
            for await (const {entry, take} of readEntries(bytes)) if (wanted.has(entry.path)) await onFile(entry, take)
          })
        }

        const live = paths.filter((path) => !copied.has(path))
        return ok(live.length === 0 ? [] : yield* original.read(live, onFile))
      }),
  }
}
