import {pipeline} from 'node:stream/promises'
import {createGunzip} from 'node:zlib'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {dictionary} from '../../../../domain/dictionary.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {FileSet, ListedFile, OnUnreadable, Sink} from '../../../core/drivers/payload.js'
import {startWithoutInput} from '../../../core/programs/long-command.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Program, Programs} from '../../../core/programs/program.js'
import {metered} from '../../../core/programs/progress.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {drain, recordBatches, type Chunks} from '../../../core/programs/streams.js'
import {readEntries} from '../../../core/programs/tar-entries.js'
import {toBytes, type ByteString} from '../../../core/programs/tar-format.js'
import {
  absoluteName,
  ATTRIBUTES,
  exclusions,
  relative,
  stagedNames,
  type StagedFiles,
} from '../../../core/programs/tar.js'
import {tarWarnings, withAllMessages, type TarReading} from '../tar-messages.js'
import {LIST, READ, REQUIRE_TOOLS, UNSUPPORTED} from './scripts.js'

/** Matches a record of `LIST`. find pads the nanoseconds of a time with a tenth digit. */
const RECORD = /^(\d+) (\d+) (\d+) (\d+) (\w) ([0-7]+) (\d+ \d+) (-?\d+\.\d{9})0? (-?\d+\.\d{9})0? (\..*)$/s
const TYPE_MASK = 0o170_000
const REGULAR = 0o100_000
const DIRECTORY = 0o040_000
const SOCKET = 0o140_000
/** The type bits of a mode, by the letter that find prints. */
const TYPES = dictionary<number>({
  f: REGULAR,
  d: DIRECTORY,
  s: SOCKET,
  l: 0o120_000,
  b: 0o060_000,
  c: 0o020_000,
  p: 0o010_000,
})
/** The coarsest timestamp resolution of any filesystem (FAT), in seconds. */
const TIME_STEP = 2

export interface FileSetSelection {
  readonly host?: RemoteHost | undefined
  /** Folder to which all paths are relative. Default: `/`. */
  readonly root?: string
  readonly paths: readonly string[]
  readonly exclude: readonly string[]
  readonly excludedPaths?: readonly string[]
  readonly staged?: StagedFiles | undefined
  /** Without it, an unreadable file fails the backup. */
  readonly onUnreadable?: OnUnreadable | undefined
}

/**
 * Checks that a host has the tools for a file-by-file backup. Returns the problem, or undefined if the tools exist or
 * the host is unreachable.
 */
export async function missingTools(host: RemoteHost | undefined, programs: Programs): Promise<string | undefined> {
  const checked = await runTarScript({command: 'sh', args: ['-c', REQUIRE_TOOLS], host}, programs, drain)
  return checked.isErr() && checked.error.kind === 'not-supported' ? checked.error.message : undefined
}

/**
 * Lists the files to back up individually instead of as one tar archive, so that a destination can request only the
 * changed ones.
 */
export function fileSet(selection: FileSetSelection, programs: Programs): FileSet {
  const {excludedPaths = [], host, onUnreadable, paths, root = '/', staged = {folder: '', paths: []}} = selection
  const folder = toBytes(staged.folder)
  const stagedPaths = staged.paths.map((path) => toBytes(path))
  const isStaged = (path: ByteString): boolean => stagedPaths.some((top) => isWithin(path, top))
  const sourcePath = (path: ByteString): ByteString => (isStaged(path) ? folder + path : path)

  function storedPath(source: ByteString): ByteString {
    const path = source.slice(folder.length)
    return source.startsWith(folder) && isStaged(path) ? path : source
  }

  function list(onFile: (file: ListedFile) => void): ResultAsync<readonly string[], Failure> {
    const filtered = [...exclusions(selection, excludedPaths), '--', ...paths.map((path) => relative(path))]
    const args = ['-c', LIST, root, ...stagedNames(staged), ...(paths.length === 0 ? [] : filtered)]
    const missing = new Set([...paths.map((path) => absoluteName(toBytes(path))), ...stagedPaths])
    const tops = [...missing]
    let isForeign = false

    async function parse(batches: AsyncIterable<readonly string[]>): Promise<void> {
      let now: number | undefined
      for await (const records of batches) {
        for (const record of records) {
          const file = now === undefined ? undefined : parseRecord(record, now)
          now ??= Number(record)
          if (file === undefined) continue

          const path = storedPath(file.path)
          missing.delete(path)
          if (!tops.some((top) => isWithin(path, top))) isForeign = true

          onFile(path === file.path ? file : {...file, path, fingerprint: undefined})
        }
      }

      // Check that the file list is complete. It must have every generated file, such as a database dump. It needs only
      // one of the configured paths, because the user may have excluded the others.
      if (missing.size === tops.length || stagedPaths.some((path) => missing.has(path))) {
        throw new Error('the list of files is incomplete')
      }
    }

    const sink: Sink = (bytes) => pipeline(bytes, createGunzip(), (text) => parse(recordBatches(text, '\0')))
    return runTarScript({command: 'sh', args, host}, programs, sink, {onUnreadable}).andThen(({warnings}) =>
      isForeign ? fail('refused', 'the host listed a file outside of the paths to back up') : ok(warnings),
    )
  }

  const read: FileSet['read'] = (chosen, onFile) => {
    const options = ['--create', '--file=-', '--format=posix', '--sparse', ...ATTRIBUTES, `--directory=${root}`]
    const names = ['--hard-dereference', '--no-recursion', '--null', '--no-unquote', '--files-from=-']
    const input = Buffer.from(chosen.map((path) => `.${sourcePath(path)}\0`).join(''), 'latin1')
    const missing = new Set(chosen)
    const sink: Sink = async (bytes) => {
      for await (const {entry, take} of readEntries(metered(bytes))) {
        const path = storedPath(entry.path)
        missing.delete(path)
        await onFile({...entry, path}, take)
      }
    }

    const program = {command: 'sh', args: ['-c', READ, 'sh', ...options, ...names], host}
    const reading = {onUnreadable, isFromListing: true}
    return runTarScript(program, programs, sink, reading, input).andThen(({exitCode, warnings}) => {
      // A file may be missing only if tar has reported it. A missing database dump or copy is always an error.
      const isIncomplete = [...missing].some((path) => exitCode === 0 || isStaged(path))
      return isIncomplete ? fail('check-failed', 'the archive is incomplete: tar did not send all files') : ok(warnings)
    })
  }

  return {list, read}
}

