/**
 * A file name is bytes, and need not be UTF-8. As text, each invalid byte is spelled as U+FFFD, `x` and two hex digits.
 * That is reversible, and survives JSON, URLs and a command line.
 *
 * A name with a bare U+FFFD is lossy: restic's JSON and the file lists up to version 0.15.0 have lost its bytes, so it
 * may stand for several files.
 */

import {isUtf8} from 'node:buffer'
import {isWithin} from './paths.js'

/** Bytes as a string with one character per byte (latin1). File names and extended attributes need not be UTF-8. */
export type ByteString = string

const MARK = '\uFFFD'
const SPELLED = /\uFFFDx([89A-F][\dA-F])/g
const LOSSY = /\uFFFD(?!x[89A-F][\dA-F])/
/** Matches what looks like one UTF-8 character outside of ASCII, or else one byte. */
const SEQUENCE =
  /[\u00C2-\u00DF][\u0080-\u00BF]|[\u00E0-\u00EF][\u0080-\u00BF]{2}|[\u00F0-\u00F4][\u0080-\u00BF]{3}|[\u0080-\u00FF]/g

export function encodeUtf8(text: string): ByteString {
  return Buffer.from(text).toString('latin1')
}

/** Decodes text that is not a name, such as a line of JSON. */
export function decodeUtf8(bytes: ByteString): string {
  return /[\u0080-\u00FF]/.test(bytes) ? Buffer.from(bytes, 'latin1').toString() : bytes
}

/** Spells a name. `toBytes` reverses this. */
export function toText(bytes: ByteString): string {
  const decoded = decodeUtf8(bytes)
  if (!decoded.includes(MARK)) return decoded

  return bytes.replaceAll(SEQUENCE, (sequence, offset: number) => {
    const buffer = Buffer.from(sequence, 'latin1')
    // A real U+FFFD must not pass for the start of a spelled byte.
    const isMisleading = buffer.toString() === MARK && /^x[89A-F][\dA-F]/.test(bytes.slice(offset + 3, offset + 6))
    if (isUtf8(buffer) && !isMisleading) return buffer.toString()
    return buffer.toString('hex').toUpperCase().replaceAll(/../g, `${MARK}x$&`)
  })
}

export function toBytes(text: string): ByteString {
  if (!text.includes(MARK)) return encodeUtf8(text)

  const parts = text.split(SPELLED)
  return parts.map((part, index) => (index % 2 ? String.fromCodePoint(Number(`0x${part}`)) : encodeUtf8(part))).join('')
}

/** Returns a spelled path in the form that `node:fs` takes. */
export function fsPath(text: string): Buffer | string {
  return isPlainName(text) ? text : Buffer.from(toBytes(text), 'latin1')
}

/** True if a name is neither spelled nor lossy, so that a program can take it as an argument. */
export function isPlainName(text: string): boolean {
  return !text.includes(MARK)
}

export function isLossy(text: string): boolean {
  return LOSSY.test(text)
}

/** Returns what lossy lists make of a name. restic replaces each invalid byte, and Node.js each invalid sequence. */
export function lossyForms(text: string): string[] {
  return isPlainName(text) ? [] : [text.replaceAll(SPELLED, MARK), decodeUtf8(toBytes(text))]
}

/** Like `isWithin`, for a folder whose name may be lossy. */
export function mayBeWithin(path: string, folder: string): boolean {
  return isWithin(path, folder) || lossyForms(path).some((form) => isWithin(form, folder))
}

/** Returns the longest start of a path that has only plain names. */
export function plainPart(path: string): string {
  return path.replace(/\/[^/]*\uFFFD.*/s, '') || '/'
}

/** Replaces each run of spelled or lost bytes. */
export function replaceInvalid(text: string, replacement: string): string {
  return text.replaceAll(/(?:\uFFFD(?:x[89A-F][\dA-F])?)+/g, replacement)
}
