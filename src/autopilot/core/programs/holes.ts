import type {Hash} from 'node:crypto'
import {setImmediate} from 'node:timers/promises'
import {currentTransfer} from './progress.js'

const ZEROS = Buffer.alloc(2 ** 20)

/**
 * Adds a hole of a sparse file to its checksum, as zeros. A hole can have terabytes and needs no input, so this lets
 * other work run in between. Rejects if the current transfer is interrupted.
 */
export async function hashHole(hash: Hash, lengthBytes: number): Promise<void> {
  const signal = currentTransfer()?.signal
  for (let left = lengthBytes; left > 0; left -= ZEROS.length) {
    await setImmediate()
    signal?.throwIfAborted()
    hash.update(ZEROS.subarray(0, left))
  }
}
