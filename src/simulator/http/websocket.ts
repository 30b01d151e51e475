import {createHash} from 'node:crypto'
import type {IncomingHttpHeaders} from 'node:http'
import type {Duplex} from 'node:stream'

/** Constant of the handshake, see RFC 6455, section 1.3. */
const HANDSHAKE_ID = '258EAFA5-E914-47DA-95CA-C5AB0DC85B11'
/** Maximum payload of a frame, received or sent. */
const MAX_PAYLOAD = 128 * 1024

const TEXT = 0x1
const BINARY = 0x2
const CLOSE = 0x8
const PING = 0x9
const PONG = 0xa
const LAST = 0x80

/** Why the server refuses the handshake; undefined if it accepts it. */
export function handshakeRefusal(headers: IncomingHttpHeaders): string | undefined {
  const upgrade = headers.upgrade?.toLowerCase()
  if (upgrade !== 'websocket') return `unable to upgrade to protocol '${upgrade}'`

  const version = headers['sec-websocket-version']
  if (version !== '13') return `unsupported websocket-version '${version ?? ''}'`

  const protocols = headers['sec-websocket-protocol']
  if (protocols === undefined) return 'missing websocket-protocol header'
  if (!protocols.split(/[\s,;]+/).includes('binary')) return `unsupported websocket-protocol protocol '${protocols}'`
  return headers['sec-websocket-key'] === undefined ? 'missing websocket-key' : undefined
}

/** Connects a websocket to a port. If no process listens there any more, the connection is closed without a response. */
export function openWebsocket(
  {headers}: {readonly headers: IncomingHttpHeaders},
  socket: Duplex,
  head: Buffer,
  backend: Duplex | undefined,
): void {
  if (!backend) {
    socket.destroy()
    return
  }

  socket.write(handshakeAnswer(headers))
  joinWebsocket(socket, head, backend)
}

/** The response to a valid handshake. */
function handshakeAnswer(headers: IncomingHttpHeaders): string {
  const accept = createHash('sha1').update(`${headers['sec-websocket-key']}${HANDSHAKE_ID}`).digest('base64')
  return [
    'HTTP/1.1 101 Switching Protocols',
    'Upgrade: websocket',
    'Connection: upgrade',
    `Sec-WebSocket-Accept: ${accept}`,
    'Sec-WebSocket-Protocol: binary',
    '\r\n',
  ].join('\r\n')
}

/**
 * Passes bytes between a websocket and its port until one of them ends. The server never sends a close frame, neither in reply to
 * one nor when the other side has ended. An invalid frame ends the connection.
 */
function joinWebsocket(socket: Duplex, head: Buffer, backend: Duplex): void {
  const end = (): void => {
    backend.end()
    socket.end()
  }

  const frames = new FrameReader()
  const take = (bytes: Buffer): void => {
    let received: Frame[]
    try {
      received = frames.push(bytes)
    } catch {
      backend.end()
      socket.destroy()
      return
    }

    for (const {opcode, payload} of received) {
      if (opcode === TEXT || opcode === BINARY) backend.write(payload)
      else if (opcode === PING) socket.write(encodeFrame(PONG, payload))
      else if (opcode === CLOSE) end()
    }
  }

  backend.on('data', (bytes: Buffer) => {
    for (let at = 0; at < bytes.length; at += MAX_PAYLOAD) {
      socket.write(encodeFrame(BINARY, bytes.subarray(at, at + MAX_PAYLOAD)))
    }
  })
  for (const event of ['end', 'close']) {
    backend.once(event, end)
    socket.once(event, end)
  }

  socket.on('error', end)
  take(head)
  socket.on('data', take)
}

interface Frame {
  readonly opcode: number
  readonly payload: Buffer
}

/** Encodes a complete frame, without a mask. */
function encodeFrame(opcode: number, payload: Buffer): Buffer {
  const {length} = payload
  if (length <= 125) return Buffer.concat([Buffer.from([LAST | opcode, length]), payload])
  if (length <= 0xffff) {
    const header = Buffer.from([LAST | opcode, 126, 0, 0])
    header.writeUInt16BE(length, 2)
    return Buffer.concat([header, payload])
  }

  const header = Buffer.alloc(10)
  header.set([LAST | opcode, 127])
  header.writeBigUInt64BE(BigInt(length), 2)
  return Buffer.concat([header, payload])
}

/** Splits the data of a client into frames. */
class FrameReader {
  private buffer: Buffer = Buffer.alloc(0)

  /** @throws Error for a frame that the server refuses: fragmented, with reserved bits, without a mask, too large, or of an unknown type */
  push(bytes: Buffer): Frame[] {
    this.buffer = Buffer.concat([this.buffer, bytes])
    const frames: Frame[] = []
    for (let frame = this.next(); frame; frame = this.next()) frames.push(frame)
    return frames
  }

  private next(): Frame | undefined {
    const {buffer} = this
    if (buffer.length < 2) return undefined

    const [first, second] = buffer as unknown as [number, number]
    if ((first & LAST) === 0) throw new Error('received fragmented websocket frame')
    if ((first & 0x70) !== 0) throw new Error('received websocket frame with RSV flags')
    if ((second & 0x80) === 0) throw new Error('received unmasked websocket frame from client')

    const header = readLength(buffer, second & 0x7f)
    if (header === undefined) return undefined

    const {length, start} = header
    if (length > MAX_PAYLOAD) throw new Error(`received too large websocket frame (len = ${length})`)
    if (buffer.length < start + 4 + length) return undefined

    const opcode = first & 0x0f
    if (![TEXT, BINARY, CLOSE, PING, PONG].includes(opcode)) {
      throw new Error(`received unhandled websocket opcode ${opcode}`)
    }

    const mask = buffer.subarray(start, start + 4)
    const payload = Buffer.from(buffer.subarray(start + 4, start + 4 + length))
    for (let at = 0; at < length; at++) payload[at]! ^= mask[at % 4]!

    this.buffer = buffer.subarray(start + 4 + length)
    return {opcode, payload}
  }
}

/** Returns a frame's payload length and the start of its mask; undefined if the length has not fully arrived. */
function readLength(buffer: Buffer, short: number): {length: number; start: number} | undefined {
  if (short < 126) return {length: short, start: 2}
  if (short === 126) return buffer.length < 4 ? undefined : {length: buffer.readUInt16BE(2), start: 4}
  return buffer.length < 10 ? undefined : {length: Number(buffer.readBigUInt64BE(2)), start: 10}
}
