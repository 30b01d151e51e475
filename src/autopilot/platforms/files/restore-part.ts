import fs from 'node:fs'
import path from 'node:path'
import {pipeline} from 'node:stream/promises'
import {err, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {openBackup, readFileList} from '../../backup/lookup.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FileQuery} from '../../core/drivers/destination.js'
import {PackedEntries} from '../../core/drivers/packed-entries.js'
import {sinkFailure, withCleanup, type Payload, type Stream} from '../../core/drivers/payload.js'
import type {BackupPart} from '../../core/drivers/restorer.js'
import {isLossy} from '../../core/programs/file-names.js'
import {collectGarbage} from '../../core/programs/garbage.js'
import {isWithin} from '../../core/programs/paths.js'
import {subtreeOf} from '../../core/programs/tar-subtree.js'
import {absoluteName} from '../../core/programs/tar.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Backup, FileEntry} from '../../core/state/catalog-records.js'
import {chooseWorkFolder} from '../../core/work-folder.js'
import {discardFolder, processFolder} from './temporary.js'
import {filesInTar, tarOf, tryFiles} from './unpack.js'

/** An upper estimate for the headers and padding of one file in a tar archive. */
const OVERHEAD_BYTES = 4096

/** Lists the files in a file backup or a container backup. Fails with `not-supported` for disk images. */
export function listFiles(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  query: FileQuery,
): ResultAsync<readonly FileEntry[], Failure> {
  return safeTry(async function* () {
    const indexed = await readFileList(autopilot, service, backup, query)
    if (indexed.isOk() || indexed.error.kind !== 'not-supported') return indexed

    // A container backup is stored without a file list, so read the list from its tar archive.
    const {stream} = yield* openBackup(autopilot, service, backup)
    return stream?.format === 'tar' ? filesInTar((sink) => stream.read(sink), query) : err(indexed.error)
  })
}

/** Like `listFiles`, but keeps the list compressed, to save memory. */
export function listPacked(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  scope: Pick<FileQuery, 'paths'> = {},
): ResultAsync<PackedEntries, Failure> {
  collectGarbage()
  let packed = new PackedEntries()
  const query: FileQuery = {
    ...scope,
    onStart: () => (packed = new PackedEntries()),
    select: (file) => void packed.push(file),
  }
  return listFiles(autopilot, service, backup, query).map((unselected) => {
    for (const file of unselected) packed.push(file)
    return packed
  })
}

/** Describes a file or folder for a restore, given a file list that has everything in it. */
export function partOf(root: string, listed: Iterable<FileEntry>): BackupPart {
  const links = new Map<string, string>()
  const totals = {files: 0, sizeBytes: 0}
  for (const {link = '', path: file, sizeBytes = 0, type} of listed) {
    if (type === 'directory' || !isWithin(file, root)) continue

    totals.files++
    totals.sizeBytes += sizeBytes
    if (type !== 'link' || isLossy(file)) continue
    if (!isWithin(absoluteName(link), root)) links.set(absoluteName(link), file)
  }

  return {
    path: root,
    ...totals,
    ...(links.size > 0 && {outsideLinks: [...links].map(([stored, link]) => ({stored, link}))}),
  }
}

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

/**
 * Saves one file or folder from a backup to a temporary tar file, so that the `use` callback can read it twice with
 * only one download. If the disk has too little free space, the data is streamed instead. Returns the failures of
 * `tryFiles`, the stream and the callback.
 */
export function withLocalCopy<T>(
  stream: Stream,
  {files, sizeBytes}: BackupPart,
  autopilot: Autopilot,
  use: (stream: Stream) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const {programs, state} = autopilot
  return safeTry(async function* () {
    const work = await chooseWorkFolder(autopilot, {bytes: sizeBytes + files * OVERHEAD_BYTES, inodes: 2})
    if (work.shortage !== undefined) return use(stream)

    const folder = yield* tryFiles(`write to ${work.folder}`, () => processFolder(state, work.folder))
    const file = path.join(folder, 'part.tar')
    const read: Stream['read'] = (sink) =>
      ResultAsync.fromPromise(sink(fs.createReadStream(file)), sinkFailure).map(() => [])

    const used = stream
      .read((bytes) => pipeline(bytes, fs.createWriteStream(file)))
      .andThen(() => use({format: 'tar', read}))
    return withCleanup(used, () => discardFolder(folder, programs))
  })
}
