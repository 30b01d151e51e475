import os from 'node:os'
import {ok, okAsync, safeTry} from 'neverthrow'
import {fail} from '../../../../domain/failure.js'
import type {Async, Stream} from '../../../core/drivers/payload.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import type {SigningKey} from '../../signing.js'
import {backupTags, signedInAdvance, streamFile, type SnapshotRecord} from '../snapshots.js'
import {writeStream, type WriteContext} from '../write.js'

/**
 * Uploads a stream to an immutable restic repository. Tags cannot be changed there later, so the snapshot gets its
 * final tags and signature right away. An incomplete stream creates no snapshot.
 * Fails with `not-supported` if there is no stream, or like `writeStream`.
 * @param receipt the backup's metadata. Without `sizeBytes`, the stream is read twice: first to measure it.
 */
export function writeFinal(
  writing: WriteContext,
  stream: Stream | undefined,
  receipt: Omit<Receipt, 'id' | 'sizeBytes'> & {readonly sizeBytes: number | undefined},
  key: SigningKey | undefined,
): Async<{readonly record: SnapshotRecord; readonly warnings: readonly string[]}> {
  return safeTry(async function* () {
    const {label, service} = writing
    if (stream === undefined)
      return fail(
        'not-supported',
        `this backup of ${service} has a format that an immutable restic repository cannot store`,
      )
    const sizeBytes = yield* receipt.sizeBytes === undefined ? lengthOf(stream) : okAsync(receipt.sizeBytes)
    const hostname = label.computer ?? os.hostname()
    const planned = {hostname, paths: [streamFile(service)], time: new Date(label.time).toISOString()}
    const finalTags = signedInAdvance(planned, backupTags(service, {...receipt, sizeBytes}, stream), key)
    const {record, warnings} = yield* writeStream(
      {...writing, label: {...label, computer: hostname}, finalTags},
      stream,
    )
    return ok({record, warnings})
  })
}

function lengthOf(stream: Stream): Async<number> {
  let length = 0
  return stream
    .read(async (bytes) => {
      for await (const chunk of bytes) length += chunk.length
    })
    .map(() => length)
}
