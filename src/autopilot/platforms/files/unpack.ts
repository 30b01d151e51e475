import {pipeline} from 'node:stream/promises'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import {fileCollector, type FileQuery} from '../../core/drivers/destination.js'
import type {Payload, ReadFailure, Sink, Stream} from '../../core/drivers/payload.js'
import {failureOfProgram, type Program, type Programs, type Running} from '../../core/programs/program.js'
import {listTar} from '../../core/programs/tar.js'
import type {FileEntry} from '../../core/state/catalog-records.js'

/** The error codes for writing to a pipe whose reader has exited. */
const CLOSED_PIPE: ReadonlySet<string | undefined> = new Set(['EPIPE', 'ERR_STREAM_PREMATURE_CLOSE'])

/** Returns the data of a backup as a tar stream. Fails with `not-supported` if the data is in another format. */
export function tarOf({stream}: Payload, id: string): Result<Stream, Failure> {
  return stream?.format === 'tar' ? ok(stream) : err(failure('not-supported', `cannot read the files in ${id}`))
}

/** Lists the files in a tar archive. The `read` function supplies the archive's bytes. Fails if `read` fails. */
export function filesInTar(
  read: (sink: Sink) => ResultAsync<unknown, Failure>,
  query?: FileQuery,
): ResultAsync<readonly FileEntry[], Failure> {
  const {add, files} = fileCollector(query)
  function onFile(file: FileEntry): void {
    query?.onScanned?.(file)
    add(file)
  }

  return read((bytes) => listTar(bytes, onFile)).map(() => files)
}

/**
 * Returns the error for a backup that contains a file outside the service's folders, which a restore must not write.
 */
export function foreignFile(
  file: string,
  service: string,
  hint: Prose = 'The backup may have been tampered with. To inspect the backup, restore it with --to DIR',
): Failure {
  const message = `the backup contains ${file}, which is outside of the folders of ${service}`
  return failure('refused', message, {hint, details: {reason: 'foreign-file'}})
}

/**
 * Pipes a stream into a program, and waits until the program has exited. Returns the failures of the stream and of
 * `Programs.run`.
 */
export function pipeInto(
  stream: Pick<Stream, 'read'>,
  program: Program,
  programs: Programs,
): ResultAsync<void, Failure> {
  const pipe = async (): Promise<Result<void, Failure>> => {
    // Start the program only when the backup's data arrives. If the backup cannot be opened, there is then no process
    // to clean up.
    const started: {running?: Running} = {}
    const read = await stream.read(async (bytes) => {
      const running = await programs.start(program)
      started.running = running
      running.process.stdout.resume()
      const {stdin} = running.process
      await pipeline(bytes, stdin).catch((error: NodeJS.ErrnoException) => {
        // Ignore a closed pipe, because tar can exit before it has read the archive's final padding. Its exit code
        // shows whether it succeeded.
        if (!CLOSED_PIPE.has(error.code)) throw error
      })
    })
    const failed = started.running && failureOfProgram(program, await started.running.ended)
    // Report the read failure first. An unreadable backup also makes the program fail, but only the read failure
    // explains why.
    if (read.isErr() && (failed === undefined || isReplicaAtFault(read.error))) return err(read.error)
    return failed === undefined ? ok() : err(failed)
  }

  return new ResultAsync(pipe())
}

/**
 * True if a backup could not be read because it is damaged or its destination is faulty. Another copy of the backup may
 * then still work.
 */
export function isReplicaAtFault({isUnreadable, kind}: ReadFailure): boolean {
  return kind === 'check-failed' || isUnreadable === true
}

/**
 * Runs filesystem operations, and converts an exception to a failure: `no-capacity` for a full disk, otherwise
 * `task-failed`.
 */
export function tryFiles<T>(what: string, operation: () => Promise<T> | T): ResultAsync<T, Failure> {
  return ResultAsync.fromPromise(Promise.resolve().then(operation), (error) => {
    const {code, message} = error as NodeJS.ErrnoException
    return failure(code === 'ENOSPC' ? 'no-capacity' : 'task-failed', `cannot ${what}: ${message}`)
  })
}
