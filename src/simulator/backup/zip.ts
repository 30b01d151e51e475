import {gzipSync} from 'node:zlib'

const VERSION = 20
const UTF8_NAMES = 0x800
const DEFLATE = 8
/** 1 January 1980, the earliest date of the format. */
const DOS_DATE = 0x21

/** Packs files into a ZIP archive (PKWARE's APPNOTE.TXT, section 4.3). */
export function zipOf(files: readonly {readonly name: string; readonly content: Buffer}[]): Buffer {
  let body = Buffer.alloc(0)
  let directory = Buffer.alloc(0)
  for (const file of files) {
    const name = Buffer.from(file.name)
    // A gzip stream has the two parts that ZIP needs: the deflated data and its CRC-32.
    const gzipped = gzipSync(file.content)
    const [data, crc] = [gzipped.subarray(10, -8), gzipped.subarray(-8, -4)]
    const header = [
      uint16(VERSION, UTF8_NAMES, DEFLATE, 0, DOS_DATE),
      crc,
      uint32(data.length, file.content.length),
      uint16(name.length, 0),
    ]
    const position = [uint16(0, 0, 0), uint32(0, body.length)]
    directory = Buffer.concat([directory, signature(1, 2), uint16(VERSION), ...header, ...position, name])
    body = Buffer.concat([body, signature(3, 4), ...header, name, data])
  }

  const end = [uint16(0, 0, files.length, files.length), uint32(directory.length, body.length), uint16(0)]
  return Buffer.concat([body, directory, signature(5, 6), ...end])
}

function signature(...kind: number[]): Buffer {
  return Buffer.from([0x50, 0x4b, ...kind])
}

function uint16(...values: number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value & 0xff, (value >>> 8) & 0xff]))
}

function uint32(...values: number[]): Buffer {
  return uint16(...values.flatMap((value) => [value & 0xffff, value >>> 16]))
}
