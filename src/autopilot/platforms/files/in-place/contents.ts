import {err, ok, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {METADATA_FOLDER} from '../../../core/drivers/metadata.js'
import {
  sinkFailure,
  withCleanup,
  type IndexedFile,
  type Payload,
  type Snapshot,
  type SnapshotEntry,
  type Stream,
} from '../../../core/drivers/payload.js'
import {pacedCollection} from '../../../core/programs/garbage.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Program} from '../../../core/programs/program.js'
import type {Chunks} from '../../../core/programs/streams.js'
import {
  ARCHIVE_END,
  encodeHeader,
  extentsOf,
  padding,
  readEntries,
  type Take,
  type TarEntry,
} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import {absoluteName} from '../../../core/programs/tar.js'
import {TEMPORARY} from '../../../core/work-folder.js'
import {tarOfPart, withLocalCopy} from '../restore-part.js'
import {foreignFile, pipeInto} from '../unpack.js'
import {queryScript, quote, runScript, userPrefix, type Host} from './host.js'
import type {Request} from './skipped.js'
import type {Context} from './steps.js'
import {
  copyString,
  isPlainPath,
  checksumEntry,
  normalTime,
  parentOf,
  rebase,
  shortChecksum,
  type Tree,
  type DesiredFile,
} from './tree.js'

/**
 * Shell script that creates a temporary folder for a restore. It also deletes leftover folders from killed restores of
 * the same service.
 */
const CREATE_FOLDER = `find ${TEMPORARY}/ -maxdepth 1 -user "$(id -u)" -name "$name-??????" -mmin +1440 -exec rm -rf {} + 2>/dev/null || :
printf '%s\\0' "$(mktemp -d "${TEMPORARY}/$name-XXXXXX")"`

/** The data to restore: a whole backup, or only the file or folder at `path`. */
export interface BackupSource {
  readonly path: string
  readonly stream: Stream
  /**
   * Direct access to the files in the backup's restic snapshot. This is better than having restic export a tar archive,
   * which loses hard links, FIFOs and exact timestamps.
   */
  readonly snapshot: Snapshot['files']
}

type ListedEntry = Partial<IndexedFile> & SnapshotEntry

/** Passes the requested data of a backup to `use`, which may read it twice. Also fails like `tarOfPart`. */
export function withSource<T>(
  {autopilot, service}: Context,
  payload: Payload,
  {backup, part}: Request,
  use: (source: BackupSource) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  // Let restic extract the files directly only if the service is on this machine, because restic cannot write to a
  // remote host.
  const snapshot = service.host === undefined ? payload.snapshot?.files : undefined
  return tarOfPart(payload, backup.id, part).asyncAndThen((stream) => {
    const source = {path: part?.path ?? '/', stream, snapshot}
    if (part === undefined || snapshot !== undefined || stream.index !== undefined) return use(source)
    return withLocalCopy(stream, part, autopilot, (copy) => use({...source, stream: copy}))
  })
}

/**
 * Passes a new private folder on a host to `use`, and deletes the folder afterwards. Returns the failures of
 * `runCommand` and `use`.
 */
export function withHostFolder<T>(
  host: Host,
  service: string,
  use: (folder: string) => ResultAsync<T, Failure>,
): ResultAsync<T, Failure> {
  const name = `homelab-restore-${encodeURIComponent(service)}`
  const action = `create a folder in ${TEMPORARY}`
  return queryScript(host, action, [`name=${quote(name)}`, CREATE_FOLDER, 'true']).andThen(([folder = '']) => {
    if (!folder.startsWith(`${TEMPORARY}/${name}-`)) return err(sinkFailure(new Error(`cannot ${action}`)))

    const lasting = {...host, programs: host.programs.uninterruptible()}
    return withCleanup(use(folder), async () => runScript(lasting, 'clean up', [`rm -rf ${quote(folder)}`]))
  })
}

/** Pipes an in-memory archive into the program that extracts it. Fails like `extractFrom`. */
export function unpack(archive: Chunks, program: Program, host: Host): ResultAsync<void, Failure> {
  const read: Stream['read'] = (sink) => ResultAsync.fromPromise(sink(archive), sinkFailure).map(() => [])
  return extractFrom({format: 'tar', read}, (bytes) => bytes, program, host)
}

/**
 * Returns the tar command that extracts a backup's metadata files into a folder. The files will belong to the current
 * user.
 */
export function metadataProgram(folder: string, {host}: Host): Program {
  return {command: 'tar', args: ['--extract', '--file=-', '--no-same-owner', `--directory=${folder}`], host}
}

export function privateFile(path: ByteString, size: number): TarEntry {
  return {path, size, type: 'file', mode: 0o600, uid: 0, gid: 0, mtime: '0'}
}

/** Encodes a file's header and data for a tar archive. */
export async function* encodeEntry(entry: TarEntry, take: Take): Chunks {
  const storedBytes = extentsOf(entry).reduce((sum, [, length]) => sum + length, 0)
  yield encodeHeader(entry)
  if (storedBytes === 0) return

  yield* take(storedBytes)
  yield padding(storedBytes)
}

/**
 * Returns the files of a backup by their stored paths. Their checksums come from the backup's index. Without one, this
 * reads and verifies all data. Fails with `check-failed` if the backup is damaged, and with `refused` if a file name or
 * hard link points outside it.
 * @param metadataFolder a folder on the host that receives the regular files in `METADATA_FOLDER`
 */
export function readContents(
  source: BackupSource,
  service: string,
  host: Host,
  metadataFolder?: string,
): ResultAsync<Tree, Failure> {
  const collect = pacedCollection()
  const tree: Tree = new Map()
  let escaping: ByteString | undefined
  let hasMetadata = false

  async function add(entry: ListedEntry, take?: Take): Promise<void> {
    collect()
    const {path, type} = entry
    hasMetadata ||= path.startsWith(`${METADATA_FOLDER}/`)
    // Skip duplicates, which an archive contains if the backed-up paths overlap.
    if (tree.has(path) || isWithin(path, METADATA_FOLDER)) return
    if (!isPlainPath(path)) {
      escaping ??= path
    } else if (entry.hasUnknownName) {
      const parent = tree.get(parentOf(path))
      if (parent !== undefined) parent.isForced = true
    } else if (type === 'link') {
      const target = copyString(absoluteName(entry.link ?? ''))
      const original = tree.get(target)
      if (original === undefined || original.type === 'directory') escaping ??= target
      else tree.set(copyString(path), {...original, dataBytes: 0, linkGroup: (original.linkGroup ??= target)})
    } else {
      tree.set(copyString(path), await wantedFor(entry, take))
    }
  }

  async function* metadataIn(bytes: Chunks): Chunks {
    for await (const {entry, take} of readEntries(bytes)) {
      await add(entry, take)
      if (entry.type !== 'file' || !entry.path.startsWith(`${METADATA_FOLDER}/`) || !isPlainPath(entry.path)) continue

      const file = privateFile(rebase(entry.path, METADATA_FOLDER, '/'), entry.size)
      yield* encodeEntry(entry.extents === undefined ? file : {...file, extents: entry.extents}, take)
    }

    yield ARCHIVE_END
  }

  function read(): ResultAsync<unknown, Failure> {
    const {path, snapshot, stream} = source
    if (snapshot !== undefined) {
      return snapshot
        .read(path, add)
        .andThen(() =>
          hasMetadata && metadataFolder !== undefined ? extractMetadata(snapshot, metadataFolder, host) : ok(),
        )
    }

    const {index} = stream
    if (index !== undefined) {
      return index.list(add).andThen(() => {
        if (!hasMetadata || metadataFolder === undefined) return ok()

        const metadata = index.only((stored) => isWithin(stored, METADATA_FOLDER))
        return extractFrom(metadata, metadataIn, metadataProgram(metadataFolder, host), host)
      })
    }

    if (metadataFolder === undefined) {
      return stream.read(async (bytes) => {
        for await (const {entry, take} of readEntries(bytes)) await add(entry, take)
      })
    }

    return extractFrom(stream, metadataIn, metadataProgram(metadataFolder, host), host)
  }

  return read().andThen(() => (escaping === undefined ? ok(tree) : err(foreignFile(toText(escaping), service))))
}

/** Extracts a backup's metadata files into a private folder on this machine. */
function extractMetadata(
  snapshot: NonNullable<Snapshot['files']>,
  folder: string,
  host: Host,
): ResultAsync<void, Failure> {
  const extracted = quote(folder + METADATA_FOLDER)
  // Use find instead of a glob. A crafted backup could replace the metadata folder with a symbolic link, which a glob
  // would follow.
  const move = `find ${extracted} -mindepth 1 -maxdepth 1 -exec mv -t ${quote(folder)} {} +`
  return snapshot
    .extract(folder, [METADATA_FOLDER])
    .andThen(() => runScript(host, 'read the metadata of the backup', [move]))
}

/**
 * Extracts a backup archive with tar, after passing it through the `convert` function. Fails if the stream ends early,
 * because tar itself would accept a truncated archive.
 */
export function extractFrom(
  stream: Stream,
  convert: (bytes: Chunks) => Chunks,
  program: Program,
  host: Host,
): ResultAsync<void, Failure> {
  let isComplete = false
  async function* converted(bytes: Chunks): Chunks {
    for await (const chunk of convert(bytes)) {
      isComplete = chunk === ARCHIVE_END
      yield chunk
    }
  }

  const read: Stream['read'] = (sink) => stream.read((bytes) => sink(converted(bytes)))
  return pipeInto({read}, {...program, wrapper: userPrefix(host)}, host.programs).andThen(() =>
    isComplete ? ok() : err(sinkFailure(new Error('tar stopped reading before the end of the backup'))),
  )
}

/** Returns the checksum and data size of a regular file, from the index or else from its contents. */
async function dataOf(
  entry: ListedEntry,
  take: Take | undefined,
): Promise<{content: string; dataBytes: number} | undefined> {
  const {sha256, size, dataBytes = size} = entry
  if (sha256 !== undefined) return {content: shortChecksum(Buffer.from(sha256, 'hex')), dataBytes}
  return take && checksumEntry(entry, take)
}

async function wantedFor(entry: ListedEntry, take: Take | undefined): Promise<DesiredFile> {
  const {attributes, gid, inode, link, size, type, uid} = entry
  const data = type === 'file' ? await dataOf(entry, take) : undefined
  const content = type === 'symlink' && link !== undefined ? copyString(link) : data?.content
  return {
    type,
    mode: entry.mode & 0o7777,
    uid,
    gid,
    mtime: copyString(normalTime(entry.mtime)),
    size,
    dataBytes: data?.dataBytes ?? size,
    content,
    extended: attributes && JSON.stringify(attributes),
    linkGroup: inode && `${inode} ${content}`,
    state: 'missing',
  }
}
