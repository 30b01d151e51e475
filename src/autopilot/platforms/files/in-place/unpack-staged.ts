import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Stream} from '../../../core/drivers/payload.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {ARCHIVE_END, type Take, type TarEntry} from '../../../core/programs/tar-entries.js'
import {unpackingProgram} from '../../../core/programs/tar.js'
import {isReplicaAtFault} from '../unpack.js'
import {encodeEntry, unpack} from './contents.js'
import type {Host} from './host.js'

/** An entry of an archive, and the folder on the host below which it is extracted. */
export interface RoutedEntry {
  readonly folder: string
  readonly entry: TarEntry
  readonly take: Take
}

/**
 * Extracts an archive into several folders, and reads it only once. Consecutive entries for the same folder share one
 * tar process. Fails like `extractFrom`.
 */
export function unpackToFolders(
  host: Host,
  stream: Stream,
  route: (bytes: Chunks) => AsyncGenerator<RoutedEntry>,
): ResultAsync<unknown, Failure> {
  let tarFailure: Failure | undefined
  const read = stream.read(async (bytes) => {
    const entries = route(bytes)
    let next = await entries.next()
    let readError: Error | undefined

    async function* archiveFor(folder: string): Chunks {
      try {
        while (!next.done && next.value.folder === folder) {
          yield* encodeEntry(next.value.entry, next.value.take)
          next = await entries.next()
        }
      } catch (error) {
        readError = error as Error
        throw error
      }

      yield ARCHIVE_END
    }

    while (!next.done) {
      const {folder} = next.value
      const unpacked = await unpack(archiveFor(folder), unpackingProgram(folder, host.host), host)
      // The stream needs its own error back, to tell damage from other failures.
      if (readError !== undefined) throw readError
      if (unpacked.isErr()) {
        tarFailure = unpacked.error
        throw new Error(tarFailure.message)
      }
    }
  })
  return read.mapErr((failed) => (isReplicaAtFault(failed) ? failed : (tarFailure ?? failed)))
}
