import {createReadStream} from 'node:fs'
import os from 'node:os'
import {buffer} from 'node:stream/consumers'
import {ResultAsync} from 'neverthrow'
import {expandHome} from '../../config/locations.js'
import {failure, type Failure} from '../../domain/failure.js'
import {LIMITS} from '../../domain/limits.js'
import {decodeText} from '../../domain/text/decode.js'
import type {Runtime} from './runtime.js'

/**
 * Reads stdin as UTF-8 or UTF-16 text. Fails with `usage` if the data is not text or too large, and with `unexpected` on a read
 * error.
 */
export function readStdin(runtime: Runtime): ResultAsync<string, Failure> {
  return readStdinBytes(runtime, LIMITS.textBytes).andThen((bytes) => decodeText(bytes, 'stdin'))
}

/** Reads a UTF-8 or UTF-16 text file. Fails with `usage` if the file is unreadable, too large or not text. */
export function readTextFile(path: string): ResultAsync<string, Failure> {
  return ResultAsync.fromPromise(buffer(createReadStream(path, {end: LIMITS.textBytes})), (error) =>
    failure('usage', `cannot read "${path}": ${(error as NodeJS.ErrnoException).code ?? 'unknown reason'}`, {
      hint: 'Use the path of a text file, or - for stdin',
    }),
  ).andThen((bytes) => decodeText(bytes, `the file "${path}"`))
}

/** Reads the text of `@FILE`, or stdin for `@-`. No shell expands a `~` after the `@`, so that is done here. */
export function readReference(reference: string, runtime: Runtime): ResultAsync<string, Failure> {
  if (reference === '@-') return readStdin(runtime)
  return readTextFile(expandHome(reference.slice(1), runtime.env.HOME ?? os.homedir()))
}

/**
 * Reads a stream into memory. Fails with `unexpected` on a read error.
 * @param maxBytes reads at most one byte more, so that the caller can detect larger input
 */
export function readBytes(
  source: AsyncIterable<Uint8Array | string>,
  what: string,
  maxBytes: number,
): ResultAsync<Uint8Array, Failure> {
  const read = async (): Promise<Uint8Array> => {
    const chunks: Uint8Array[] = []
    let length = 0
    for await (const chunk of source) {
      const bytes = typeof chunk === 'string' ? Buffer.from(chunk) : chunk
      chunks.push(bytes)
      length += bytes.length
      if (length > maxBytes) break
    }

    return Buffer.concat(chunks).subarray(0, maxBytes + 1)
  }

  return ResultAsync.fromPromise(read(), (error) =>
    failure('unexpected', `cannot read ${what}: ${(error as Error).message}`),
  )
}

/** Like `readBytes`, for stdin. Fails with `unexpected` on a read error. */
export function readStdinBytes(runtime: Runtime, maxBytes: number): ResultAsync<Uint8Array, Failure> {
  return readBytes(runtime.stdin, 'stdin', maxBytes)
}
