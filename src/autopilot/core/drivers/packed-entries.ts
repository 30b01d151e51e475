import {deflateRawSync, inflateRawSync} from 'node:zlib'
import {pacedCollection} from '../programs/garbage.js'
import type {FileEntry} from '../state/catalog-records.js'

const ENTRIES_PER_BLOCK = 1000

/** A backup's file list, kept compressed in memory. Uncompressed, 400,000 entries would occupy at least 70 MiB. */
export class PackedEntries {
  length = 0
  /** Number and total size of the regular files. */
  files = 0
  bytes = 0
  readonly #blocks: Buffer[] = []
  #last: FileEntry[] = []

  push(entry: FileEntry): void {
    this.length++
    this.files += Number(entry.type === 'file')
    this.bytes += entry.sizeBytes ?? 0
    if (this.#last.push(entry) < ENTRIES_PER_BLOCK) return

    // Copy the compressed bytes, because zlib returns a slice of a larger buffer that could otherwise not be freed.
    this.#blocks.push(Buffer.from(deflateRawSync(JSON.stringify(this.#last), {level: 1})))
    this.#last = []
  }

  *[Symbol.iterator](): Generator<FileEntry> {
    const collect = pacedCollection()
    for (const block of this.#blocks) {
      for (const entry of JSON.parse(inflateRawSync(block).toString()) as FileEntry[]) {
        collect()
        yield entry
      }
    }

    yield* this.#last
  }
}
