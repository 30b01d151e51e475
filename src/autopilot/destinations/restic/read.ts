import {err, errAsync, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import {fileCollector, type FileQuery} from '../../core/drivers/destination.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import {unreadable, type Payload, type Sink, type Snapshot} from '../../core/drivers/payload.js'
import {isPlainName, plainPart} from '../../core/programs/file-names.js'
import {isWithin} from '../../core/programs/paths.js'
import {namesFileIn, resticReports} from '../../core/programs/restic-messages.js'
import {measure} from '../../core/programs/streams.js'
import type {Damage, FileEntry} from '../../core/state/catalog-records.js'
import {filesInTar} from '../../platforms/files/unpack.js'
import type {DownloadConnection} from './download.js'
import {AT_ONCE, narrowPlan, type ExtractionPlan} from './extraction-plan.js'
import {entryOf, listNodes, type Node} from './file-list.js'
import {extractFiles, findHardLinks, readFiles} from './files.js'
import {indexedFiles, indexedStream, type SnapshotReader} from './mirror/read.js'
import type {OpenRepository} from './open.js'
import type {RepackCheck} from './repacking.js'
import type {Restic} from './restic.js'
import {CHECKSUM, contentsOf, FILES, INDEXED, streamFile, tagValue, type SnapshotRecord} from './snapshots.js'

/** A restic snapshot, with the details that `restic copy` needs to copy it to another repository. */
export interface ResticSnapshot extends Snapshot {
  readonly record: SnapshotRecord
  readonly restic: Restic
  readonly checkNotRepacked: RepackCheck | undefined
}

/** A restic snapshot that is about to be read, together with its repository. */
export interface SnapshotRead extends OpenRepository {
  readonly record: SnapshotRecord
  readonly service: string
  /** Undefined for a local repository. */
  readonly connection: DownloadConnection | undefined
  readonly onDamage: (damage: Damage) => void
  readonly readLocalIndex: SnapshotReader['readLocalIndex']
  /** Set if the snapshot is read without a lock. */
  readonly checkNotRepacked?: RepackCheck
}

/**
 * Opens a snapshot for reading as a stream, as individual files, or with `restic copy`. restic verifies all data as it
 * reads it.
 */
export function payloadOf(reading: SnapshotRead): Payload {
  const {record, repository} = reading
  const {restic} = repository
  const contents = contentsOf(record)
  const read = (sink: Sink): ResultAsync<readonly string[], Failure> => dump(reading, sink).map(() => [])
  // Offer only the stream, because its checksum is verified at the end and `restic copy` would skip that.
  if (tagValue(record, CHECKSUM) !== undefined) return {stream: {...contents, read}}

  const snapshot: ResticSnapshot = {record, restic, checkNotRepacked: reading.checkNotRepacked}
  if (contents.format === INDEXED) return {snapshot, stream: indexedStream(readerOf(reading))}
  if (contents.format !== FILES) return {snapshot, stream: {...contents, read}}

  return {snapshot: {...snapshot, files: filesOf(reading)}, stream: {format: 'tar', read}}
}

/**
 * Lists the files of a snapshot. For a tar stream, this reads all of its data. Fails with `check-failed` if the
 * snapshot is damaged. Also returns the failures of `Restic.run`.
 */
export function listSnapshotFiles(
  reading: SnapshotRead,
  query?: FileQuery,
): ResultAsync<readonly FileEntry[], Failure> {
  const {record, repository} = reading
  if (contentsOf(record).format === INDEXED) return indexedFiles(readerOf(reading), query)
  if (contentsOf(record).format !== FILES) return filesInTar((sink) => dump(reading, sink), query)

  const {add, files} = fileCollector(query)

  // When the user browses folder by folder, also list the parents of the backed-up paths. For a backup of /srv/app, `/`
  // must show `srv`.
  const roots = query?.isShallow ? ['/'] : [...record.paths, METADATA_FOLDER]
  function onNode(node: Node): void {
    const entry = entryOf(node, roots)
    if (entry !== undefined) add(entry)
  }

  // restic takes only plain names. `add` drops the other files of their folder.
  const {paths = []} = query ?? {}
  const scope = paths.every(isPlainName) ? query : {paths: paths.map(plainPart)}
  const listed = listNodes(repository.restic, record.id, onNode, scope)
  return listed.map(() => files).orElse((failed) => explain(reading, failed))
}

function filesOf(reading: SnapshotRead): NonNullable<Snapshot['files']> {
  const {connection, record} = reading
  const find = (pattern: string, sink: Sink) =>
    pipe(reading, ['find', '--json', `--snapshot=${record.id}`, '--', pattern], sink)
  // A restore in place reads the files before it extracts them, and so learns the pieces.
  let known: {readonly path: string; readonly plan: ExtractionPlan} = {path: '/', plan: AT_ONCE}
  return {
    hardLinks: () => findHardLinks(find),
    read: (path, onFile) =>
      readFiles(path, onFile, {
        isRemote: connection !== undefined,
        find,
        dump: (piece, sink, format) => dump(reading, sink, piece, format),
      }).map((plan) => {
        known = {path, plan}
      }),
    extract: (folder, paths = ['/']) =>
      safeTry(async function* () {
        const plan = paths.every((path) => isWithin(path, known.path)) ? known.plan : AT_ONCE
        for (const part of narrowPlan(plan, paths)) yield* extract(reading, folder, part)
        return ok()
      }),
  }
}

/** Runs `restic restore`, and repeats it after a lost connection. */
function extract(reading: SnapshotRead, folder: string, paths: readonly string[]): ResultAsync<void, Failure> {
  const {connection, record, repository} = reading
  const {restic} = repository
  const attempt = (): ResultAsync<void, Failure> =>
    extractFiles(restic, record.id, folder, paths).orElse((failed) => explain(reading, failed, folder))
  return safeTry(async function* () {
    let extracted = await attempt()
    if (connection === undefined) return extracted

    const retry = connection.retries()
    while (extracted.isErr()) {
      // restic does not tell how far it got, so every attempt counts as getting equally far.
      yield* await retry(extracted.error, 1)
      while ((await repository.confirmPresent()).isErr()) yield* await retry(extracted.error, 0)

      extracted = await attempt()
    }

    return extracted
  })
}

function readerOf(reading: SnapshotRead): SnapshotReader {
  return {
    isRemote: reading.connection !== undefined,
    dump: (path, sink) => dump(reading, sink, path),
    readLocalIndex: reading.readLocalIndex,
    damaged(reason) {
      const message = `the backup is damaged: ${reason}`
      reading.onDamage({message, isStoredWrong: true})
      return errAsync(unreadable(failure('check-failed', message)))
    },
  }
}

/**
 * Passes the output of `restic dump` to `sink`.
 * @param path a directory, which is output as an archive, or a regular file, which is output as its plain contents
 */
function dump(reading: SnapshotRead, sink: Sink, path = '/', format = 'tar'): ResultAsync<void, Failure> {
  const {record, service} = reading
  const isTree = [FILES, INDEXED].includes(contentsOf(record).format)
  const args = isTree ? ['dump', `--archive=${format}`, record.id, path] : ['dump', record.id, streamFile(service)]
  const signed = tagValue(record, CHECKSUM)
  if (signed === undefined) return pipe(reading, args, sink)

  let found: string | undefined
  return pipe(reading, args, async (bytes) => {
    found = (await measure(bytes, sink)).sha256
  }).andThen(() =>
    found === signed ? okAsync() : readerOf(reading).damaged('its contents do not match its signature'),
  )
}

function pipe(reading: SnapshotRead, args: readonly string[], sink: Sink): ResultAsync<void, Failure> {
  const download = (receiver: Sink): ResultAsync<void, Failure> => pipeOnce(reading, args, receiver)
  return reading.connection?.read(download, sink) ?? download(sink)
}

function pipeOnce(reading: SnapshotRead, args: readonly string[], sink: Sink): ResultAsync<void, Failure> {
  return reading.repository.restic
    .pipe(reading.checkNotRepacked === undefined ? args : args.toSpliced(1, 0, '--no-lock'), sink)
    .mapErr(unreadable)
    .andThen(({failure: failed, isSinkFailure}) => {
      if (failed === undefined) return okAsync()
      return isSinkFailure ? errAsync(failed) : explain(reading, failed)
    })
}

/**
 * Decides whether a failed read of a restic snapshot means that it is damaged, and records any damage.
 * @param target the folder that restic was restoring to, which may have caused the error instead
 */
function explain(
  {checkNotRepacked, integrity, onDamage, record, repository}: SnapshotRead,
  failed: Failure,
  target?: string,
): ResultAsync<never, Failure> {
  return safeTry(async function* () {
    const isFromRestic = failed.kind === 'task-failed' || failed.kind === 'unreachable'
    if (isFromRestic && checkNotRepacked !== undefined) yield* checkNotRepacked()
    if (!isFromRestic || !resticReports(failed, 'unreadable')) {
      // If restic's error names the folder being restored to, the backup is not at fault. Any other error might mean
      // damage, because restic's messages vary by version.
      const isTargetAtFault = target !== undefined && namesFileIn(failed, target)
      if (isTargetAtFault) return err(failed)

      // Check whether the snapshot is complete, because restic 0.14 crashes without a clear message when data is
      // missing.
      const damage =
        failed.kind === 'task-failed' ? await integrity.checkSnapshot(record.id).unwrapOr(undefined) : undefined
      if (damage === undefined) return err(unreadable(failed))

      onDamage(damage)
      return err(unreadable(failure('check-failed', damage.message)))
    }

    yield* repository.confirmPresent().mapErr(unreadable)
    if (resticReports(failed, 'unreadable-index')) return err(unreadable(integrity.recordBrokenIndex(failed.message)))

    const message = `the backup is damaged: ${failed.message}`
    integrity.recordUnreadable(record.id, failed.message)
    onDamage({message})
    return err(unreadable(failure('check-failed', message)))
  })
}
