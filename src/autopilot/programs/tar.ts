import {createHash} from 'node:crypto'
import {once} from 'node:events'
import {extract} from 'tar-stream'
import type {Program} from './program.js'

/** Options that preserve all attributes of files. They need GNU tar. */
const ATTRIBUTES = ['--acls', '--xattrs', '--xattrs-include=*', '--numeric-owner']

/** Accepted exit codes. 1 means that a file changed while it was read. */
export const TAR_ACCEPTED = [0, 1]

/** The files that tar reads. */
interface Selection {
  readonly paths: readonly string[]
  /** Patterns of files to exclude. */
  readonly exclude: readonly string[]
  /** Files to which no pattern applies. */
  readonly always?: readonly string[]
  readonly host?: Program['host']
}

/**
 * Returns a program that writes the files of a service to stdout as a tar archive. It fails if a file is missing or unreadable.
 * @param root folder to which the paths are relative
 */
export function packingProgram(
  {always = [], exclude: given, host, paths}: Selection,
  excludedPaths: readonly string[] = [],
  root = '/',
): Program {
  const exclude = patternsBelow(paths, given)
  const isPath = (pattern: string): boolean => pattern.startsWith('/')
  const anchored = [...excludedPaths.map((path) => exactly(path)), ...exclude.filter((pattern) => isPath(pattern))]
  const selected = [
    ...['--anchored', ...anchored.flatMap((path) => excluding(relative(path)))],
    ...['--no-anchored', ...exclude.filter((one) => !isPath(one)).flatMap((pattern) => excluding(pattern))],
    ...['--', ...paths.map((path) => relative(path))],
  ]
  return {
    command: 'tar',
    host,
    args: [
      ...['--create', '--file=-', '--format=posix', '--sparse', ...ATTRIBUTES, `--directory=${root}`],
      // Patterns apply only to the paths after them.
      ...['--warning=no-file-ignored', ...always.map((path) => relative(path))],
      ...(paths.length === 0 ? ['--'] : selected),
    ],
  }
}

/** Returns a program that extracts a tar archive from stdin to a folder. */
export function unpackingProgram(target: string, host: Program['host']): Program {
  return {
    command: 'tar',
    host,
    // Warnings about dates in the future are disabled, because they would hide important ones.
    args: [
      ...['--extract', '--file=-', '--preserve-permissions', '--warning=no-timestamp'],
      ...[...ATTRIBUTES, `--directory=${target}`],
    ],
  }
}

/**
 * Returns patterns for tar and restic that leave out only what is inside of some folders: as it is, `cache` would also leave out
 * all of /mnt/cache/app. With a slash at its end, a pattern stands for what is in folders; neither program knows that.
 */
export function patternsBelow(paths: readonly string[], patterns: readonly string[]): string[] {
  return patterns.flatMap((given) => {
    const name = given.replace(/(.)\/+$/, '$1')
    const pattern = name === given ? name : `${name}/*`
    const text = name
      .replaceAll(/[$()+.^{|}\\]/g, '\\$&')
      .replaceAll(/\*+|\[.+?\]|[?[\]]/g, (found) => (found[0] === '*' ? '[^/]*' : '[^/]'))
    const isAbove = !pattern.startsWith('/') && paths.some((path) => new RegExp(`/${text}(?:/|$)`).test(path))
    return isAbove ? paths.flatMap((path) => ['', '**/'].map((deep) => `${exactly(path)}/${deep}${pattern}`)) : pattern
  })
}

