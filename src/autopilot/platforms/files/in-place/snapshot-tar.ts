import {err, ok, ResultAsync} from 'neverthrow'
import {sinkFailure, type Sink, type Snapshot, type SnapshotEntry, type Stream} from '../../../core/drivers/payload.js'
import {ARCHIVE_END, encodeHeader, type Take} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {isReplicaAtFault} from '../unpack.js'
import {encodeEntry} from './contents.js'
import type {DesiredFile} from './tree.js'

/**
 * Returns the changed files at or below a path of a restic snapshot as a tar stream. Unlike `restic dump`, it has their exact
 * times, hard links and FIFOs. Reading fails like `snapshot.read`, and like the sink.
 */
export function snapshotAsTar(
  snapshot: NonNullable<Snapshot['files']>,
  top: string,
  wantedAt: (path: ByteString) => DesiredFile | undefined,
): Stream {
  async function read(sink: Sink) {
    let closePipe: (reason: unknown) => void
    const pipe = new TransformStream<Uint8Array, Uint8Array>({
      start(controller) {
        closePipe = (reason) => controller.error(reason)
      },
    })
    const writer = pipe.writable.getWriter()
    const firstNames = new Map<string, ByteString>()

    async function write(entry: SnapshotEntry, take: Take | undefined): Promise<void> {
      const {path, type} = entry
      const wanted = wantedAt(path)
      if (wanted === undefined || wanted.state === 'same') return

      const {linkGroup} = wanted
      const first = firstNames.get(linkGroup ?? '')
      if (first !== undefined) return writer.write(encodeHeader({...entry, type: 'link', link: `.${first}`, size: 0}))
      if (type !== 'file') return writer.write(encodeHeader(entry))
      if (take === undefined) throw new Error(`restic cannot export ${toText(path)}`)
      if (linkGroup !== undefined) firstNames.set(linkGroup, path)

      for await (const chunk of encodeEntry(entry, take)) await writer.write(chunk)
    }

    const consumed = ResultAsync.fromPromise(sink(pipe.readable), sinkFailure).orTee((failed) =>
      closePipe(new Error(failed.message)),
    )
    const produced = await snapshot.read(top, write)
    if (produced.isErr()) {
      closePipe!(new Error(produced.error.message))
      // If the sink failed first, it has caused this failure.
      const {error} = produced
      return consumed.mapErr((failed) => (isReplicaAtFault(error) ? error : failed)).andThen(() => err(error))
    }

    // The sink may stop reading before the end of the archive, and reports its own errors.
    void Promise.allSettled([writer.write(ARCHIVE_END), writer.close()])
    return consumed.andThen(() => ok([]))
  }

  return {format: 'tar', read: (sink) => new ResultAsync(read(sink))}
}
