import {ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {sinkFailure, type Sink, type Stream} from '../../core/drivers/payload.js'
import {startWithoutInput} from '../../core/programs/long-command.js'
import {isWithin} from '../../core/programs/paths.js'
import {type Program, type Programs, type Running} from '../../core/programs/program.js'
import {metered} from '../../core/programs/progress.js'
import type {Chunks} from '../../core/programs/streams.js'
import {checkTar} from '../../core/programs/system.js'
import {toBytes, withoutProcessIds, type TarHeader} from '../../core/programs/tar-format.js'
import {absoluteName, ArchiveEnd} from '../../core/programs/tar.js'
import {refusesOption, tarWarnings, withAllMessages, type TarReading} from './tar-messages.js'

/**
 * The tar option that sorts files by name, so that the archive is reproducible. GNU tar before 1.28 lacks it. We then
 * fall back to the filesystem's order, which rarely changes.
 */
const SORTED = '--sort=name'

interface Reading extends TarReading {
  /** The paths to back up. A read fails with `refused` if the host sends an entry outside of them. Default: `/`. */
  readonly tops?: readonly string[]
}

/**
 * Returns the output of a tar program as a stream. Each read of the stream runs tar again, and gives the same bytes as
 * long as the files have not changed.
 * @param prefix an archive on the same host whose entries come first. It must end right after its end marker.
 */
export function tarStream(program: Program, programs: Programs, reading: Reading = {}, prefix?: string): Stream {
  return {format: 'tar', read: (sink) => new ResultAsync(readTar(program, programs, sink, reading, prefix))}
}

async function readTar(
  program: Program,
  programs: Programs,
  sink: Sink,
  reading: Reading,
  prefix: string | undefined,
): Promise<Result<string[], Failure>> {
  let tar = await start(
    prefix === undefined ? {...program, args: [SORTED, ...program.args]} : appendedTo(prefix, program),
    programs,
  )
  async function* output(): Chunks {
    let isSilent = true
    for await (const chunk of tar.process.stdout as Chunks) {
      isSilent = false
      yield chunk
    }

    if (!isSilent || !refusesOption((await tar.ended).stderr, SORTED)) return

    tar = await start(program, programs)
    yield* tar.process.stdout as Chunks
  }

  const tops = (reading.tops ?? ['/']).map((top) => absoluteName(toBytes(top)))
  let isForeign = false
  function checkPath({raw}: TarHeader): void {
    const path = absoluteName(raw.name)
    isForeign ||= !tops.some((top) => isWithin(path, top))
  }

  const end = new ArchiveEnd()
  let isConsumed = false
  let hasEntries = false
  async function* bytes(): Chunks {
    for await (const chunk of withoutProcessIds(output(), checkPath)) {
      end.update(chunk)
      hasEntries ||= chunk.some((byte) => byte !== 0)
      yield chunk
    }

    isConsumed = true
  }

  const stored = await ResultAsync.fromThrowable(sink, sinkFailure)(metered(bytes()))
  if (!isConsumed) {
    tar.stop()
    tar.process.stdout.destroy()
    await tar.ended
    // The destination stopped reading, which killed tar. Report the destination's failure instead of tar's.
    return stored.andThen(() => fail('task-failed', 'the destination stopped reading before the end of the archive'))
  }

  // Report tar's failure first, because it may be the reason why the destination rejected the archive.
  const warnings = tarWarnings(program, await tar.ended, reading)
  if (warnings.isErr()) return warnings
  if (isForeign) return fail('refused', 'the host sent a file outside of the paths to back up')
  if (!end.isComplete) {
    // bsdtar and BusyBox reject an option with exit code 1, which for GNU tar only means that a file has changed.
    const isGnu = await checkTar(programs, program.host)
    return isGnu.andThen(() => fail('check-failed', 'the archive is incomplete: its end is missing'))
  }

  // Reject a tar archive with no entries. Even an empty folder produces one entry, so something must have gone wrong.
  if (!hasEntries) return fail('check-failed', 'tar wrote an empty archive')
  return stored.andThen(() => warnings)
}

function appendedTo(archive: string, program: Program): Program {
  const script = 'head -c -1024 -- "$0" || exit 3; exec "$@"'
  return {...program, command: 'sh', args: ['-c', script, archive, program.command, ...program.args]}
}

async function start(program: Program, programs: Programs): Promise<Running> {
  // Local programs print English messages anyway, but a remote host uses its own language.
  const english = {...program, command: 'env', args: ['LANGUAGE=C', program.command, ...program.args]}
  const running = withAllMessages(await startWithoutInput(program.host === undefined ? program : english, programs))
  // Add an empty listener. Without one, Node discards the output if the program exits before the backup destination
  // starts reading.
  running.process.stdout.on('readable', () => {})
  return running
}
