import {ok, type Result} from 'neverthrow'
import {dictionary} from '../dictionary.js'
import {fail, type Failure} from '../failure.js'

const EXPONENT = dictionary<number>({'': 0, k: 1, m: 2, g: 3, t: 4, p: 5})
const PATTERN = /^(\d+(?:\.\d+)?)\s*([kmgtp]?)((?:i?b)?)$/i
const UNITS = ['B', 'KiB', 'MiB', 'GiB', 'TiB', 'PiB'] as const

/** The unit of a number without one. Proxmox VE's own forms use MiB for memory, GiB for disks and KiB for bandwidth. */
export type SizeUnit = (typeof UNITS)[number]

/**
 * Reads an amount of memory or disk: `4GiB`, `512M`, `40G`, `1.5T`, or a plain number of `unit`. Units are binary however they are spelled, as
 * Proxmox VE reads them: `4G`, `4GB` and `4GiB` are the same 4 * 1024^3.
 * @returns whole bytes, or a `usage` failure that names the value and the accepted forms
 */
export function parseSize(text: string, {unit = 'B'}: {readonly unit?: SizeUnit} = {}): Result<number, Failure> {
  const [, number, letter = '', rest] = PATTERN.exec(text.trim()) ?? []
  const exponent = letter === '' && rest === '' ? UNITS.indexOf(unit) : EXPONENT[letter.toLowerCase()]
  const bytes = Math.round(Number(number) * 1024 ** (exponent ?? Number.NaN))
  if (Number.isSafeInteger(bytes)) return ok(bytes)
  return fail('usage', `invalid size "${text}"`, {
    hint: `use a unit, e.g. 512M or 4GiB; a number alone is ${unit === 'B' ? 'bytes' : unit}`,
  })
}

/**
 * Like `parseSize`, for a bandwidth per second. Refuses a unit with a small `b`, such as `20Mb`, which looks like bits.
 * @returns whole bytes per second, or a `usage` failure that offers both meanings
 */
export function parseRate(text: string, options: {readonly unit?: SizeUnit} = {}): Result<number, Failure> {
  return parseSize(text, options).andThen((bytes) => {
    const [, number = '', letter = '', rest = ''] = PATTERN.exec(text.trim()) ?? []
    if (letter === '' || !rest.endsWith('b')) return ok(bytes)

    const prefix = letter.toUpperCase()
    return fail('usage', `ambiguous rate "${text}"`, {
      hint: `use ${number}${prefix}iB for bytes, or ${Number(number) / 8}${prefix}iB for about ${number} ${prefix}bit/s`,
    })
  })
}

/** Prints bytes in the largest binary unit that keeps the number readable: `512 MiB`, `4 GiB`, `1.5 TiB`. */
export function formatSize(bytes: number): string {
  let value = bytes
  let unit = 0
  while (Math.abs(value) >= 1024 && unit < UNITS.length - 1) {
    value /= 1024
    unit += 1
  }

  const digits = Number.isInteger(value) || value >= 100 ? 0 : 1
  return `${value.toFixed(digits).replace(/\.0$/, '')} ${UNITS[unit] ?? 'B'}`
}

/** Compares two sizes in bytes: `1.2 GiB instead of 3 GiB`. Adds the difference if rounding would hide it. */
export function formatSizeMismatch(actualBytes: number, expectedBytes: number): string {
  const [actual, expected] = [formatSize(actualBytes), formatSize(expectedBytes)]
  if (actual !== expected) return `${actual} instead of ${expected}`

  const direction = actualBytes < expectedBytes ? 'less' : 'more'
  return `${formatSize(Math.abs(actualBytes - expectedBytes))} ${direction} than the expected ${expected}`
}
