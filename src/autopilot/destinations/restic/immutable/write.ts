import os from 'node:os'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {Sink, Stream} from '../../../core/drivers/payload.js'
import {measure, type Measured} from '../../../core/programs/streams.js'
import type {Receipt} from '../../../core/state/catalog-records.js'
import type {SigningKey} from '../../signing.js'
import {backupTags, CHECKSUM, signedInAdvance, streamFile, type SnapshotRecord} from '../snapshots.js'
import {writeStream, type WriteContext} from '../write.js'

/**
 * Uploads a stream to an immutable restic repository. Tags cannot be changed there later, so the snapshot gets its
 * final tags and signature right away. An incomplete stream creates no snapshot.
 * Fails with `not-supported` if there is no stream, or like `writeStream`.
 * @param receipt the backup's metadata. The stream is read twice, first to measure it, unless it is a guest's archive
 * with a known `sizeBytes`.
 */
export function writeFinal(
  writing: WriteContext,
  stream: Stream | undefined,
  receipt: Omit<Receipt, 'id' | 'sizeBytes'> & {readonly sizeBytes: number | undefined},
  key: SigningKey | undefined,
): ResultAsync<{readonly record: SnapshotRecord; readonly warnings: readonly string[]}, Failure> {
  return safeTry(async function* () {
    const {label, service} = writing
    if (stream === undefined) {
      return fail(
        'not-supported',
        `this backup of ${service} has a format that an immutable restic repository cannot store`,
      )
    }

    const isMeasured = !stream.isOpaque || receipt.sizeBytes === undefined
    const measured = isMeasured ? yield* measureStream(stream) : undefined
    const sha256 = stream.isOpaque ? undefined : measured?.sha256
    const tags = backupTags(service, {...receipt, sizeBytes: receipt.sizeBytes ?? measured?.bytes ?? 0}, stream)
    if (sha256 !== undefined) tags.push(`${CHECKSUM}=${sha256}`)

    const hostname = label.computer ?? os.hostname()
    const planned = {hostname, paths: [streamFile(service)], time: new Date(label.time).toISOString()}
    const finalTags = signedInAdvance(planned, tags, key)
    const {record, warnings} = yield* writeStream(
      {...writing, label: {...label, computer: hostname}, finalTags},
      sha256 === undefined ? stream : unchanged(stream, sha256),
    )
    return ok({record, warnings})
  })
}

function measureStream(
  stream: Stream,
  sink?: Sink,
): ResultAsync<Measured & {readonly warnings: readonly string[]}, Failure> {
  let measured = {sha256: '', bytes: 0}
  return stream
    .read(async (bytes) => {
      measured = await measure(bytes, sink)
    })
    .map((warnings) => ({...measured, warnings}))
}

/** Makes a read fail if its data differs from the signed checksum, because such a snapshot could never be restored. */
function unchanged(stream: Stream, expected: string): Stream {
  const read: Stream['read'] = (sink) =>
    measureStream(stream, sink).andThen(({sha256, warnings}) =>
      sha256 === expected ? ok(warnings) : fail('task-failed', 'the backup changed while it was being copied'),
    )
  return {...stream, read}
}
