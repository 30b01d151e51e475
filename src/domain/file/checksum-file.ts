import type {Result} from 'neverthrow'
import {compact} from '../compact.js'
import {fail, type Failure} from '../failure.js'
import {parseChecksum, type Checksum} from './image.js'

interface Line {
  readonly algorithm?: string
  readonly digest: string
  readonly name?: string
}

/**
 * Finds the checksum of a file in a list: `DIGEST  NAME`, `DIGEST *NAME`, `SHA256 (NAME) = DIGEST`, or a single digest.
 * Fails with `usage` if the list has no valid checksum for the file.
 * @param names possible names of the file, the most likely first
 * @param where source of the list, for messages
 * @param ofOne true if the list belongs to this file alone, so that a single line counts under any name
 */
export function checksumIn(
  text: string,
  names: readonly string[],
  where: string,
  ofOne = false,
): Result<Checksum, Failure> {
  const lines = compact(text.split(/\r?\n/).map((line) => readLine(line)))
  const [only, another] = lines
  const found =
    names.map((name) => lines.find((line) => baseName(line.name) === name)).find((line) => line !== undefined) ??
    (another === undefined && (ofOne || only?.name === undefined) ? only : undefined)
  if (found !== undefined) {
    return parseChecksum(found.algorithm === undefined ? found.digest : `${found.algorithm}:${found.digest}`)
  }

  const known = compact(lines.map((line) => baseName(line.name)))
  return fail('usage', `no checksum of ${names.join(' or ')} in ${where}`, {
    hint:
      known.length > 0
        ? `Files in the list: ${known.slice(0, 5).join(', ')}${known.length > 5 ? ', …' : ''}`
        : 'Use --checksum sha256:9f86d0… instead',
    details: {field: 'checksum-file', names: known},
  })
}

function readLine(line: string): Line | undefined {
  const [, algorithm, bsdName, bsdDigest] = /^([A-Za-z]+\d*) \((.+)\) = ([\dA-Fa-f]+)$/.exec(line) ?? []
  if (algorithm !== undefined && bsdName !== undefined && bsdDigest !== undefined) {
    return {algorithm: algorithm.toLowerCase(), name: bsdName, digest: bsdDigest}
  }

  const [, digest, name] = /^([\dA-Fa-f]{32,128})(?:\s+\*?(\S.*))?$/.exec(line.trim()) ?? []
  return digest === undefined ? undefined : {digest, ...(name !== undefined && {name})}
}

function baseName(name: string | undefined): string | undefined {
  return name?.slice(name.lastIndexOf('/') + 1)
}
