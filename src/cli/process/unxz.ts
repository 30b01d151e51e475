import {XzReadableStream} from 'xz-decompress'

/** Unpacks joined xz streams. Throws if they are damaged or incomplete, or use SHA-256 checks or special filters. */
export function unxz(chunks: AsyncIterable<Uint8Array>): AsyncIterable<Uint8Array> {
  return new XzReadableStream(ReadableStream.from(chunks))
}
