import {createHash} from 'node:crypto'
import type {FileHandle} from 'node:fs/promises'
import type {ReadOptions, SharedFolder} from '../shared-folder.js'

const BLOCK_BYTES = 32 * 2 ** 20
/**
 * How many bytes to read at a time. It must divide the checksum block size. Larger buffers are slower, because the
 * allocator requests each one from the kernel instead of reusing it.
 */
const CHUNK_BYTES = 2 ** 20

/** The size of a file, and the SHA-256 (base64url) of each 32 MiB block. */
export interface Seal {
  readonly bytes: number
  readonly blocks: string[]
  /**
   * Each block's checksum covers the file from its start to the end of that block. The last one is then the
   * checksum of the whole file.
   */
  readonly cumulative: true
}

export interface Checksums {
  /** SHA-256 (hex) of the complete file, as `sha256sum` prints it. */
  readonly sha256: string
  readonly seal: Seal
}

export interface SealedReadOptions extends Pick<ReadOptions, 'fromMedium' | 'start'> {
  /**
   * Reads the file into one reused buffer to save CPU time. Each chunk is then valid only until the next one is
   * requested.
   */
  readonly reusesMemory?: boolean
}

/** Thrown if stored data differs from the data that was written. */
export class Damaged extends Error {}

/** Computes the checksums of a file while it is written or read. */
export class Sealer {
  readonly #hash = createHash('sha256')
  readonly #blocks: string[] = []
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  /** The SHA-256 (hex) of all bytes added so far. */
  get sha256(): string {
    return this.#hash.copy().digest('hex')
  }

  add(data: Uint8Array): void {
    for (let rest = data; rest.length > 0;) {
      const slice = rest.subarray(0, BLOCK_BYTES - (this.#bytes % BLOCK_BYTES))
      this.#hash.update(slice)
      this.#bytes += slice.length
      rest = rest.subarray(slice.length)
      if (this.#bytes % BLOCK_BYTES === 0) this.#endBlock()
    }
  }

  end(): Checksums {
    if (this.#bytes % BLOCK_BYTES !== 0) this.#endBlock()
    return {sha256: this.sha256, seal: {bytes: this.#bytes, blocks: this.#blocks, cumulative: true}}
  }

  #endBlock(): void {
    this.#blocks.push(this.#hash.copy().digest('base64url'))
  }
}

/**
 * Appends data to a file and adds it to the checksums in `sealer`. The checksums are computed from memory, so they stay
 * correct even if someone modifies the file.
 */
export async function appendSealed(file: FileHandle, sealer: Sealer, data: Uint8Array): Promise<void> {
  for (let done = 0; done < data.length;) {
    const {bytesWritten} = await file.write(data, done, data.length - done, sealer.bytes + done)
    done += bytesWritten
  }

  sealer.add(data)
}

/**
 * Reads a file that others can write to. Each block is checked before it is yielded, so modified data never reaches a consumer,
 * even if the file changes during the read.
 * @param options.start the bytes before this offset are checked, but not yielded
 * @throws `Damaged`, and the errors of `SharedFolder`
 */
export async function* readSealed(
  folder: SharedFolder,
  name: string,
  seal: Seal,
  {fromMedium = false, reusesMemory = false, start = 0}: SealedReadOptions = {},
): AsyncGenerator<Uint8Array> {
  const hash = createHash('sha256')
  let offset = 0
  // Size the buffer to the file. Allocating a whole block for every small file would cause frequent full garbage
  // collections.
  const memory = reusesMemory ? Buffer.allocUnsafe(Math.max(0, Math.min(BLOCK_BYTES, seal.bytes))) : undefined
  const unchecked: Uint8Array[] = []
  for await (const chunk of folder.read(name, {end: seal.bytes, chunkBytes: CHUNK_BYTES, fromMedium, memory})) {
    hash.update(chunk)
    if (offset + chunk.length > start) unchecked.push(chunk.subarray(Math.max(0, start - offset)))

    offset += chunk.length
    if (offset % BLOCK_BYTES !== 0 && offset < seal.bytes) continue

    const expected = seal.blocks[Math.ceil(offset / BLOCK_BYTES) - 1]
    if (hash.copy().digest('base64url') !== expected) throw modifiedFileError(folder, name)

    while (unchecked.length > 0) yield unchecked.shift()!
  }
}

export function modifiedFileError(folder: SharedFolder, name: string): Damaged {
  return new Damaged(`${folder.pathOf(name)} has changed since it was written`)
}

export async function sealerOf(chunks: AsyncIterable<Uint8Array>): Promise<Sealer> {
  const sealer = new Sealer()
  for await (const chunk of chunks) sealer.add(chunk)
  return sealer
}
