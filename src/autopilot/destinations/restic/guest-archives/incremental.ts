/** Makes the copies of Proxmox VE guests incremental, by removing what differs between two archives of the same data. */

import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {dictionary} from '../../../../domain/dictionary.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Sink, Stream} from '../../../core/drivers/payload.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {withoutAccessTimes, withoutProcessIds} from '../../../core/programs/tar-format.js'
import {sortVma} from './sort-vma.js'

/** Throws if it does not understand its input. */
type Rewrite = (chunks: Chunks) => Chunks

const REWRITES = dictionary<Rewrite>({
  vma: (chunks) => sortVma(chunks),
  tar: (chunks) => withoutProcessIds(withoutAccessTimes(chunks)),
})

/**
 * Stores a vzdump archive in the form that restic deduplicates. If it cannot be rewritten, stores it unchanged, and adds
 * a warning. Fails like `write`, also if the archive cannot be read.
 * @param write stores a stream, and leaves no backup if its read fails
 */
export function writeGuestArchive<T extends {readonly warnings: readonly string[]}>(
  archive: Stream,
  write: (stream: Stream) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const rewrite = REWRITES[archive.format]
  if (rewrite === undefined) return write(archive)

  let obstacle: string | undefined
  const read: Stream['read'] = (sink) =>
    readRewritten(archive, rewrite, sink, (reason) => {
      obstacle = reason
    })
  return write({...archive, read}).orElse((failed) => {
    if (obstacle === undefined) return err(failed)

    const warning = `the archive was copied unchanged, which uploads most of it again: ${obstacle}. If you do not expect that, test a restore of this backup`
    return write(archive).map((written) => ({...written, warnings: [...written.warnings, warning]}))
  })
}

/** @param onObstacle called if the read fails because of `rewrite`, and not because of the archive's source or `sink` */
function readRewritten(
  archive: Stream,
  rewrite: Rewrite,
  sink: Sink,
  onObstacle: (reason: string) => void,
): ResultAsync<readonly string[], Failure> {
  let source: 'open' | 'ended' | 'failed' = 'open'
  let reasonAtEnd: string | undefined

  async function* watched(chunks: Chunks): Chunks {
    try {
      yield* chunks
      source = 'ended'
    } catch (error) {
      source = 'failed'
      throw error
    }
  }

  async function* rewritten(chunks: Chunks): Chunks {
    try {
      yield* rewrite(watched(chunks))
    } catch (error) {
      const {message} = error as Error
      if (source === 'open') onObstacle(message)
      if (source !== 'ended') throw error

      // A cut connection looks like an incomplete archive. Only the result of the read tells them apart.
      reasonAtEnd = message
    }
  }

  function checkEnd(warnings: readonly string[]): Result<readonly string[], Failure> {
    if (reasonAtEnd === undefined) return ok(warnings)

    onObstacle(reasonAtEnd)
    return fail('task-failed', reasonAtEnd)
  }

  return archive.read((chunks) => sink(rewritten(chunks))).andThen(checkEnd)
}
