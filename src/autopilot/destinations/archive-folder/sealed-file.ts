import {createHash} from 'node:crypto'
import type {FileHandle} from 'node:fs/promises'
import type {ReadOptions, SharedFolder} from '../shared-folder.js'

const BLOCK_BYTES = 32 * 2 ** 20

/** The size of a file, and the SHA-256 (base64url) of each 32 MiB block. */
export interface Seal {
  readonly bytes: number
  readonly blocks: string[]
}

export interface Checksums {
  /** SHA-256 (hex) of the complete file, as `sha256sum` prints it. */
  readonly sha256: string
  readonly seal: Seal
}

/** Stored data differs from what was written. */
export class Damaged extends Error {}

/** Computes the checksums of a file while it is written or read. */
export class Sealer {
  readonly #file = createHash('sha256')
  readonly #blocks: string[] = []
  #block = createHash('sha256')
  #bytes = 0

  get bytes(): number {
    return this.#bytes
  }

  /** SHA-256 (hex) of the data so far. */
  get sha256(): string {
    return this.#file.copy().digest('hex')
  }

  add(data: Uint8Array): void {
    this.#file.update(data)
    for (let rest = data; rest.length > 0;) {
      const slice = rest.subarray(0, BLOCK_BYTES - (this.#bytes % BLOCK_BYTES))
      this.#block.update(slice)
      this.#bytes += slice.length
      rest = rest.subarray(slice.length)
      if (this.#bytes % BLOCK_BYTES === 0) this.#endBlock()
    }
  }

  end(): Checksums {
    if (this.#bytes % BLOCK_BYTES !== 0) this.#endBlock()
    return {sha256: this.sha256, seal: {bytes: this.#bytes, blocks: this.#blocks}}
  }

  #endBlock(): void {
    this.#blocks.push(this.#block.digest('base64url'))
    this.#block = createHash('sha256')
  }
}

/** Writes data after the bytes that `sealer` has seen. The checksums cover what was written, whatever others do to the file. */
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
 * @throws `Damaged`, and the errors of `SharedFolder`
 */
export async function* readSealed(
  folder: SharedFolder,
  name: string,
  seal: Seal,
  {fromMedium = false, start = 0}: Pick<ReadOptions, 'fromMedium' | 'start'> = {},
): AsyncGenerator<Uint8Array> {
  let index = Math.floor(start / BLOCK_BYTES)
  const range = {start: index * BLOCK_BYTES, end: seal.bytes, chunkBytes: BLOCK_BYTES, fromMedium}
  for await (const block of folder.read(name, range)) {
    if (createHash('sha256').update(block).digest('base64url') !== seal.blocks[index]) throw modified(folder, name)
    yield block.subarray(Math.max(0, start - index * BLOCK_BYTES))
    index++
  }
}

export function modified(folder: SharedFolder, name: string): Damaged {
  return new Damaged(`${folder.pathOf(name)} has changed since it was written`)
}

export async function sealerOf(chunks: AsyncIterable<Uint8Array>): Promise<Sealer> {
  const sealer = new Sealer()
  for await (const chunk of chunks) sealer.add(chunk)
  return sealer
}