/** Returns a pattern that matches only this path, for tar and restic. */
export function exactly(path: string): string {
  return path.replaceAll(/[\\*?[]/g, String.raw`\$&`)
}

/** As for restic and shells, only `**` stands for several folders. `.*` must not match the `.` before all paths. */
function excluding(pattern: string): string[] {
  const isDeep = pattern.includes('**')
  return [`--${isDeep ? '' : 'no-'}wildcards-match-slash`, `--exclude=${pattern.replace(/^\.\*/, '.?*')}`]
}

/** Makes a path relative to `/`. The leading `./` ensures that it does not look like an option. */
function relative(path: string): string {
  return `.${path === '/' ? '/' : path}`
}

/** A file in an archive. */
export interface ArchivedFile {
  readonly path: string
  readonly type: string
  readonly sizeBytes?: number
  /** Checksum of the contents. Holes count as zeros. */
  readonly sha256?: string
  readonly link?: string
}

/** Lists the files of a tar archive while it is streamed. */
export class TarListing {
  readonly #tar = extract()
  readonly #done: Promise<void>
  readonly #raw = createHash('sha256')
  #failed = false
  #isRead = false
  #last = Buffer.alloc(0)
  files = 0
  bytes = 0

  /** @param onData called with the contents of each file before the file is listed. Holes are passed as zeros. */
  constructor(onFile: (file: ArchivedFile) => Promise<void> | void, onData: (data: Uint8Array) => void = () => {}) {
    this.#done = this.#read(onFile, onData).catch((error: unknown) => {
      this.#failed = true
      throw error
    })
    // The error is reported by `end`.
    this.#done.catch(() => {})
  }

  /** Passes the data on unchanged, and reads the file list from them. */
  async *through(pieces: AsyncIterable<Uint8Array>): AsyncGenerator<Uint8Array> {
    for await (const piece of pieces) {
      this.#raw.update(piece)
      this.#last = Buffer.concat([this.#last, piece.subarray(-END_BYTES)]).subarray(-END_BYTES)
      if (!this.#failed && !this.#tar.write(piece)) await Promise.race([once(this.#tar, 'drain'), this.#done])
      yield piece
    }

    this.#isRead = true
    this.#tar.end(null)
  }

  /** Returns the SHA-256 of the whole archive, once nobody reads it any more. Throws if it was incomplete. */
  async end(): Promise<string> {
    // Whoever takes the archive may have ended early, even before the first byte.
    if (!this.#isRead) this.#tar.destroy(new Error('its end is missing'))
    await this.#done
    // Between two files, an archive that was cut can be told from a whole one only by its missing end.
    if (this.#last.length < END_BYTES || this.#last.some((byte) => byte !== 0)) throw new Error('its end is missing')
    return this.#raw.digest('hex')
  }

  async #read(onFile: (file: ArchivedFile) => Promise<void> | void, onData: (data: Uint8Array) => void): Promise<void> {
    for await (const entry of this.#tar) {
      const {linkname, name, size, type} = entry.header
      const pax = (entry.header.pax ?? {}) as Readonly<Record<string, string>>
      const sparse = pax['GNU.sparse.major'] === '1'
      const path = pax['GNU.sparse.name'] ?? name
      const isFile = type === 'file' || type === 'contiguous-file'
      const hash = createHash('sha256')
      const take = (data: Uint8Array): void => {
        hash.update(data)
        onData(data)
      }
      const holes = sparse ? new SparseContents(take, Number(pax['GNU.sparse.realsize'])) : undefined
      for await (const piece of entry) {
        if (holes !== undefined) holes.update(piece as Uint8Array)
        else if (isFile) take(piece as Uint8Array)
      }

      holes?.end()
      const sizeBytes = sparse ? Number(pax['GNU.sparse.realsize']) : size
      this.files++
      this.bytes += isFile ? sizeBytes : 0
      await onFile({
        path: path.replace(/^\.\//, '/'),
        type,
        ...(isFile && {sizeBytes, sha256: hash.digest('hex')}),
        ...(linkname && {link: linkname}),
      })
    }
  }
}

/** An archive ends with two empty blocks. */
const END_BYTES = 1024
const ZEROS = new Uint8Array(65_536)
const BLOCK = 512

/**
 * Reads the contents of a sparse file, as GNU tar stores them in the posix format (its manual, "PAX Format, Version 1.0"). They
 * begin with a map: the number of pieces, then the offset and size of each, one number per line, padded to a multiple of 512
 * bytes. The data of the pieces follow.
 */
class SparseContents {
  #map = Buffer.alloc(0)
  #pieces: {offset: number; size: number}[] | undefined
  #at = 0

  constructor(
    private readonly take: (data: Uint8Array) => void,
    private readonly realSize: number,
  ) {}

  update(data: Uint8Array): void {
    if (this.#pieces !== undefined) return this.#add(data)
    this.#map = Buffer.concat([this.#map, data])
    const lines = this.#map.toString('latin1').split('\n')
    const count = Number(lines[0])
    if (lines.length <= 1 + 2 * count) return
    const length = lines.slice(0, 1 + 2 * count).join('\n').length + 1
    const end = Math.ceil(length / BLOCK) * BLOCK
    if (this.#map.length < end) return
    this.#pieces = Array.from({length: count}, (_, index) => ({
      offset: Number(lines[1 + 2 * index]),
      size: Number(lines[2 + 2 * index]),
    }))
    this.#add(this.#map.subarray(end))
  }

  end(): void {
    this.#skipTo(this.realSize)
  }

  #add(data: Uint8Array): void {
    let rest = data
    while (rest.length > 0) {
      const piece = this.#pieces?.find(({offset, size}) => this.#at < offset + size)
      if (piece === undefined) return
      this.#skipTo(piece.offset)
      const part = rest.subarray(0, piece.offset + piece.size - this.#at)
      this.take(part)
      this.#at += part.length
      rest = rest.subarray(part.length)
    }
  }

  #skipTo(offset: number): void {
    while (this.#at < offset) {
      const part = ZEROS.subarray(0, offset - this.#at)
      this.take(part)
      this.#at += part.length
    }
  }
}
