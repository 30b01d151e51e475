import {createHash} from 'node:crypto'

export type Chunks = AsyncIterable<Uint8Array>

/** Reads a stream to its end, and discards the data. */
export async function drain(chunks: Chunks): Promise<void> {
  for await (const _ of chunks);
}

/** Returns the SHA-256 (hex) of a stream. */
export async function sha256Of(chunks: Chunks): Promise<string> {
  const hash = createHash('sha256')
  for await (const chunk of chunks) hash.update(chunk)
  return hash.digest('hex')
}
