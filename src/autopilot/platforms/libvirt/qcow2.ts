// Reads the header of a qcow2 image (QEMU's docs/interop/qcow2.rst). qemu-img is unsafe for untrusted images, because
// it opens any data file that the header names (CVE-2024-4467).

const MAGIC = 0x51_46_49_fb
const VERSION_2_BYTES = 72
const VERSION_3_BYTES = 104
const EXTERNAL_DATA_FEATURE = 0b100
const BACKING_FORMAT_EXTENSION = 0xe2_79_2a_ca
const DATA_FILE_EXTENSION = 0x44_41_54_41
const MAX_NAME_BYTES = 1023

/**
 * How many bytes to read from the start of a qcow2 image to get its complete header. This is the maximum qcow2 cluster
 * size.
 */
export const MAX_HEADER_BYTES = 2 ** 21

export interface Qcow2Header {
  readonly backingFile: string | undefined
  readonly backingFormat: string | undefined
  readonly hasDataFile: boolean
  readonly isEncrypted: boolean
}

/**
 * Returns the header of an image, or undefined if it is not a valid qcow2 image.
 * @param start the first `MAX_HEADER_BYTES` of the file, or all of a smaller one
 */
export function readQcow2Header(start: Buffer): Qcow2Header | undefined {
  if (start.length < VERSION_3_BYTES || start.readUInt32BE(0) !== MAGIC) return undefined

  const version = start.readUInt32BE(4)
  const nameOffset = Number(start.readBigUInt64BE(8))
  const nameEnd = nameOffset + start.readUInt32BE(16)
  if (version !== 2 && version !== 3) return undefined
  if (nameOffset > 0 && (nameEnd > start.length || nameEnd - nameOffset > MAX_NAME_BYTES)) return undefined

  const extensions = new Map<number, Buffer>()
  const end = nameOffset > 0 ? nameOffset : start.length
  let offset = version === 2 ? VERSION_2_BYTES : start.readUInt32BE(100)
  while (offset + 8 <= end && start.readUInt32BE(offset) !== 0) {
    const length = start.readUInt32BE(offset + 4)
    extensions.set(start.readUInt32BE(offset), start.subarray(offset + 8, offset + 8 + Math.min(length, 16)))
    offset += 8 + Math.ceil(length / 8) * 8
  }

  const hasExternalData = version === 3 && (start.readUInt8(79) & EXTERNAL_DATA_FEATURE) !== 0
  return {
    backingFile: nameOffset > 0 && nameEnd > nameOffset ? start.toString('utf8', nameOffset, nameEnd) : undefined,
    backingFormat: extensions.get(BACKING_FORMAT_EXTENSION)?.toString(),
    hasDataFile: hasExternalData || extensions.has(DATA_FILE_EXTENSION),
    isEncrypted: start.readUInt32BE(32) !== 0,
  }
}
