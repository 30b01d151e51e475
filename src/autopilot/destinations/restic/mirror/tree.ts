import fs from 'node:fs'
import {pacedCollection} from '../../../core/programs/garbage.js'
import {toBytes, type ByteString} from '../../../core/programs/tar-format.js'
import {INDEX_FILE, type IndexEntry} from './index-file.js'

/**
 * restic skips a file whose size and mtime are unchanged. To make it read such a file, the mtime of the local copy is
 * shifted in steps of 1/64 second. That fraction is exact in floating point, so Node.js and Bun set the same time.
 */
export const REVISIONS = 64
/** The latest modification time that every filesystem can store. */
const MAX_SECONDS = 2 ** 31 - 2
/**
 * A sparse file counts as having no data if it uses at most this many disk blocks. Some filesystems report a few blocks
 * even for a file without data.
 */
const MAX_PLACEHOLDER_BLOCKS = 16

/**
 * Returns the modification time to set on a file in the staging folder, in seconds. The fractional part holds a change
 * counter, so that restic notices changes that keep a file's size and time.
 */
export function mirrorTime({mtime, revision = 0}: IndexEntry): number {
  return Math.min(Math.max(Math.floor(Number(mtime)), 0), MAX_SECONDS) + revision / REVISIONS
}

interface OpenDirectory {
  /** The path of the directory, with a trailing slash. */
  readonly prefix: ByteString
  /**
   * The names in this local directory that have not appeared in the remote host's file list so far. Any that remain at
   * the end are deleted.
   */
  readonly unclaimed: Set<ByteString>
  /** The directory's metadata from the backup's file index. Absent for parent directories of the backed-up paths. */
  readonly entry?: IndexEntry | undefined
}

/**
 * Mirrors a remote host's files in a local folder, for restic to back up. Files that were not downloaded are
 * represented by sparse files with the same size and time. All methods throw filesystem errors.
 * The remote host is untrusted. So this class never writes through a symbolic link, and never creates devices, FIFOs or
 * setuid files.
 */
export class MirrorTree {
  readonly #root: ByteString
  readonly #isRoot: boolean
  readonly #open: OpenDirectory[] = []
  readonly #collect = pacedCollection()

  constructor(folder: string) {
    this.#root = toBytes(folder)
    this.#isRoot = fs.statSync(folder).uid === 0
    this.#enter('/').unclaimed.delete(INDEX_FILE.slice(1))
  }

  /**
   * Adds a file or directory to the staging folder. Entries must be added in the order of `sortKey`.
   * @param contents a temporary file with the contents, which is moved into place
   */
  add(entry: IndexEntry, contents?: string): void {
    const {path, type} = entry
    if (path === '/') return

    while (!path.startsWith(this.#open.at(-1)!.prefix)) this.#leave()
    const {prefix} = this.#open.at(-1)!
    for (let end = path.indexOf('/', prefix.length); end >= 0; end = path.indexOf('/', end + 1)) {
      this.#addDirectory(path.slice(0, end))
    }

    if (type === 'directory') this.#addDirectory(path, entry)
    else if (type === 'symlink') this.#addSymlink(entry)
    else if (type === 'file') this.#addFile(entry, contents)
  }

  /** Deletes the leftover files in the local mirror: those that were not passed to `add`. */
  finish(): void {
    while (this.#open.length > 0) this.#leave()
  }

  /** Returns the ctime of a file, in ms since 1970, or undefined if it is gone. */
  changeTime(path: ByteString): number | undefined {
    return fs.lstatSync(this.#locate(path), {throwIfNoEntry: false})?.ctimeMs
  }

  /**
   * Frees disk space by replacing a downloaded file with an empty sparse file. The size and modification time stay the
   * same, so restic skips the file as unchanged.
   */
  replaceWithPlaceholder(entry: IndexEntry): void {
    const file = this.#locate(entry.path)
    fs.chmodSync(file, 0o600)
    this.#createPlaceholder(file, entry, 'w')
  }

  #addDirectory(path: ByteString, entry?: IndexEntry): void {
    if (this.#claim(path, (stats) => stats.isDirectory()) === undefined) fs.mkdirSync(this.#locate(path), 0o755)

    this.#enter(`${path}/`, entry)
  }

  #addSymlink(entry: IndexEntry): void {
    const file = this.#locate(entry.path)
    const target = Buffer.from(entry.link ?? '', 'latin1')
    const found = this.#claim(
      entry.path,
      (stats) => stats.isSymbolicLink() && target.equals(fs.readlinkSync(file, 'buffer')),
    )
    if (found === undefined) fs.symlinkSync(target, file)

    this.#setMetadata(file, entry, found)
  }

  #addFile(entry: IndexEntry, contents: string | undefined): void {
    const file = this.#locate(entry.path)
    const isPlaceholder = (stats: fs.Stats): boolean =>
      stats.isFile() && stats.size === entry.size && stats.blocks <= MAX_PLACEHOLDER_BLOCKS
    const found = this.#claim(entry.path, (stats) => contents === undefined && isPlaceholder(stats))
    if (found !== undefined) return this.#setMetadata(file, entry, found)
    if (contents === undefined) return this.#createPlaceholder(file, entry, 'wx')
    // Refuse to overwrite an existing file. On a case-insensitive filesystem, `rename` would silently replace a file
    // whose name differs only in case.
    if (fs.lstatSync(file, {throwIfNoEntry: false}) !== undefined) {
      throw new Error('two files have the same name, perhaps differing only in case')
    }

    fs.renameSync(contents, file)
    this.#setMetadata(file, entry)
  }

  #createPlaceholder(file: Buffer, entry: IndexEntry, flags: 'w' | 'wx'): void {
    const descriptor = fs.openSync(file, flags, 0o600)
    try {
      fs.ftruncateSync(descriptor, entry.size)
    } finally {
      fs.closeSync(descriptor)
    }

    this.#setMetadata(file, entry)
  }

