/** Makes the copies of Proxmox VE guests incremental, by removing what differs between two archives of the same data. */

import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {DamagedArchiveError} from '../../../domain/backup/damage.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {damagedOriginal, type Sink, type Stream} from '../../core/drivers/payload.js'
import type {Chunks} from '../../core/programs/streams.js'
import {REWRITES, type Rewrite} from './formats.js'

/**
 * Stores a vzdump archive in the form that restic deduplicates. If its format is not understood, stores it unchanged,
 * and adds a warning. Fails with `damagedOriginal`, or like `write`, also if the archive cannot be read.
 * @param write stores a stream, and leaves no backup if its read fails
 * @param isRestorable true if a restore test has refuted damage, so that our reader must be wrong about this archive
 */
export function writeGuestArchive<T extends {readonly warnings: readonly string[]}>(
  archive: Stream,
  write: (stream: Stream) => ResultAsync<T, Failure>,
  isRestorable = false,
): ResultAsync<T, Failure> {
  const rewrite = REWRITES[archive.format]
  if (rewrite === undefined) return write(archive)

  let obstacle: Error | undefined
  const read: Stream['read'] = (sink) =>
    readRewritten(archive, rewrite, sink, (error) => {
      obstacle = error
    })
  return write({...archive, read}).orElse((failed) => {
    if (obstacle === undefined) return err(failed)
    if (obstacle instanceof DamagedArchiveError && !isRestorable) return err(damagedOriginal(obstacle.message))

    const warning = `the archive was copied unchanged, which uploads most of it again: ${obstacle.message}. If you do not expect that, test a restore of this backup`
    return write(archive).map((written) => ({...written, warnings: [...written.warnings, warning]}))
  })
}

/** @param onObstacle called if the read fails because of `rewrite`, and not because of the archive's source or `sink` */
function readRewritten(
  archive: Stream,
  rewrite: Rewrite,
  sink: Sink,
  onObstacle: (error: Error) => void,
): ResultAsync<readonly string[], Failure> {
  let source: 'open' | 'ended' | 'failed' = 'open'
  let errorAtEnd: Error | undefined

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
      if (source === 'open') onObstacle(error as Error)
      if (source !== 'ended') throw error

      // A cut connection looks like an incomplete archive. Only the result of the read tells them apart.
      errorAtEnd = error as Error
    }
  }

  function checkEnd(warnings: readonly string[]): Result<readonly string[], Failure> {
    if (errorAtEnd === undefined) return ok(warnings)

    onObstacle(errorAtEnd)
    return fail('task-failed', errorAtEnd.message)
  }

  return archive.read((chunks) => sink(rewritten(chunks))).andThen(checkEnd)
}
