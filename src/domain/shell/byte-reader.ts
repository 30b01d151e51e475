/** Reads exact numbers of bytes from a stream. */
export class ByteReader {
  readonly #source: AsyncIterator<Uint8Array>
  #chunk: Uint8Array = new Uint8Array(0)

  constructor(chunks: AsyncIterable<Uint8Array>) {
    this.#source = chunks[Symbol.asyncIterator]()
  }

  /** Throws if the stream ends early. */
  async *take(length: number): AsyncGenerator<Uint8Array, void> {
    for (let left = length; left > 0;) {
      if (this.#chunk.length === 0 && (await this.isAtEnd())) throw new Error('a file in the archive is truncated')

      const part = this.#next(left)
      left -= part.length
      yield part
    }
  }

  /** Returns the next bytes in memory of their own, which keeps no chunk of the stream alive. At its end, they are fewer. */
  async read(length: number): Promise<Buffer> {
    const bytes = Buffer.allocUnsafeSlow(length)
    let filled = 0
    while (filled < length) {
      if (this.#chunk.length === 0 && (await this.isAtEnd())) return bytes.subarray(0, filled)

      const part = this.#next(length - filled)
      bytes.set(part, filled)
      filled += part.length
    }

    return bytes
  }

  /**
   * Throws if the stream fails or ends first.
   * @param length allocated at once, so limit a length that a peer has sent
   */
  async readExactly(length: number): Promise<Buffer> {
    const bytes = await this.read(length)
    if (bytes.length < length) throw new Error('the connection was closed')
    return bytes
  }

  /** Waits for more data, and returns true if the stream ends instead. */
  async isAtEnd(): Promise<boolean> {
    while (this.#chunk.length === 0) {
      const next = await this.#source.next()
      if (next.done === true) return true

      this.#chunk = next.value
    }

    return false
  }

  #next(maxBytes: number): Uint8Array {
    const part = this.#chunk.subarray(0, maxBytes)
    this.#chunk = this.#chunk.subarray(part.length)
    return part
  }
}
