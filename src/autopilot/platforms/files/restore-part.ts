import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {ResultAsync, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {sinkFailure, withCleanup, type Async, type Payload, type Stream} from '../../core/drivers/payload.js'
import type {BackupPart} from '../../core/drivers/restorer.js'
import type {Programs} from '../../core/programs/program.js'
import {subtreeOf} from '../../core/programs/tar-subtree.js'
import {freeBytes} from '../../core/backup-folder.js'
import type {AutopilotState} from '../../core/state/state.js'
import {discardFolder, processFolder, TEMPORARY} from './temporary.js'
import {tarOf, tryFiles} from './unpack.js'

/** An upper estimate for the headers and padding of one file in a tar archive. */
const OVERHEAD_BYTES = 4096

/**
 * Returns a backup, or one file or folder in it, as a tar stream. Fails with `not-supported` if the backup is in
 * another format.
 */
export function tarOfPart(payload: Payload, id: string, part: BackupPart | undefined): Result<Stream, Failure> {
  return tarOf(payload, id).map((stream) => {
    if (part === undefined) return stream
    const read: Stream['read'] = (sink) => stream.read((bytes) => sink(subtreeOf(bytes, part)))
    return stream.subtree?.(part.path) ?? {format: 'tar', read}
  })
}

/** Returns the directories above an absolute path, from `/` downwards. */
export function parentsOf(file: string): string[] {
  const parent = path.dirname(file)
  return parent === file ? [] : [...parentsOf(parent), parent]
}

/**
 * Saves one file or folder from a backup to a temporary tar file, so that the `use` callback can read it twice with
 * only one download. If the disk has too little free space, the data is streamed instead. Returns the failures of
 * `tryFiles`, the stream and the callback.
 */
export function withLocalCopy<T>(
  stream: Stream,
  {files, sizeBytes}: BackupPart,
  {programs, state}: {readonly programs: Programs; readonly state: AutopilotState},
  use: (stream: Stream) => Async<T>,
): Async<T> {
  if (sizeBytes + files * OVERHEAD_BYTES > (freeBytes(TEMPORARY) ?? 0) / 2) return use(stream)
  return tryFiles(`write to ${TEMPORARY}`, () => processFolder(state)).andThen((folder) => {
    const file = path.join(folder, 'part.tar')
    const read: Stream['read'] = (sink) =>
      ResultAsync.fromPromise(sink(fs.createReadStream(file)), sinkFailure).map(() => [])
    const used = stream
      .read((bytes) => pipeline(bytes, fs.createWriteStream(file)))
      .andThen(() => use({format: 'tar', read}))
    return withCleanup(used, () => discardFolder(folder, programs))
  })
}
