import {createHash} from 'node:crypto'

export type Chunks = AsyncIterable<Uint8Array>

/** Reads a stream to its end, and discards the data. */
export async function drain(chunks: AsyncIterable<unknown>): Promise<void> {
  for await (const _ of chunks);
}

/** Returns the SHA-256 (hex) of a stream. */
export async function sha256Of(chunks: Chunks): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}

export interface Measured {
  readonly sha256: string
  readonly bytes: number
}

/** Passes a stream to `sink`, and returns its SHA-256 (hex) and length. Both include the data that `sink` left unread. */
export async function measure(chunks: Chunks, sink: (chunks: Chunks) => Promise<void> = drain): Promise<Measured> {
  const hash = createHash('sha256')
  let bytes = 0
  async function* hashing(): AsyncGenerator<Uint8Array> {
    for await (const chunk of chunks) {
      hash.update(chunk)
      bytes += chunk.length
      yield chunk
    }
  }

  const hashed = hashing()
  try {
    // This iterator has no `return`, so a sink that stops early does not close the stream.
    await sink({[Symbol.asyncIterator]: () => ({next: () => hashed.next()})})
    await drain(hashed)
  } finally {
    void hashed.return(undefined).catch(() => {})
  }

  return {sha256: hash.digest('hex'), bytes}
}

/**
 * Splits a stream into records at a separator, and decodes them as latin1. Throws if a record is too long, or if the
 * last one is incomplete.
 */
export async function* splitRecords(chunks: Chunks, separator: string): AsyncGenerator<string, undefined> {
  for await (const records of recordBatches(chunks, separator)) yield* records
}

/**
 * Like `splitRecords`, but yields the records of each chunk together. In a list of files, an asynchronous step for each
 * record costs more than parsing it.
 */
export async function* recordBatches(chunks: Chunks, separator: string): AsyncGenerator<string[], undefined> {
  let rest = ''
  for await (const chunk of chunks) {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    const records = bytes.toString('latin1').split(separator)
    records[0] = rest + records[0]!
    rest = records.pop()!
    if (rest.length > 2 ** 27) throw new Error('a record in the data stream is too long')

    yield records
  }

  if (rest !== '') throw new Error('the last record in the data stream is incomplete')
}
