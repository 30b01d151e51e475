import {createHash} from 'node:crypto'
import type {FileEntry} from '../../core/state/catalog-records.js'
import {EqualNames} from './equal-names.js'

/** Byte offsets of the fields in the binary record that stores one file's metadata. */
const SIZE = 0
const MODIFIED_AT = 8
const CHECKSUM = 16
const TYPE = 32
const HAS_CHECKSUM = 33
const PATH_ID = 36
const ROW_BYTES = 40
/** Only half of each SHA-256 checksum is stored, which is enough to detect a changed file. */
const CHECKSUM_BYTES = 16
const PAGE_ROWS = 1024

/** The file types that are distinguished when two backups are compared. Any other type counts as `other`. */
const TYPES = ['other', 'file', 'link', 'directory', 'symlink']

interface Page {
  readonly bytes: Buffer
  readonly view: DataView
}

/**
 * Compact in-memory storage for file lists that are being compared. Paths and unchanged entries are stored once for all
 * lists, and each entry takes 40 bytes. As plain objects, each list of 400,000 files would take 100 MB.
 */
export class FileStore {
  readonly #paths: string[] = []
  readonly #ids = new Map<string, number>()
  /** For each file in `#paths`, the number of the row that holds its newest metadata. */
  readonly #latestRows: number[] = []
  readonly #pages: Page[] = []
  #lastId = -1
  readonly equalNames = new EqualNames()
  rowCount = 0

  get pathCount(): number {
    return this.#paths.length
  }

  /**
   * Stores the metadata of one file, and returns its row number. To save memory, the checksum is shortened. Of a
   * symbolic link's target, only a checksum is kept.
   */
  add({link, modifiedAt, path, sha256: ofContents, sizeBytes, type}: FileEntry): number {
    const sha256 = type === 'symlink' ? link : ofContents
    const id = this.#addPath(path)
    const row = this.rowCount
    const {bytes, view} = (this.#pages[Math.floor(row / PAGE_ROWS)] ??= newPage())
    const start = startOf(row)
    view.setFloat64(start + SIZE, sizeBytes ?? Number.NaN)
    view.setFloat64(start + MODIFIED_AT, modifiedAt ?? Number.NaN)
    view.setUint8(start + TYPE, Math.max(0, TYPES.indexOf(type)))
    view.setUint8(start + HAS_CHECKSUM, Number(sha256 !== undefined))
    view.setInt32(start + PATH_ID, id)
    if (sha256 === undefined) for (let index = 0; index < CHECKSUM_BYTES; index++) bytes[start + CHECKSUM + index] = 0
    else writeChecksum(bytes, start + CHECKSUM, sha256)

    // If the file's metadata is unchanged, reuse its existing row to save memory. The next call overwrites the unused
    // new row.
    const latest = this.#latestRows[id]
    if (latest !== undefined && this.#areEqual(latest, row)) return latest

    this.#latestRows[id] = row
    return this.rowCount++
  }

  /**
   * Returns the metadata of the file at index `row`. Each call creates a new object, so compare results by path, not
   * with `===`.
   */
  at(row: number): FileEntry {
    return new Row(this.#paths, this.#pageOf(row), startOf(row))
  }

  pathIdAt(row: number): number {
    return this.#pageOf(row).view.getInt32(startOf(row) + PATH_ID)
  }

  pathIdOf(path: string): number | undefined {
    return this.#ids.get(path)
  }

  #addPath(path: string): number {
    // Successive backups list their files in mostly the same order. So first guess that this path has the next ID in
    // sequence, which is faster than a map lookup.
    let id = this.#paths[this.#lastId + 1] === path ? this.#lastId + 1 : this.#ids.get(path)
    if (id === undefined) {
      id = this.#paths.push(path) - 1
      this.#ids.set(path, id)
    }

    this.#lastId = id
    return id
  }

  #pageOf(row: number): Page {
    return this.#pages[Math.floor(row / PAGE_ROWS)]!
  }

  #areEqual(row: number, otherRow: number): boolean {
    const {view} = this.#pageOf(row)
    const {view: otherView} = this.#pageOf(otherRow)
    for (let field = 0; field < ROW_BYTES; field += 4) {
      if (view.getInt32(startOf(row) + field) !== otherView.getInt32(startOf(otherRow) + field)) return false
    }

    return true
  }
}

class Row implements FileEntry {
  constructor(
    private readonly paths: readonly string[],
    private readonly page: Page,
    private readonly start: number,
  ) {}

  get path(): string {
    return this.paths[this.page.view.getInt32(this.start + PATH_ID)]!
  }

  get type(): string {
    return TYPES[this.page.view.getUint8(this.start + TYPE)]!
  }

  get sizeBytes(): number | undefined {
    return numberAt(this.page, this.start + SIZE)
  }

  get modifiedAt(): number | undefined {
    return numberAt(this.page, this.start + MODIFIED_AT)
  }

  get sha256(): string | undefined {
    const {page, start} = this
    if (page.bytes[start + HAS_CHECKSUM] === 0) return undefined
    return page.bytes.toString('hex', start + CHECKSUM, start + CHECKSUM + CHECKSUM_BYTES)
  }
}

function newPage(): Page {
  const memory = new ArrayBuffer(PAGE_ROWS * ROW_BYTES)
  return {bytes: Buffer.from(memory), view: new DataView(memory)}
}

function startOf(row: number): number {
  return (row % PAGE_ROWS) * ROW_BYTES
}

function numberAt({view}: Page, offset: number): number | undefined {
  const value = view.getFloat64(offset)
  return Number.isNaN(value) ? undefined : value
}

function writeChecksum(bytes: Buffer, offset: number, checksum: string): void {
  if (bytes.write(checksum, offset, CHECKSUM_BYTES, 'hex') === CHECKSUM_BYTES) return

  // The checksum is malformed, so it cannot be decoded as hex. Store a hash of the string instead, which works equally
  // well for comparisons.
  createHash('sha256').update(checksum).digest().copy(bytes, offset, 0, CHECKSUM_BYTES)
}
