import {crc32, deflateSync} from 'node:zlib'

export interface Bitmap {
  readonly width: number
  readonly height: number
  /** Three bytes per pixel, row by row from the top left. */
  readonly rgb: Uint8Array
}

const SIGNATURE = Buffer.from('89504e470d0a1a0a', 'hex')
const BIT_DEPTH = 8
const TRUECOLOR = 2

/** Encodes a bitmap as a PNG file (RFC 2083). */
export function encodePng({height, rgb, width}: Bitmap): Uint8Array {
  const header = Buffer.concat([uint32(width), uint32(height), Buffer.from([BIT_DEPTH, TRUECOLOR, 0, 0, 0])])
  const rowBytes = width * 3
  // Each row starts with its filter type, and 0 means unfiltered.
  const rows = Buffer.alloc((rowBytes + 1) * height)
  for (let y = 0; y < height; y++) rows.set(rgb.subarray(y * rowBytes, (y + 1) * rowBytes), y * (rowBytes + 1) + 1)
  return Buffer.concat([
    SIGNATURE,
    chunk('IHDR', header),
    chunk('IDAT', deflateSync(rows)),
    chunk('IEND', Buffer.alloc(0)),
  ])
}

function chunk(type: string, data: Buffer): Buffer {
  const body = Buffer.concat([Buffer.from(type), data])
  return Buffer.concat([uint32(data.length), body, uint32(crc32(body))])
}

function uint32(value: number): Buffer {
  const bytes = Buffer.alloc(4)
  bytes.writeUInt32BE(value)
  return bytes
}