  /**
   * Deletes any existing file at a path in the staging folder, so that a new one can be created there. If `canStay`
   * returns true for the existing file, the file is kept and its stats are returned.
   */
  #claim(path: ByteString, canStay: (stats: fs.Stats) => boolean): fs.Stats | undefined {
    const {prefix, unclaimed} = this.#open.at(-1)!
    const name = path.slice(prefix.length)
    if (['', '.', '..'].includes(name) || path === INDEX_FILE) {
      throw new Error('a file cannot be stored because its name is reserved for internal use')
    }

    if (!unclaimed.delete(name)) return undefined

    const file = this.#locate(path)
    const stats = fs.lstatSync(file)
    if (canStay(stats)) return stats

    fs.rmSync(file, {recursive: true})
    return undefined
  }

  #enter(prefix: ByteString, entry?: IndexEntry): OpenDirectory {
    const directory = {prefix, entry, unclaimed: new Set(fs.readdirSync(this.#locate(prefix), 'latin1'))}
    this.#open.push(directory)
    return directory
  }

  #leave(): void {
    const {entry, prefix, unclaimed} = this.#open.pop()!
    for (const name of unclaimed) fs.rmSync(this.#locate(prefix + name), {recursive: true})
    if (entry !== undefined) this.#setMetadata(this.#locate(entry.path), entry)
  }

  #locate(path: ByteString): Buffer {
    return Buffer.from(this.#root + path, 'latin1')
  }

  /**
   * Gives a staged file the owner, mode and modification time of the original, so that a plain `restic restore` gets
   * them right. Adds read permission for the owner, so that restic can back up the file.
   */
  #setMetadata(file: Buffer, entry: IndexEntry, stats = fs.lstatSync(file)): void {
    this.#collect()
    const {gid, type, uid} = entry
    if ((stats.uid !== uid || stats.gid !== gid) && this.#isRoot) {
      try {
        fs.lchownSync(file, uid, gid)
      } catch {
        // Ignore a failed chown, because an unprivileged container cannot use every user ID. The backup's index file
        // still records the real owner.
      }
    }

    const mode = (entry.mode & 0o1777) | (type === 'directory' ? 0o700 : 0o400)
    if (type !== 'symlink' && (stats.mode & 0o1777) !== mode) fs.chmodSync(file, mode)

    const time = mirrorTime(entry)
    if (stats.mtimeMs === time * 1000) return

    fs.lutimesSync(file, time, time)
    if (type === 'file' && fs.lstatSync(file).mtimeMs !== time * 1000) {
      throw new Error("the folder's filesystem does not store exact modification times")
    }
  }
}
