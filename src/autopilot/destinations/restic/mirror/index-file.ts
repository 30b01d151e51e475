import {fileLines, type PathTest} from '../../../core/drivers/file-lines.js'
import type {Chunks} from '../../../core/programs/streams.js'
import type {TarEntry} from '../../../core/programs/tar-entries.js'
import {toText, type ByteString} from '../../../core/programs/tar-format.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'

/**
 * Path of the index that the autopilot adds to a restic snapshot. It holds each file's original metadata as one line of
 * JSON, sorted by `sortKey`.
 */
export const INDEX_FILE = '/.homelab-index.jsonl'

/** One line of the index. Existing backups have these names, so they cannot change. `TarEntry` explains the fields. */
export interface IndexEntry {
  readonly path: ByteString
  readonly type: 'block-device' | 'character-device' | 'directory' | 'fifo' | 'file' | 'link' | 'symlink'
  readonly mode: number
  readonly uid: number
  readonly gid: number
  readonly mtime: string
  readonly size: number
  readonly link?: ByteString | undefined
  readonly device?: readonly [major: number, minor: number] | undefined
  readonly attributes?: readonly (readonly [name: ByteString, value: ByteString])[] | undefined
  readonly extents?: readonly (readonly [offset: number, length: number])[] | undefined
  /** Checksum of a regular file. The holes of a sparse file count as zeros. */
  readonly sha256?: string | undefined
  /** A value that changes whenever the file's contents or metadata change. See `ListedFile.fingerprint`. */
  readonly fingerprint?: string | undefined
  readonly inode?: string | undefined
  /**
   * Counts the edits that changed neither the file's size nor its modification time. `mirrorTime` uses this counter to
   * make restic notice such edits.
   */
  readonly revision?: number | undefined
}

/** Returns the index entry of a fetched file. `path` must stay first, because `fileLines` relies on that. */
export function toIndexEntry(entry: TarEntry, sha256: string | undefined): IndexEntry {
  return {
    path: entry.path,
    type: entry.type,
    mode: entry.mode,
    uid: entry.uid,
    gid: entry.gid,
    mtime: entry.mtime,
    size: entry.size,
    link: entry.link,
    device: entry.device,
    attributes: entry.attributes,
    extents: entry.extents,
    sha256,
  }
}

/** Returns the metadata of an indexed file. With `Required`, a new or renamed field of `TarEntry` is a compile error. */
export function fromIndexEntry(stored: IndexEntry): Required<TarEntry> {
  return {
    path: stored.path,
    type: stored.type,
    mode: stored.mode,
    uid: stored.uid,
    gid: stored.gid,
    mtime: stored.mtime,
    size: stored.size,
    link: stored.link,
    device: stored.device,
    attributes: stored.attributes,
    extents: stored.extents,
  }
}

/**
 * Returns a sort key for a path that gives restic's order: by bytes, with each directory directly before its contents.
 */
export function sortKey(path: string): string {
  return path.slice(1).replaceAll('/', '\0')
}

/**
 * Parses the index file that holds the metadata of a snapshot's files. Throws if it is malformed.
 * @param isWanted allows leaving out other entries: see `fileLines`
 */
export async function* readIndex(chunks: Chunks, isWanted?: PathTest): AsyncGenerator<IndexEntry, undefined> {
  for await (const entries of indexBatches(chunks, isWanted)) yield* entries
}

/** Like `readIndex`, in batches, which is much faster for a whole index. */
export async function* indexBatches(chunks: Chunks, isWanted?: PathTest): AsyncGenerator<IndexEntry[], undefined> {
  for await (const lines of fileLines(chunks, isWanted)) yield lines.map((line) => parseEntry(line))
}

function parseEntry(line: ByteString): IndexEntry {
  const entry = JSON.parse(line) as IndexEntry
  const hasTexts = [entry.path, entry.type, entry.mtime, entry.sha256 ?? ''].every((text) => typeof text === 'string')
  if (!hasTexts || !Number.isSafeInteger(entry.size)) throw new Error('the file index has an invalid entry')

  return entry
}

/**
 * Returns a function that recreates hard links in a file list. The first entry with a given inode stays a file, and
 * later ones become links to it.
 */
export function hardLinker(): (entry: IndexEntry) => IndexEntry {
  const firstNames = new Map<string, string>()
  return (entry) => {
    const {gid, inode, mode, mtime, path, sha256, type, uid} = entry
    if (inode === undefined) return entry

    // Two paths with the same inode are normally hard links. Compare their contents too, because the file may have been
    // replaced during the backup.
    const key = `${inode} ${type} ${sha256 ?? entry.link}`
    const first = firstNames.get(key)
    if (first !== undefined) return {path, type: 'link', link: `.${first}`, mode, uid, gid, mtime, size: 0}

    firstNames.set(key, path)
    return entry
  }
}

/**
 * Converts the metadata index of a restic snapshot to batches of a file list, in the same format as the listing of a tar archive.
 */
export async function* listIndex(chunks: Chunks, isWanted?: PathTest): AsyncGenerator<FileEntry[]> {
  const linked = hardLinker()
  for await (const entries of indexBatches(chunks, isWanted)) yield entries.map((entry) => toFileEntry(linked(entry)))
}

function toFileEntry({link, mtime, path, sha256, size, type}: IndexEntry): FileEntry {
  const modifiedAt = Math.floor(Number(mtime))
  if (sha256 !== undefined) return {path: toText(path), type, modifiedAt, sizeBytes: size, sha256}
  return {path: toText(path), type, modifiedAt, ...(link !== undefined && {link: toText(link)})}
}
