/** The readers of vzdump's archive formats. */

import {dictionary} from '../../../domain/dictionary.js'
import {drain, type Chunks} from '../../core/programs/streams.js'
import {withoutAccessTimes, withoutProcessIds} from '../../core/programs/tar-format.js'
import {sortVma} from './sort-vma.js'

/** Throws a `DamagedArchiveError` if its input is incomplete or corrupt, and another error if it does not understand it. */
export type Rewrite = (chunks: Chunks) => Chunks

export const REWRITES = dictionary<Rewrite>({
  vma: (chunks) => sortVma(chunks),
  tar: (chunks) => withoutProcessIds(withoutAccessTimes(chunks)),
})

/**
 * Reads a whole vzdump archive, and returns the error at which the reader of its format has stopped, if any.
 * @throws the errors of `chunks`, which say nothing about the archive
 */
export async function findDefect(format: string, chunks: Chunks): Promise<Error | undefined> {
  const iterator = chunks[Symbol.asyncIterator]()
  let hasInputFailed = false
  // A reader that stops must not close the input, because a decompressor finds its own errors only at the end.
  async function* input(): Chunks {
    try {
      for (let next = await iterator.next(); !next.done; next = await iterator.next()) yield next.value
    } catch (error) {
      hasInputFailed = true
      throw error
    }
  }

  let defect: Error | undefined
  try {
    await drain(REWRITES[format]?.(input()) ?? input())
  } catch (error) {
    if (hasInputFailed) throw error

    defect = error as Error
  }

  await drain(input())
  return defect
}
