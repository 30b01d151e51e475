import type {ListedFile} from '../../../core/drivers/payload.js'
import type {ByteString} from '../../../core/programs/tar-format.js'
import {stateOf} from '../file-set/file-set.js'

/** The files of a service by path, with each directory before its contents. */
export type LiveFiles = ReadonlyMap<ByteString, ListedFile>

/** Limits for the files that are copied as a precaution, in addition to those that were seen to change. */
export const RECENT_BYTES = 32 * 2 ** 20
const RECENT_FILES = 1000

/** Logs are recognized by name, because a database that grows may also have overwritten its first pages. */
const LOG = /(?:[./_-]log(?:\.[\d-]+)?|log\.(?:txt|jsonl?)|\/syslog|\/logs?\/[^/]+\.(?:txt|jsonl?|out|err))$/i

/**
 * Returns the paths that were created, deleted or modified between two listings. Ignores logs that only grew, and the
 * times of directories. Returns nothing if files were only added or only deleted, because that tears no other file.
 */
export function changedPaths(
  before: LiveFiles,
  after: LiveFiles,
  isWatched: (path: ByteString) => boolean,
): ByteString[] {
  const select = (listing: LiveFiles, test: (file: ListedFile) => boolean): ListedFile[] =>
    [...listing.values()].filter((file) => test(file) && file.fingerprint !== undefined && isWatched(file.path))
  const deleted = select(before, ({path}) => !after.has(path))
  const created = select(after, ({path}) => !before.has(path))
  const modified = select(after, (file) => isModified(before.get(file.path) ?? file, file))
  const isReplaced = [deleted, created].every((files) => files.some((file) => !stateOf(file).isDirectory))
  return modified.length > 0 || isReplaced ? [...deleted, ...created, ...modified].map(({path}) => path) : []
}

/**
 * Returns the former paths of the folders that were moved to a watched path between two listings. A reader misses such
 * a folder if it has already passed the new place. A folder is recognized by its modification time, which a move keeps.
 * Its inode number would not do, because a new folder often gets that of a deleted one.
 */
export function movedFolders(
  before: LiveFiles,
  after: LiveFiles,
  isWatched: (path: ByteString) => boolean,
): ByteString[] {
  const foldersOnlyIn = (listing: LiveFiles, other: LiveFiles): ListedFile[] =>
    [...listing.values()].filter((file) => !other.has(file.path) && stateOf(file).isDirectory)
  const created = foldersOnlyIn(after, before).filter(({path}) => isWatched(path))
  const times = new Set(created.map((folder) => stateOf(folder).modifiedAt))
  return foldersOnlyIn(before, after)
    .filter((folder) => times.has(stateOf(folder).modifiedAt))
    .map(({path}) => path)
}

function isModified(before: ListedFile, after: ListedFile): boolean {
  if (before.fingerprint === after.fingerprint) return false

  const state = stateOf(after)
  const earlier = stateOf(before)
  if (state.isDirectory || earlier.isDirectory) return state.isDirectory !== earlier.isDirectory
  // FAT, SMB and FUSE filesystems may give an unchanged file a new inode number.
  if (state.inode !== earlier.inode) {
    return state.changedAt !== earlier.changedAt || after.sizeBytes !== before.sizeBytes
  }

  return !(LOG.test(after.path) && after.sizeBytes > before.sizeBytes)
}

/** True if a file is new, or is the same file with more bytes. */
export function hasOnlyGrown(before: ListedFile | undefined, after: ListedFile | undefined): boolean {
  if (before === undefined || after === undefined) return before === undefined
  return after.sizeBytes > before.sizeBytes && stateOf(after).inode === stateOf(before).inode
}

/**
 * Returns the most recently changed files, up to a fixed total size. They are the most likely to change next, and a
 * change to a file that was not copied means that the backup has to start again.
 */
export function recentPaths(files: readonly ListedFile[]): ByteString[] {
  const paths: ByteString[] = []
  let bytes = 0
  // A copy would lose the connection between hard links.
  for (const file of newestFiles(files.filter(({inode}) => inode === undefined))) {
    if (bytes + file.sizeBytes > RECENT_BYTES) continue

    bytes += file.sizeBytes
    paths.push(file.path)
  }

  return paths
}

/** Returns the most recently changed files, newest first, up to a fixed number. */
export function newestFiles(files: readonly ListedFile[]): ListedFile[] {
  return files
    .map((file) => ({file, changedAt: stateOf(file).changedAt}))
    .sort((a, b) => b.changedAt - a.changedAt)
    .slice(0, RECENT_FILES)
    .map(({file}) => file)
}
