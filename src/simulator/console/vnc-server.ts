import {randomBytes} from 'node:crypto'
import type {Duplex} from 'node:stream'
import {ByteReader} from '../../domain/shell/byte-reader.js'
import {vncResponse} from '../../domain/shell/vnc-auth.js'
import {drawText, HEIGHT, WIDTH} from './text-screen.js'

const VERSION = 'RFB 003.008\n'
const VNC_AUTHENTICATION = 2
/** QEMU's default: little-endian true color with 32 bits per pixel. */
const PIXEL_FORMAT = Buffer.from([32, 24, 0, 1, 0, 255, 0, 255, 0, 255, 16, 8, 0, 0, 0, 0])
const MESSAGE = {setPixelFormat: 0, setEncodings: 2, updateRequest: 3, key: 4, pointer: 5}

/**
 * Serves a text screen over RFB 3.8 (RFC 6143), until the client leaves. Input is ignored. A client that needs another
 * pixel format or an unknown message is disconnected.
 */
export async function serveVnc(stream: Duplex, password: string, lines: readonly string[]): Promise<void> {
  const reader = new ByteReader(stream)
  try {
    if (await authenticate(stream, reader, password)) await serveScreen(stream, reader, lines)
  } catch (error) {
    // RFB has no message that ends a session, so the last read always fails.
    if (stream.readable) throw error
  } finally {
    stream.end()
  }
}

async function authenticate(stream: Duplex, reader: ByteReader, password: string): Promise<boolean> {
  stream.write(VERSION)
  await reader.readExactly(VERSION.length)
  stream.write(Buffer.from([1, VNC_AUTHENTICATION]))
  await reader.readExactly(1)
  const challenge = randomBytes(16)
  stream.write(challenge)
  const isAccepted = vncResponse(password, challenge).equals(await reader.readExactly(16))
  stream.write(isAccepted ? words(0, 0) : Buffer.concat([words(0, 1), text('Authentication failed')]))
  return isAccepted
}

async function serveScreen(stream: Duplex, reader: ByteReader, lines: readonly string[]): Promise<void> {
  await reader.readExactly(1)
  stream.write(Buffer.concat([words(WIDTH, HEIGHT), PIXEL_FORMAT, text('QEMU (simulated)')]))
  const rawRectangle = words(0, 0, WIDTH, HEIGHT, 0, 0)
  const update = Buffer.concat([words(0, 1), rawRectangle, drawText(lines)])
  for (;;) {
    const type = (await reader.readExactly(1)).readUInt8()
    if (type === MESSAGE.setPixelFormat) {
      const format = (await reader.readExactly(19)).subarray(3)
      if (!format.equals(PIXEL_FORMAT)) return
    } else if (type === MESSAGE.setEncodings) {
      const count = (await reader.readExactly(3)).readUInt16BE(1)
      await reader.readExactly(count * 4)
    } else if (type === MESSAGE.updateRequest) {
      const [incremental] = await reader.readExactly(9)
      if (!incremental) stream.write(update)
    } else if (type === MESSAGE.key) {
      await reader.readExactly(7)
    } else if (type === MESSAGE.pointer) {
      await reader.readExactly(5)
    } else {
      return
    }
  }
}

/** Encodes big-endian numbers of 16 bits. */
function words(...values: readonly number[]): Buffer {
  return Buffer.from(values.flatMap((value) => [value >> 8, value & 0xff]))
}

function text(ascii: string): Buffer {
  return Buffer.concat([words(0, ascii.length), Buffer.from(ascii)])
}
