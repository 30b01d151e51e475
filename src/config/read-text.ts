import fs from 'node:fs'
import type {Result} from 'neverthrow'
import type {Failure} from '../domain/failure.js'
import {LIMITS} from '../domain/limits.js'
import {decodeText} from '../domain/text/decode.js'

/**
 * Reads at most one byte more than `LIMITS.textBytes`, because the size of a pipe or a device is unknown.
 * @param file a path, or a descriptor, which stays open
 * @throws like `readFileSync`
 */
export function readTextBytes(file: number | string): Buffer {
  const descriptor = typeof file === 'number' ? file : fs.openSync(file, 'r')
  try {
    const buffer = Buffer.allocUnsafe(LIMITS.textBytes + 1)
    let length = 0
    for (let read = 1; read > 0 && length < buffer.length; length += read) {
      read = fs.readSync(descriptor, buffer, length, buffer.length - length, null)
    }

    return Buffer.from(buffer.subarray(0, length))
  } finally {
    if (descriptor !== file) fs.closeSync(descriptor)
  }
}

/**
 * Reads a file that a user has written. Fails like `decodeText`.
 * @throws like `readFileSync`
 */
export function readText(file: number | string, source = String(file)): Result<string, Failure> {
  return decodeText(readTextBytes(file), source)
}
