import {createHash} from 'node:crypto'
import {failure, type Failure} from '../../domain/failure.js'
import type {Checksum} from '../../domain/file/image.js'
import type {ByteSource} from '../../domain/text/bytes.js'

/** A source that is hashed while it is read. */
interface HashedSource {
  readonly source: ByteSource
  /** Returns the checksum, once the last chunk has been read. */
  digest(): Checksum | undefined
  /** Why reading failed. */
  failure(): Failure | undefined
}

/**
 * Hashes a source while it is read. If the checksum is wrong, reading fails after the last chunk, so that the upload
 * never completes.
 */
export function hashedSource(
  {pieces, repeatable = false, sizeBytes}: ByteSource,
  expected: Checksum | undefined,
  name: string,
): HashedSource {
  const algorithm = expected?.algorithm ?? 'sha256'
  let digest: Checksum | undefined
  let failed: Failure | undefined
  const end = (why: Failure): never => {
    failed = why
    throw new Error(why.message)
  }

  return {
    source: {
      sizeBytes,
      repeatable,
      async *pieces() {
        const hash = createHash(algorithm)
        let read = 0
        try {
          for await (const piece of pieces()) {
            read += piece.length
            if (read > sizeBytes) break

            hash.update(piece)
            yield piece
          }
        } catch (error) {
          end(unreadable(name, error))
        }

        if (read !== sizeBytes) end(otherSize(name, read, sizeBytes))

        digest = {algorithm, value: hash.digest('hex')}
        if (expected !== undefined && digest.value !== expected.value) end(otherDigest(name, digest, expected))
      },
    },
    digest: () => digest,
    failure: () => failed,
  }
}

export async function digestOf({pieces}: ByteSource): Promise<Checksum> {
  const hash = createHash('sha256')
  for await (const piece of pieces()) hash.update(piece)
  return {algorithm: 'sha256', value: hash.digest('hex')}
}

export function unreadable(name: string, error: unknown): Failure {
  return failure('unexpected', `cannot read ${name}: ${error instanceof Error ? error.message : String(error)}`, {
    details: {reason: 'source'},
  })
}

function otherSize(name: string, readBytes: number, sizeBytes: number): Failure {
  const size = readBytes > sizeBytes ? 'more than' : `only ${readBytes} instead of`
  return failure('refused', `${name} has ${size} ${sizeBytes} bytes; nothing was stored`, {
    hint: 'The file may have changed. For data on stdin, correct or omit --size',
    details: {reason: 'source-size', sizeBytes, ...(readBytes < sizeBytes && {readBytes})},
  })
}

function otherDigest(name: string, actual: Checksum, expected: Checksum): Failure {
  return failure(
    'refused',
    `wrong ${expected.algorithm} checksum of ${name}: ${actual.value} instead of ${expected.value}; nothing was stored`,
    {
      hint: 'The file is damaged, or the checksum belongs to another file. Download it again',
      details: {
        reason: 'checksum-mismatch',
        algorithm: expected.algorithm,
        expected: expected.value,
        actual: actual.value,
      },
    },
  )
}
