import {deflateRawSync, inflateRawSync} from 'node:zlib'
import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {LIMITS} from '../../../../domain/limits.js'
import type {FileSet, ListedFile} from '../../../core/drivers/payload.js'
import {sortKey, type IndexEntry} from './index-file.js'

/**
 * Separates the fields of a `PackedFile` string. It consists of NUL bytes, which file names cannot contain and which
 * sort before all other characters.
 */
const SEPARATOR = '\0\0'

/**
 * A file's path and metadata, encoded as one string. This takes a third of the memory of a `ListedFile` object. The
 * strings sort in the order of `sortKey`.
 */
export type PackedFile = string

const FILES_PER_BLOCK = 1000

/** A list of files that stays compressed in memory for the hours that a backup may take. */
export class PackedList {
  length = 0
  readonly #blocks: Buffer[] = []
  #last: PackedFile[] = []

  push(file: PackedFile): void {
    this.length++
    if (this.#last.push(file) < FILES_PER_BLOCK) return

    // These entries encode `/` in their paths as NUL, so `/` is free to use as a separator.
    this.#blocks.push(deflateRawSync(Buffer.from(this.#last.join('/'), 'latin1'), {level: 1}))
    this.#last = []
  }

  /** Iterates over the file list, starting at index `start`. */
  *from(start = 0): Generator<PackedFile, undefined> {
    const first = Math.floor(start / FILES_PER_BLOCK)
    for (let index = first; index <= this.#blocks.length; index++) {
      const block = this.#blocks[index]
      const files = block === undefined ? this.#last : inflateRawSync(block).toString('latin1').split('/')
      yield* index === first ? files.slice(start % FILES_PER_BLOCK) : files
    }
  }
}

/**
 * Lists the files to back up, sorted by `sortKey` so that they can be compared with the previous backup's index. Also
 * returns any warnings. Passes on the failures of `FileSet.list`.
 */
export function sortedListing(files: FileSet): ResultAsync<[PackedList, readonly string[]], Failure> {
  const listing: PackedFile[] = []
  let bytes = 0
  const listed = files.list(({fingerprint, inode, path, sizeBytes}) => {
    if (/\/\.{0,2}\/|\/\.{1,2}$/.test(path)) throw new Error('the list of files has an invalid path')

    const packed = [sortKey(path), sizeBytes, inode, fingerprint].join(SEPARATOR)
    bytes += packed.length
    if (bytes > LIMITS.remoteListingBytes) throw new Error('there are too many files')

    listing.push(packed)
  })
  return listed.map((warnings) => {
    const sorted = new PackedList()
    // Drop duplicates, which occur if the backed-up paths overlap.
    for (const [index, file] of listing.sort().entries()) {
      if (keyOf(file) !== keyOf(listing[index - 1])) sorted.push(file)
    }

    listing.length = 0
    return [sorted, warnings]
  })
}

function keyOf(file: PackedFile | undefined): string | undefined {
  return file?.slice(0, file.indexOf(SEPARATOR))
}

export function unpack(file: PackedFile): ListedFile {
  const [key = '', size, inode = '', fingerprint = ''] = file.split(SEPARATOR)
  return {
    path: `/${key.replaceAll('\0', '/')}`,
    sizeBytes: Number(size),
    inode: inode === '' ? undefined : inode,
    fingerprint: fingerprint === '' ? undefined : fingerprint,
  }
}

/**
 * Calls `visit` for each file to back up, together with that file's entry from the previous backup's index, if there is
 * one.
 */
export async function joinIndex(
  listing: PackedList,
  index: AsyncIterable<readonly IndexEntry[]>,
  visit: (file: PackedFile, stored?: IndexEntry) => void,
): Promise<void> {
  const files = listing.from()
  let file = files.next().value
  for await (const batch of index) {
    for (const stored of batch) {
      const key = sortKey(stored.path)
      for (; file !== undefined && keyOf(file)! <= key; file = files.next().value) {
        visit(file, keyOf(file) === key ? stored : undefined)
      }
    }
  }

  for (; file !== undefined; file = files.next().value) visit(file)
}
