import {fstatSync} from 'node:fs'
import {mkdtemp, open, rm, type FileHandle} from 'node:fs/promises'
import os from 'node:os'
import path from 'node:path'
import {ok, ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {ByteSource} from '../../domain/text/bytes.js'
import {asBytes} from './local-file.js'
import type {Runtime} from './runtime.js'

/** Data to upload. Call `close` after the upload, even if it failed. */
export interface UploadSource extends ByteSource {
  /** True if the data can be read more than once. */
  readonly repeatable: boolean
  close(): Promise<void>
}

export interface SourceOptions {
  /** Size of the data from a pipe. */
  readonly sizeBytes?: number | undefined
  readonly signal: AbortSignal
  /** Called if a pipe must be buffered completely before the upload. */
  readonly onSpool?: (folder: string) => void
}

/** Size of a buffer. There are two: one is filled while the other is sent. */
export const PIECE_BYTES = 512 * 1024

/**
 * Opens a file, or stdin for `-`. Uploads need the size first, so stdin is buffered in a temporary file unless its size
 * is given. Fails with `not-found` for a missing file, with `usage` for other unusable input, with `no-capacity` if the
 * temporary folder is full, and with `interrupted`.
 */
export function uploadSource(
  runtime: Runtime,
  file: string,
  options: SourceOptions,
): ResultAsync<UploadSource, Failure> {
  return ResultAsync.fromPromise(
    file === '-' ? fromStdin(runtime, options) : fromFile(runtime, file, options),
    (error) => cannotRead(file === '-' ? 'stdin' : `"${file}"`, error),
  ).andThen((result) => result)
}

async function fromFile(
  runtime: Runtime,
  file: string,
  options: SourceOptions,
): Promise<Result<UploadSource, Failure>> {
  const handle = await open(path.resolve(runtime.cwd, file), 'r')
  const stats = await handle.stat()
  if (stats.isFile() && options.sizeBytes !== undefined && options.sizeBytes !== stats.size) {
    await handle.close()
    return fail('usage', `"${file}" has ${stats.size} bytes, but --size is ${options.sizeBytes}`, {
      hint: 'Omit --size: it is only needed for stdin',
    })
  }

  if (stats.isFile()) return ok(fileSource(handle, stats.size))
  if (stats.isDirectory()) {
    await handle.close()
    return fail('usage', `"${file}" is a folder`, {hint: 'Use a single file'})
  }

  // The path is a named pipe, or a process substitution such as `<(…)`.
  return fromStream(handle.createReadStream({autoClose: false}), () => handle.close(), options)
}

async function fromStdin(runtime: Runtime, options: SourceOptions): Promise<Result<UploadSource, Failure>> {
  const {stdin} = runtime
  if (stdin.isTTY) {
    return fail('usage', 'no data on stdin', {hint: 'Pipe a file to stdin, or use a file name instead of -'})
  }

  const known = options.sizeBytes ?? plainFileSize(stdin.fd)
  return fromStream(stdin, async () => stdin.destroy?.(), {...options, sizeBytes: known})
}

/** Returns the size of stdin if it is a regular file, as with `< debian.iso`. */
function plainFileSize(fd: number | undefined): number | undefined {
  if (fd === undefined) return undefined

  const stats = fstatSync(fd)
  return stats.isFile() ? stats.size : undefined
}

/** Saves a stream of unknown size to a temporary file. Fails with `no-capacity` or `interrupted`; throws read errors. */
export async function fromStream(
  stream: AsyncIterable<Uint8Array | string>,
  close: () => Promise<void>,
  {onSpool, signal, sizeBytes}: SourceOptions,
): Promise<Result<UploadSource, Failure>> {
  if (sizeBytes !== undefined) return ok({sizeBytes, repeatable: false, pieces: () => asBytes(stream), close})

  const folder = await mkdtemp(path.join(os.tmpdir(), 'homelab-upload-'))
  const handle = await open(path.join(folder, 'stdin'), 'wx+', 0o600)
  try {
    // Delete the file immediately, or after use if the system does not support that.
    await rm(folder, {recursive: true}).catch(() => {})
    onSpool?.(os.tmpdir())
    let written = 0
    for await (const bytes of asBytes(stream)) {
      if (signal.aborted) {
        await handle.close()
        return fail('interrupted', 'interrupted while reading stdin; nothing was sent')
      }

      for (let at = 0; at < bytes.length;) at += (await handle.write(bytes, at)).bytesWritten

      written += bytes.length
    }

    const source = fileSource(handle, written)
    return ok({
      ...source,
      async close() {
        await source.close()
        await rm(folder, {force: true, recursive: true})
      },
    })
  } catch (error) {
    await handle.close()
    await rm(folder, {force: true, recursive: true})
    const {code} = error as NodeJS.ErrnoException
    if (code !== 'ENOSPC') throw error
    return fail('no-capacity', `not enough space in ${os.tmpdir()} to buffer stdin`, {
      hint: 'To upload without a temporary file, give its size, e.g. --size 3GiB; or set TMPDIR to a folder with more space',
    })
  } finally {
    await close()
  }
}

function fileSource(handle: FileHandle, sizeBytes: number): UploadSource {
  return {sizeBytes, repeatable: true, pieces: () => piecesOf(handle), close: () => handle.close()}
}

/** Reads one piece ahead, and alternates between two buffers. */
async function* piecesOf(handle: FileHandle): AsyncGenerator<Uint8Array> {
  const buffers = [Buffer.allocUnsafeSlow(PIECE_BYTES), Buffer.allocUnsafeSlow(PIECE_BYTES)] as const
  const read = (turn: 0 | 1, from: number) => {
    const reading = handle.read(buffers[turn], 0, PIECE_BYTES, from)
    // A read error is handled when the piece is used, which may be later or never.
    reading.catch(() => {})
    return reading
  }

  let turn: 0 | 1 = 0
  let at = 0
  let next = read(turn, at)
  for (;;) {
    const {bytesRead} = await next
    if (bytesRead === 0) return

    const piece = buffers[turn].subarray(0, bytesRead)
    at += bytesRead
    turn = turn === 0 ? 1 : 0
    next = read(turn, at)
    yield piece
  }
}

function cannotRead(what: string, error: unknown): Failure {
  const {code, message} = error as NodeJS.ErrnoException
  return failure(code === 'ENOENT' ? 'not-found' : 'usage', `cannot read ${what}: ${code ?? message}`, {
    hint: 'Check the path and its permissions',
  })
}
