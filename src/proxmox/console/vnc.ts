/** A VNC client that reads one picture and sends no input. The protocol is RFB 3.8 (RFC 6143). */

import {PassThrough} from 'node:stream'
import {ResultAsync, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {ByteReader} from '../../domain/shell/byte-reader.js'
import type {Bitmap} from '../../domain/shell/png.js'
import {vncResponse} from '../../domain/shell/vnc-auth.js'
import type {Secret} from '../../domain/text/secret.js'
import type {Channel} from './web-socket.js'

type VncChannel = Pick<Channel, 'close' | 'closed' | 'send'>

export interface CaptureOptions {
  readonly password: Secret
  readonly signal?: AbortSignal | undefined
}

const TIMEOUT_SECONDS = 30
/** QEMU's largest screen has 5120 × 2160 pixels. */
const MAX_PIXELS = 5120 * 2880
const MAX_RECEIVED_BYTES = 256 * 1024 * 1024
const MAX_TEXT_BYTES = 1024 * 1024
const MAX_RESIZES = 8

const VERSION = 'RFB 003.008\n'
const VNC_AUTHENTICATION = 2
/** An exclusive client would disconnect everyone who has the console open. */
const SHARED = 1
const MESSAGE = {update: 0, bell: 2, clipboard: 3}
const ENCODING = {raw: 0, desktopSize: -223}
/** True color with four bytes per pixel: blue, green, red and padding. */
const SET_PIXEL_FORMAT = Buffer.from([0, 0, 0, 0, 32, 24, 0, 1, 0, 255, 0, 255, 0, 255, 16, 8, 0, 0, 0, 0])
/** Announces both values of `ENCODING`. */
const SET_ENCODINGS = Buffer.from([2, 0, 0, 2, 0, 0, 0, 0, 0xff, 0xff, 0xff, 0x21])

/**
 * Reads the whole screen, and disconnects. Fails with `timeout`, `interrupted` or `protocol-error`. The message is
 * only the reason, and contains no text from the server.
 * @param open opens the websocket
 * @throws errors of `open`
 */
export async function captureScreen(
  open: (onMessage: (bytes: Uint8Array) => void) => Promise<VncChannel>,
  {password, signal}: CaptureOptions,
): Promise<Result<Bitmap, Failure>> {
  const incoming = new PassThrough()
  let stop!: (reason: Result<Bitmap, Failure>) => void
  const stopped = new Promise<Result<Bitmap, Failure>>((resolve) => {
    stop = resolve
  })
  let receivedBytes = 0
  const channel = await open((bytes) => {
    receivedBytes += bytes.length
    if (receivedBytes > MAX_RECEIVED_BYTES) stop(fail('protocol-error', 'the server sent too much data'))
    else if (incoming.writable) incoming.write(bytes)
  })
  void channel.closed.then(() => incoming.end())

  const timeOut = (): void => stop(fail('timeout', `no complete picture arrived within ${TIMEOUT_SECONDS} seconds`))
  const interrupt = (): void => stop(fail('interrupted', 'interrupted'))
  const timer = setTimeout(timeOut, TIMEOUT_SECONDS * 1000)
  if (signal?.aborted) interrupt()

  signal?.addEventListener('abort', interrupt)

  const reader = new ByteReader(incoming)
  const captured = ResultAsync.fromPromise(
    logIn(reader, channel, password).then(() => readScreen(reader, channel)),
    (error) => failure('protocol-error', (error as Error).message),
  )
  const result = await Promise.race([stopped, captured])
  clearTimeout(timer)
  signal?.removeEventListener('abort', interrupt)
  incoming.destroy()
  await channel.close()
  return result
}

async function logIn(reader: ByteReader, channel: VncChannel, password: Secret): Promise<void> {
  const version = await reader.readExactly(VERSION.length)
  if (version.toString('latin1') !== VERSION) throw new Error('the server does not use VNC protocol 3.8')

  await channel.send(version)

  const methodCount = (await reader.readExactly(1)).readUInt8()
  const methods = await reader.readExactly(methodCount)
  if (!methods.includes(VNC_AUTHENTICATION)) throw new Error('the server offers no VNC password login')

  await channel.send(Buffer.from([VNC_AUTHENTICATION]))
  await channel.send(vncResponse(password.reveal(), await reader.readExactly(16)))
  const status = (await reader.readExactly(4)).readUInt32BE()
  if (status !== 0) throw new Error('the server rejected the VNC password')
}

async function readScreen(reader: ByteReader, channel: VncChannel): Promise<Bitmap> {
  await channel.send(Buffer.from([SHARED]))
  const serverInit = await reader.readExactly(20)
  let frame = new Frame(serverInit.readUInt16BE(0), serverInit.readUInt16BE(2))
  await skipText(reader)
  await channel.send(Buffer.concat([SET_PIXEL_FORMAT, SET_ENCODINGS]))

  let resizes = 0
  while (!frame.isComplete) {
    await channel.send(updateRequest(frame))
    for (let remaining = await nextUpdate(reader); remaining > 0; remaining--) {
      const {encoding, height, width, x, y} = parseRectangle(await reader.readExactly(12))
      if (encoding === ENCODING.desktopSize) {
        if (++resizes > MAX_RESIZES) throw new Error('the screen keeps changing its size')

        frame = new Frame(width, height)
      } else if (encoding === ENCODING.raw) {
        checkSize(width, height)
        for (let row = 0; row < height; row++) frame.paintRow(x, y + row, await reader.readExactly(width * 4))
      } else {
        throw new Error(`the server used the unsupported VNC encoding ${encoding}`)
      }
    }
  }

  return frame
}

/** Skips messages until a framebuffer update starts, and returns its number of rectangles. */
async function nextUpdate(reader: ByteReader): Promise<number> {
  for (;;) {
    const type = (await reader.readExactly(1)).readUInt8()
    if (type === MESSAGE.update) return (await reader.readExactly(3)).readUInt16BE(1)
    if (type === MESSAGE.bell) continue
    if (type !== MESSAGE.clipboard) throw new Error(`the server sent the unknown VNC message ${type}`)

    await reader.readExactly(3)
    await skipText(reader)
  }
}

async function skipText(reader: ByteReader): Promise<void> {
  const length = (await reader.readExactly(4)).readUInt32BE()
  if (length > MAX_TEXT_BYTES) throw new Error(`the server announced a text of ${length} bytes`)

  await reader.readExactly(length)
}

function parseRectangle(header: Buffer) {
  return {
    x: header.readUInt16BE(0),
    y: header.readUInt16BE(2),
    width: header.readUInt16BE(4),
    height: header.readUInt16BE(6),
    encoding: header.readInt32BE(8),
  }
}

/** Asks for the whole screen, including unchanged areas. */
function updateRequest({height, width}: Bitmap): Buffer {
  const request = Buffer.alloc(10)
  request.writeUInt8(3)
  request.writeUInt16BE(width, 6)
  request.writeUInt16BE(height, 8)
  return request
}

function checkSize(width: number, height: number): void {
  const pixels = width * height
  if (pixels === 0 || pixels > MAX_PIXELS) {
    throw new Error(`the server announced an unsupported size of ${width}x${height} pixels`)
  }
}

/** A picture that arrives in rectangles, which may overlap. */
class Frame implements Bitmap {
  readonly rgb: Uint8Array
  readonly #painted: Uint8Array
  #missing: number

  constructor(
    readonly width: number,
    readonly height: number,
  ) {
    checkSize(width, height)
    this.#missing = width * height
    this.#painted = new Uint8Array(width * height)
    this.rgb = new Uint8Array(width * height * 3)
  }

  get isComplete(): boolean {
    return this.#missing === 0
  }

  /** Ignores pixels outside the screen, because QEMU rounds widths up to a multiple of 16. */
  paintRow(x: number, y: number, pixels: Buffer): void {
    if (y >= this.height) return

    const visible = Math.min(pixels.length / 4, this.width - x)
    for (let column = 0; column < visible; column++) {
      const index = y * this.width + x + column
      this.rgb[index * 3] = pixels[column * 4 + 2]!
      this.rgb[index * 3 + 1] = pixels[column * 4 + 1]!
      this.rgb[index * 3 + 2] = pixels[column * 4]!
      if (this.#painted[index] === 0) this.#missing--

      this.#painted[index] = 1
    }
  }
}
