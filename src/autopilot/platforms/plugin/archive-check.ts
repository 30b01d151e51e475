import {isWithin} from '../../core/programs/paths.js'
import {TarSplitter} from '../../core/programs/tar-format.js'
import {absoluteName} from '../../core/programs/tar.js'
import type {Component} from '../../core/settings/component.js'

const BLOCK_BYTES = 512

/**
 * Checks the structure of the tar archive that a plugin exports, while it is streamed. Sparse files are not expanded.
 */
export class ArchiveCheck {
  /** The number of bytes of the archive that have been received so far. */
  bytes = 0
  readonly #splitter = new TarSplitter()
  /**
   * The guest's components, such as disks, that have not appeared in the archive yet. Maps each archive path to the
   * component's name.
   */
  readonly #missing: Map<string, string>
  #hasData = false
  #hasEnded = false
  #continuesAfterEnd = false

  constructor(components: readonly Component[]) {
    const included = components.filter(({leftOut}) => leftOut === undefined)
    this.#missing = new Map(included.map(({name}) => [absoluteName(name), name]))
  }

  update(chunk: Uint8Array): void {
    this.bytes += chunk.length
    for (const piece of this.#splitter.split(chunk)) {
      // A full 512-byte block that is neither a header nor file data must be tar's end-of-archive marker. Padding is
      // always shorter.
      if (piece.kind === 'other' && piece.bytes.length === BLOCK_BYTES) this.#hasEnded = true
      if (piece.kind !== 'header') continue

      this.#continuesAfterEnd ||= this.#hasEnded
      const {name, sparseBytes, storedBytes} = piece.header
      if ((sparseBytes ?? storedBytes) === 0) continue

      this.#hasData = true
      for (const path of this.#missing.keys()) if (isWithin(absoluteName(name), path)) this.#missing.delete(path)
    }
  }

  /**
   * The reason why the archive is not a complete backup, or undefined if it is complete. Valid only after the stream
   * has ended.
   */
  get defect(): string | undefined {
    if (this.bytes === 0) return 'the plugin wrote no data to the archive pipe'
    if (this.#splitter.defect !== undefined) {
      return `the data is not an uncompressed tar archive (${this.#splitter.defect})`
    }

    if (!this.#splitter.isComplete) return 'the archive is truncated'
    // tar stops extracting at the first end-of-archive marker, so any data after it would be lost in a restore.
    if (this.#continuesAfterEnd) return 'the data consists of several tar archives instead of one'

    const missingComponents = [...this.#missing.values()].join(', ')
    if (this.#missing.size > 0) return `the archive has no data for ${missingComponents}`
    return this.#hasData ? undefined : 'the archive contains no data'
  }
}
