import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {sinkFailure, type Sink, type Stream} from '../catalog/payload.js'
import {failureOfProgram, type Program, type Programs} from '../programs/program.js'
import {ArchiveEnd, TAR_ACCEPTED} from '../programs/tar.js'

/** Returns the output of a tar program as a stream. Each read starts the program again. */
export function tarStream(program: Program, programs: Programs): Stream {
  return {format: 'tar', read: (sink) => new ResultAsync(readTar(program, programs, sink))}
}

async function readTar(program: Program, programs: Programs, sink: Sink): Promise<Result<string[], Failure>> {
  const tar = programs.start(program)
  tar.process.stdin.end()
  const end = new ArchiveEnd()
  // Node discards the unread output of a program that exits, unless there is a listener. The sink may start reading late.
  tar.process.stdout.on('readable', () => {})
  let isConsumed = false
  let hasEntries = false
  async function* bytes(): AsyncGenerator<Uint8Array> {
    for await (const chunk of tar.process.stdout as AsyncIterable<Uint8Array>) {
      end.update(chunk)
      hasEntries ||= chunk.some((byte) => byte !== 0)
      yield chunk
    }

    isConsumed = true
  }

  const stored = await ResultAsync.fromThrowable(sink, sinkFailure)(bytes())
  if (!isConsumed) {
    tar.stop()
    tar.process.stdout.destroy()
    await tar.ended
    // tar was stopped here, so its own failure says nothing.
    return stored.andThen(() => fail('task-failed', 'the destination stopped reading before the end of the archive'))
  }

  const ended = await tar.ended
  // A sink that has read everything may have failed only because tar did, so tar's failure comes first.
  const failed = failureOfProgram(program, ended, TAR_ACCEPTED)
  if (failed !== undefined) return err(failed)
  if (!end.isComplete) return fail('check-failed', 'the archive is incomplete: its end is missing')
  // Even an empty folder has an entry, so this archive does not describe the source.
  if (!hasEntries) return fail('check-failed', 'tar wrote an empty archive')
  if (stored.isErr()) return err(stored.error)
  return ok(ended.code === 0 ? [] : [`files changed while they were read: ${ended.stderr}`])
}
