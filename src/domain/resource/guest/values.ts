import * as z from 'zod/mini'
import {proxmoxSize} from '../../device/disks.js'
import {parseSize, type SizeUnit} from '../../text/size.js'
import {MIB} from '../../units.js'
import {isOn, plainValue, textWhere, type ValueType} from '../fields.js'
import type {Document, FileValue} from '../resource.js'
import type {Value} from '../settings.js'

/** The parts of a property string, by their names in the API. */
export type Parts = Map<string, string>

/** Parts that files write as `true` and `false`. */
const FLAG_PARTS =
  /^(?:acl|backup|detect_zeroes|firewall|host-managed|iothread|keepattrs|link_down|pre-enrolled-keys|quota|replicate|ro|scsiblock|shared|snapshot|ssd)$/

/** The settings of one disk or network interface. `slotMistakes` checks the details, with better messages than a union has. */
export const SLOT = z.record(z.string(), z.nullable(z.union([z.string(), z.boolean()])))

/** A map by slot, or the text or list that only describes the devices of a new guest. */
export const SLOTS = z.union([z.record(z.string(), z.nullable(SLOT)), z.string(), z.array(z.string())])

export const textOf = (value: Value | undefined): string => String(value ?? '')

/** The size in bytes; undefined if the value is not a size. */
export function bytesOf(value: FileValue | undefined, unit: SizeUnit): number | undefined {
  return parseSize(String(value), {unit}).unwrapOr(undefined)
}

/** A size without rounding: `40GiB`, `1536MiB`. */
export function exactSize(bytes: number): string {
  return bytes === 0 ? '0' : `${proxmoxSize(bytes)}iB`
}

/** A memory size, which the API stores in MiB. `off` stands for a balloon size of 0. */
export const MEMORY: ValueType = {
  schema: textWhere(
    (text) => text === 'off' || Number.isInteger((bytesOf(text, 'MiB') ?? 0.5) / MIB),
    'write whole MiB as a number, or a size like 4GiB',
  ),
  toFile: (value) => plainValue(exactSize(Number(value) * MIB)),
  toApi: (value) => String((bytesOf(value, 'MiB') ?? 0) / MIB),
}

export function partToFile(name: string, text: string): FileValue {
  if (name === 'discard' && (text === 'on' || text === 'ignore')) return text === 'on'
  return FLAG_PARTS.test(name) && /^[01]$/.test(text) ? text === '1' : plainValue(text)
}

/** Sets the parts that a file names, and removes those that are `null`. */
export function mergeParts(parts: Parts, named: Document): void {
  for (const [name, value] of Object.entries(named)) {
    if (value === null || value === '') parts.delete(name)
    else parts.set(name, partToApi(name, value))
  }
}

function partToApi(name: string, value: FileValue): string {
  const isFlag = /^(?:true|false|yes|no|on|off|0|1)$/i.test(String(value))
  if (name === 'discard' && isFlag) return isOn(value) ? 'on' : 'ignore'
  return typeof value === 'boolean' || (isFlag && FLAG_PARTS.test(name)) ? String(Number(isOn(value))) : String(value)
}
