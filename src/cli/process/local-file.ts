import {createReadStream} from 'node:fs'
import {open, rename, rm, stat, type FileHandle} from 'node:fs/promises'
import path from 'node:path'
import {ok, ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {Runtime} from './runtime.js'

/** A file on this machine, or stdin for `-`. */
export interface LocalSource {
  /** File name without its folder; absent for stdin. */
  readonly name?: string
  readonly isExecutable?: boolean
  readonly bytes: AsyncIterable<Uint8Array>
}

/**
 * Opens a local file, or stdin for `-`. Fails with `not-found` if the file is missing, and with `usage` if it is a
 * folder or unreadable.
 */
export function localSource(runtime: Runtime, file: string): ResultAsync<LocalSource, Failure> {
  if (file === '-') return new ResultAsync(Promise.resolve(ok({bytes: asBytes(runtime.stdin)})))

  const full = path.resolve(runtime.cwd, file)
  return ResultAsync.fromPromise(stat(full), (error) => cannot('read', file, error)).andThen(
    (stats): Result<LocalSource, Failure> =>
      stats.isDirectory()
        ? fail('usage', `"${file}" is a folder`, {
            hint: 'To copy a folder, pack it with tar and pipe it to exec',
          })
        : ok({
            name: path.basename(full),
            isExecutable: stats.isFile() && (stats.mode & 0o100) !== 0,
            bytes: createReadStream(full),
          }),
  )
}

/** Writes a file on this machine. The file appears only after `commit`. */
export interface LocalSink {
  write(bytes: Uint8Array): Promise<void>
  commit(): ResultAsync<void, Failure>
  /** Cancels writing and removes temporary files. */
  discard(): Promise<void>
}

interface OpenedSink {
  readonly sink: LocalSink
  readonly path: string
  /** True if `commit` would overwrite an existing file. */
  readonly replacesFile: boolean
}

/**
 * Writes to a file, or to stdout for `-`. In a folder, the file gets the name of the source. Existing files are
 * replaced atomically and keep their mode; pipes and devices are written directly. Fails with `usage` if the file
 * cannot be written.
 */
export function localSink(runtime: Runtime, file: string, sourceName: string): ResultAsync<OpenedSink, Failure> {
  if (file === '-') {
    return new ResultAsync(Promise.resolve(ok({sink: stdoutSink(runtime), path: '-', replacesFile: false})))
  }

  return ResultAsync.fromPromise(openSink(runtime, file, sourceName), (error) => cannot('write', file, error))
}

async function openSink(runtime: Runtime, file: string, sourceName: string): Promise<OpenedSink> {
  const given = path.resolve(runtime.cwd, file)
  const existing = await statOf(given)
  const full = existing?.isDirectory() ? path.join(given, sourceName) : given
  const old = full === given ? existing : await statOf(full)
  const direct = old !== undefined && !old.isFile()
  const part = `${full}.homelab-${runtime.random().toString(36).slice(2, 10)}`
  const handle = direct
    ? await open(full, 'w')
    : await open(part, 'wx', old === undefined ? undefined : old.mode & 0o777)
  return {path: full, replacesFile: old?.isFile() ?? false, sink: fileSink(handle, direct ? undefined : {part, full})}
}

function fileSink(
  handle: FileHandle,
  replacing: {readonly part: string; readonly full: string} | undefined,
): LocalSink {
  return {
    async write(bytes) {
      await handle.writeFile(bytes)
    },
    commit() {
      const done = async (): Promise<void> => {
        await handle.close()
        if (replacing) await rename(replacing.part, replacing.full)
      }

      return ResultAsync.fromPromise(done(), (error) => cannot('write', replacing?.full ?? 'the file', error))
    },
    async discard() {
      await handle.close().catch(() => {})
      if (replacing) await rm(replacing.part, {force: true})
    },
  }
}

function stdoutSink(runtime: Runtime): LocalSink {
  return {
    write: async (bytes) => runtime.stdout.write(bytes),
    commit: () => new ResultAsync(Promise.resolve(ok(undefined))),
    discard: async () => {},
  }
}

async function statOf(file: string) {
  return stat(file).catch(() => undefined)
}

/** Encodes the text chunks of a stream as UTF-8. */
export async function* asBytes(source: AsyncIterable<Uint8Array | string>): AsyncGenerator<Uint8Array> {
  for await (const chunk of source) yield typeof chunk === 'string' ? Buffer.from(chunk) : chunk
}

function cannot(verb: 'read' | 'write', file: string, error: unknown): Failure {
  const {code, message} = error as NodeJS.ErrnoException
  return failure(
    code === 'ENOENT' && verb === 'read' ? 'not-found' : 'usage',
    `cannot ${verb} "${file}": ${code ?? message}`,
    {
      hint: 'Check the path and its permissions; use - for stdin and stdout',
    },
  )
}
