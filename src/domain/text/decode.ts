import {err, ok, Result} from 'neverthrow'
import {failure, type Failure} from '../failure.js'
import {LIMITS} from '../limits.js'
import {formatSize} from './size.js'

/** Byte order marks. */
const MARKS: readonly {readonly encoding: string; readonly mark: readonly number[]}[] = [
  {encoding: 'utf-8', mark: [0xef, 0xbb, 0xbf]},
  {encoding: 'utf-16le', mark: [0xff, 0xfe]},
  {encoding: 'utf-16be', mark: [0xfe, 0xff]},
]

/**
 * Decodes UTF-8, or UTF-16 with a byte order mark, and normalizes line ends. Fails with `usage` if the data is not
 * valid text, or is larger than `LIMITS.textBytes`.
 * @param source for the message, which never contains the text
 */
export function decodeText(bytes: Uint8Array, source: string): Result<string, Failure> {
  if (bytes.length > LIMITS.textBytes) return err(textTooLarge(source))

  const {encoding, mark} = MARKS.find((candidate) => candidate.mark.every((byte, at) => bytes[at] === byte)) ?? {
    encoding: 'utf-8',
    mark: [],
  }
  const read = Result.fromThrowable(
    () => new TextDecoder(encoding, {fatal: true, ignoreBOM: true}).decode(bytes.subarray(mark.length)),
    () => `is not valid ${encoding.toUpperCase()}`,
  )()
  return read
    .andThen((text) => (text.includes('\0') ? err('contains zero bytes') : ok(text.replace(/\r\n?/g, '\n'))))
    .mapErr((why) => failure('usage', `${source} is not a text file: it ${why}`, {hint: 'Save it as UTF-8'}))
}

export function textTooLarge(source: string): Failure {
  return failure('usage', `${source} is larger than ${formatSize(LIMITS.textBytes)}, which is the limit for text`, {
    hint: 'Check that it is the right file, or split it',
  })
}