function parseRecord(record: string, now: number): ListedFile | undefined {
  const [, links, device, inode, size, letter = '', permissions = '', owner, mtime, ctime = '', name] =
    RECORD.exec(record) ?? []
  if (name === undefined) throw new Error('the list of files is malformed')

  const type = TYPES[letter] ?? 0
  if (type === SOCKET) return undefined

  // Backups store this text. If its format changes, the next backup fetches every file again.
  const mode = type | Number.parseInt(permissions, 8)
  const state = [inode, size, mode.toString(16), owner, mtime, ctime].join(' ')
  // Some filesystems store times in whole seconds. On those, always treat a recently modified file as changed, because
  // another write within the same second would not change its ctime.
  const isUncertain = ctime.endsWith('.000000000') && Math.abs(now - Number(ctime)) <= TIME_STEP
  return {
    path: absoluteName(name),
    sizeBytes: type === REGULAR ? Number(size) : 0,
    modifiedAt: type === REGULAR ? Math.floor(Number(mtime)) : undefined,
    fingerprint: isUncertain ? `${state} ${Math.random()}` : state,
    ...(type !== DIRECTORY && links !== '1' && {inode: `${device}:${inode}`}),
  }
}

/**
 * Reads the fingerprint of a file that `fileSet` has listed. `changedAt` is its ctime and `modifiedAt` its mtime, in
 * seconds since 1970.
 */
export function stateOf({fingerprint = ''}: ListedFile): {
  inode: string
  isDirectory: boolean
  changedAt: number
  modifiedAt: number
} {
  const [inode = '', , mode = '', , , mtime, ctime] = fingerprint.split(' ')
  return {
    inode,
    isDirectory: (Number.parseInt(mode, 16) & TYPE_MASK) === DIRECTORY,
    changedAt: Number(ctime),
    modifiedAt: Number(mtime),
  }
}

interface ScriptResult {
  readonly exitCode: number | undefined
  readonly warnings: readonly string[]
}

/** Runs a script that calls tar, and streams its output to `sink`. Fails like `tarWarnings`, or with `not-supported`. */
export function runTarScript(
  program: Program,
  programs: Programs,
  sink: Sink,
  reading: TarReading = {},
  input?: Buffer,
): ResultAsync<ScriptResult, Failure> {
  async function run(): Promise<Result<ScriptResult, Failure>> {
    const starting = input === undefined ? startWithoutInput(program, programs) : programs.start(program)
    const script = withAllMessages(await starting)
    const {stdin, stdout} = script.process
    if (input !== undefined) stdin.end(input)

    // Node discards the unread output of a program that exits, unless there is a listener.
    stdout.on('readable', () => {})
    async function* output(): Chunks {
      yield* stdout as Chunks
    }

    const consumed = await ResultAsync.fromThrowable(sink, (error) => (error as Error).message)(output())
    const isCutOff = consumed.isErr() && !stdout.readableEnded
    if (isCutOff) {
      script.stop()
      stdout.destroy()
    }

    const ended = await script.ended
    if (ended.code === UNSUPPORTED) {
      return fail(
        'not-supported',
        `cannot list files on ${program.host?.destination ?? 'this machine'}: ${ended.stderr}`,
      )
    }

    const warnings = isCutOff ? ok([]) : tarWarnings(program, ended, reading)
    if (warnings.isErr()) return err(warnings.error)
    if (consumed.isErr()) return fail('not-supported', consumed.error)
    return ok({exitCode: ended.code, warnings: warnings.value})
  }

  return new ResultAsync(run())
}
