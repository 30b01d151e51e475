import {isPlainName} from '../../core/programs/file-names.js'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {FileStore} from './file-store.js'
import {RowSelection} from './selection.js'

/**
 * The file list of a backup, stored compactly to save memory. Lookups find only regular files and hard links, while
 * iteration yields every entry. If a path is listed twice, lookups return the later entry.
 */
export class FileTable implements Iterable<FileEntry> {
  #rows: Int32Array
  #rowCount = 0
  /** The row number of each file in the `FileStore`, in list order. */
  #fileRows: Int32Array
  #fileCount = 0
  /**
   * Maps a path ID to the file's index in `#fileRows`, plus 1. Zero means that this table has no file with that path.
   */
  #positions: Int32Array
  /** The files whose names are not plain, until `finish`. */
  readonly #pending: FileEntry[] = []

  constructor(readonly store = new FileStore()) {
    this.#rows = new Int32Array(store.pathCount)
    this.#fileRows = new Int32Array(store.pathCount)
    this.#positions = new Int32Array(store.pathCount)
  }

  /**
   * Converts a list of files to a `FileTable`, unless it already is one with the right store.
   * @param store holds the file metadata, and can be shared by several tables
   */
  static from(entries: Iterable<FileEntry>, store?: FileStore): FileTable {
    if (entries instanceof FileTable && entries.store === (store ?? entries.store)) return entries

    const table = new FileTable(store)
    for (const entry of entries) table.addListed(entry)
    return table.finish()
  }

  /** Adds an entry of a file list. Call `finish` after the last one. */
  addListed(entry: FileEntry): void {
    if (isPlainName(entry.path) || entry.type === 'directory') this.add(entry)
    else this.#pending.push(entry)
  }

  finish(): this {
    if (this.#pending.length === 0) return this

    for (const entry of this.store.equalNames.rename(this.#pending.splice(0))) this.add(entry)
    return this
  }

  /** Adds an entry under exactly its path, such as one of another table. */
  add(entry: FileEntry): void {
    const row = this.store.add(entry)
    this.#rows = withValue(this.#rows, this.#rowCount++, row)
    if (entry.type !== 'file' && entry.type !== 'link') return

    const id = this.store.pathIdAt(row)
    if (this.#rowOf(id) === undefined) this.#positions = withValue(this.#positions, id, ++this.#fileCount)

    this.#fileRows = withValue(this.#fileRows, this.#positions[id]! - 1, row)
  }

  [Symbol.iterator](): Iterator<FileEntry> {
    return this.#select(this.#rows, this.#rowCount)[Symbol.iterator]()
  }

  has(path: string): boolean {
    return this.get(path) !== undefined
  }

  get(path: string): FileEntry | undefined {
    const id = this.store.pathIdOf(path)
    const row = id === undefined ? undefined : this.#rowOf(id)
    return row === undefined ? undefined : this.store.at(row)
  }

  values(): RowSelection<FileEntry> {
    return this.#select(this.#fileRows, this.#fileCount)
  }

  filter(matches: (file: FileEntry) => boolean): RowSelection<FileEntry> {
    return this.values().filter(matches)
  }

  /**
   * Returns the files that `isChanged` reports as changed between two file lists. Files with identical metadata in both
   * lists are skipped.
   * @param other the second list; it must use the same `FileStore`
   * @param suspects paths that are never skipped
   */
  changedFrom(
    other: FileTable,
    suspects: Pick<ReadonlySet<string>, 'has'> | undefined,
    isChanged: (file: FileEntry, otherVersion: FileEntry | undefined) => boolean,
  ): RowSelection<FileEntry> {
    return this.values().filter((file, row) => {
      const otherRow = other.#rowOf(this.store.pathIdAt(row))
      if (otherRow === row && suspects?.has(file.path) !== true) return false
      return isChanged(file, otherRow === undefined ? undefined : this.store.at(otherRow))
    })
  }

  #rowOf(pathId: number): number | undefined {
    const position = this.#positions[pathId] ?? 0
    return position === 0 ? undefined : this.#fileRows[position - 1]
  }

  #select(rows: Int32Array, count: number): RowSelection<FileEntry> {
    return new RowSelection(rows.subarray(0, count), (row) => this.store.at(row))
  }
}

/**
 * Sets an array element, and returns the array. If the array is too short, a larger copy is used and returned instead.
 */
function withValue(numbers: Int32Array, index: number, value: number): Int32Array {
  const target = index < numbers.length ? numbers : new Int32Array(Math.ceil(index * 1.5) + 16)
  if (target !== numbers) target.set(numbers)

  target[index] = value
  return target
}
