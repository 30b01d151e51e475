import type {VolumeRecord} from '../kernel/state.js'

/** The files of a cloud-init seed by their names in Linux, with one character per byte. */
export type Seed = {readonly [name: string]: string}

const SECTOR_BYTES = 2048
const DESCRIPTOR_SECTOR = 16
/** Offsets in the primary volume descriptor (ECMA-119, 8.4). */
const DESCRIPTOR = {label: 40, labelEnd: 72, root: 156}
/** Offsets in a directory record (ECMA-119, 9.1). */
const RECORD = {sector: 2, size: 10, flags: 25, nameLength: 32, name: 33}
const DIRECTORY_FLAG = 2

/**
 * Reads the files in the first sector of the root directory of a plain ISO 9660 image.
 * @returns undefined unless the image has the label `cidata`, and all these files are complete
 */
export function readSeed(image: Buffer): Seed | undefined {
  const descriptor = image.subarray(DESCRIPTOR_SECTOR * SECTOR_BYTES)
  if (descriptor.length < SECTOR_BYTES || descriptor.toString('latin1', 0, 6) !== '\u0001CD001') return undefined

  const label = descriptor.toString('latin1', DESCRIPTOR.label, DESCRIPTOR.labelEnd).trimEnd()
  if (label !== 'cidata' && label !== 'CIDATA') return undefined

  let records = extentOf(image, descriptor.subarray(DESCRIPTOR.root))
  if (records === undefined) return undefined

  const files = new Map<string, string>()
  for (; records.length > RECORD.name && records[0] !== 0; records = records.subarray(records[0])) {
    if ((records.readUInt8(RECORD.flags) & DIRECTORY_FLAG) !== 0) continue

    const content = extentOf(image, records)
    if (content === undefined) return undefined

    const name = records.toString('latin1', RECORD.name, RECORD.name + records.readUInt8(RECORD.nameLength))
    files.set(name.replace(/\.?;1$/, '').toLowerCase(), content.toString('latin1'))
  }

  return Object.fromEntries(files)
}

function extentOf(image: Buffer, record: Buffer): Buffer | undefined {
  const start = record.readUInt32LE(RECORD.sector) * SECTOR_BYTES
  const end = start + record.readUInt32LE(RECORD.size)
  return end <= image.length ? image.subarray(start, end) : undefined
}

/** The seed in an ISO volume; undefined if it has none. */
export function seedIn({inside}: VolumeRecord): Seed | undefined {
  return (inside as {seed?: Seed} | undefined)?.seed
}
