const SECTOR_BYTES = 2048

/** The fixed layout of the image. The first 16 sectors are reserved for boot loaders. */
const SECTOR = {descriptor: 16, terminator: 17, littlePathTable: 18, bigPathTable: 19, root: 20, files: 21} as const
/** Linux reads ahead of the last file, and some drivers fail at the end of the disc. mkisofs adds the same padding. */
const PADDING_SECTORS = 150
const PATH_TABLE_BYTES = 10
/** Years since 1900, month and day. A fixed date makes the image reproducible. */
const RECORD_DATE = [70, 1, 1]

interface Extent {
  readonly sector: number
  readonly sizeBytes: number
  readonly isDirectory: boolean
}

const ROOT: Extent = {sector: SECTOR.root, sizeBytes: SECTOR_BYTES, isDirectory: true}

/**
 * Writes a plain ISO 9660 image (ECMA-119) that has only a root directory.
 * @param label up to 32 ASCII characters
 * @param files UTF-8 texts by name: at most 30 files, with up to 28 ASCII characters and no dot in a name. Linux shows
 * the names in lower case
 */
export function isoImage(label: string, files: Readonly<Record<string, string>>): Buffer {
  const records = [directoryRecord('\u0000', ROOT), directoryRecord('\u0001', ROOT)]
  const contents = new Map<number, Buffer>()
  let sector: number = SECTOR.files
  for (const name of Object.keys(files).toSorted()) {
    const content = Buffer.from(files[name] ?? '')
    records.push(directoryRecord(`${name.toUpperCase()}.;1`, {sector, sizeBytes: content.length, isDirectory: false}))
    contents.set(sector, content)
    sector += Math.ceil(content.length / SECTOR_BYTES)
  }

  const sectors = sector + PADDING_SECTORS
  contents.set(SECTOR.descriptor, primaryDescriptor(label, sectors))
  contents.set(SECTOR.terminator, volumeDescriptor(255))
  contents.set(SECTOR.littlePathTable, Buffer.from([1, 0, SECTOR.root, 0, 0, 0, 1, 0, 0, 0]))
  contents.set(SECTOR.bigPathTable, Buffer.from([1, 0, 0, 0, 0, SECTOR.root, 0, 1, 0, 0]))
  contents.set(SECTOR.root, Buffer.concat(records))
  const image = Buffer.alloc(sectors * SECTOR_BYTES)
  for (const [start, content] of contents) content.copy(image, start * SECTOR_BYTES)
  return image
}

/** ECMA-119, section 8.1. */
function volumeDescriptor(type: number): Buffer {
  const descriptor = Buffer.alloc(SECTOR_BYTES)
  descriptor[0] = type
  descriptor.write('CD001\u0001', 1)
  return descriptor
}

/** ECMA-119, section 8.4. */
function primaryDescriptor(label: string, sectors: number): Buffer {
  const descriptor = volumeDescriptor(1)
  descriptor.fill(' ', 8, 72).write(label, 40)
  writeBothEndian(descriptor, 80, 4, sectors)
  writeBothEndian(descriptor, 120, 2, 1) // volumes in the set
  writeBothEndian(descriptor, 124, 2, 1) // number of this volume
  writeBothEndian(descriptor, 128, 2, SECTOR_BYTES)
  writeBothEndian(descriptor, 132, 4, PATH_TABLE_BYTES)
  descriptor.writeUInt32LE(SECTOR.littlePathTable, 140)
  descriptor.writeUInt32BE(SECTOR.bigPathTable, 148)
  directoryRecord('\u0000', ROOT).copy(descriptor, 156)
  descriptor.fill(' ', 190, 813) // publisher and other optional names
  for (const date of [813, 830, 847, 864]) descriptor.fill('0', date, date + 16)

  descriptor[881] = 1 // version of the file structure
  return descriptor
}

/** ECMA-119, section 9.1. A record has an even length. */
function directoryRecord(name: string, {isDirectory, sector, sizeBytes}: Extent): Buffer {
  const record = Buffer.alloc(2 * Math.ceil((33 + name.length) / 2))
  record[0] = record.length
  writeBothEndian(record, 2, 4, sector)
  writeBothEndian(record, 10, 4, sizeBytes)
  record.set(RECORD_DATE, 18)
  record[25] = isDirectory ? 2 : 0
  writeBothEndian(record, 28, 2, 1) // number of the volume
  record[32] = name.length
  record.write(name, 33)
  return record
}

function writeBothEndian(target: Buffer, offset: number, bytes: number, value: number): void {
  target.writeUIntLE(value, offset, bytes)
  target.writeUIntBE(value, offset + bytes, bytes)
}
