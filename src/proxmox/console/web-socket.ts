import type {TLSSocket} from 'node:tls'
import {WebSocket, type RawData} from 'ws'
import type {TerminalEnd} from '../../domain/shell/terminal.js'
import type {DialRequest} from '../dialer.js'
import type {ExchangeProblem, HttpReply} from '../http.js'
import {DialError} from '../tls.js'
import {isHandshakeTimeout} from './ws-messages.js'

/** A two-way byte stream over a websocket. */
export interface Channel {
  /** Sends one message, unfragmented. Resolves at once if little is queued, otherwise when the message was sent. */
  send(bytes: Uint8Array): Promise<void>
  /** Sends a ping. If the previous ping got no pong, the connection is treated as lost. */
  probe(): void
  readonly closed: Promise<TerminalEnd>
  /** Closes the connection properly. Resolves when it is closed, after a second at most. */
  close(): Promise<void>
  /** Closes the connection at once. */
  destroy(): void
}

interface ChannelRequest extends DialRequest {
  readonly connectTimeoutMs: number
  /** Called for each incoming message. If it returns a promise, the next message waits until the promise settles. */
  readonly onMessage: (bytes: Uint8Array) => Promise<void> | void
}

/** The server accepts frames of up to 128 KiB. */
const MAX_MESSAGE = 1024 * 1024
/** The sender must pause when more than this many bytes are queued. */
const HIGH_WATER = 256 * 1024
const LEAVE_MS = 1000
const NO_CLOSE_FRAME = 1006

type ChannelOutcome = Channel | HttpReply | {readonly problem: ExchangeProblem}

/**
 * Opens a websocket to one endpoint. Nothing is written before the certificate was verified.
 * @returns the open channel, the response of a server that refused it, or the problem; never rejects
 */
export function openChannel(request: ChannelRequest): Promise<ChannelOutcome> {
  return new Promise((resolve) => {
    const opening = new Opening(request)
    const {signals} = request
    const abort = (): void => opening.giveUp({kind: 'aborted', sent: opening.sent})
    // The handshake timeout restarts with each byte.
    const timer = setTimeout(
      () => opening.giveUp({kind: 'lost', reason: 'timeout'}),
      request.connectTimeoutMs + request.timeoutMs,
    )
    opening.settle = (outcome) => {
      clearTimeout(timer)
      for (const signal of signals) signal?.removeEventListener('abort', abort)

      resolve(outcome)
    }

    for (const signal of signals) {
      if (signal?.aborted) abort()
      else signal?.addEventListener('abort', abort)
    }

    opening.start()
  })
}

/** Opens a websocket, and handles everything that can fail until it is open. */
class Opening {
  settle: (outcome: ChannelOutcome) => void = () => {}
  readonly #request: ChannelRequest
  readonly #dialing = new AbortController()
  #socket: TLSSocket | undefined
  #webSocket: WebSocket | undefined
  #given: ExchangeProblem | undefined

  constructor(request: ChannelRequest) {
    this.#request = request
  }

  get sent(): boolean {
    return (this.#socket?.bytesWritten ?? 0) > 0
  }

  giveUp(problem: ExchangeProblem): void {
    this.#given ??= problem
    this.#webSocket?.terminate()
    this.#dialing.abort()
    this.#socket?.destroy()
  }

  start(): void {
    if (this.#given) {
      this.#fail(this.#given)
      return
    }

    const {connectTimeoutMs, endpoint, headers, path, timeoutMs} = this.#request
    const webSocket = new WebSocket(`${endpoint.replace(/^https/, 'wss')}${path}`, 'binary', {
      createConnection: ((_options: unknown, callback: DialCallback) => this.#dial(callback)) as never,
      handshakeTimeout: connectTimeoutMs + timeoutMs,
      headers,
      maxPayload: MAX_MESSAGE,
      perMessageDeflate: false,
    })
    this.#webSocket = webSocket
    webSocket.on('unexpected-response', (sent, response) => {
      const chunks: Buffer[] = []
      let length = 0
      response.on('data', (chunk: Buffer) => {
        length += chunk.length
        if (length <= MAX_MESSAGE) chunks.push(chunk)
      })
      response.on('end', () => {
        const reply = {
          status: response.statusCode ?? 0,
          reason: response.statusMessage ?? '',
          body: Buffer.concat(chunks).toString('utf8'),
        }
        this.settle(reply)
        sent.destroy()
      })
      response.on('error', (error) => this.#fail(this.#problemOf(error)))
    })
    webSocket.once('error', (error) => this.#fail(this.#problemOf(error)))
    const channel = new OpenChannel(webSocket, () => this.#socket, this.#request.onMessage)
    webSocket.once('open', () => this.settle(channel))
  }

  /** Opens the connection. Calls back only after the certificate is verified, so that no request is written earlier. */
  #dial(callback: DialCallback): undefined {
    void this.#request.dial(this.#dialing.signal).then((socket) => {
      this.#socket = socket
      callback(null, socket)
    }, callback)
    return undefined
  }

  #problemOf(error: NodeJS.ErrnoException): ExchangeProblem {
    if (this.#given) return this.#given
    if (error instanceof DialError) return error.problem

    const code = error.code === undefined ? {} : {code: error.code}
    if (!this.sent) return {kind: 'not-connected', reason: 'closed', ...code}
    if (isHandshakeTimeout(error)) return {kind: 'lost', reason: 'timeout'}
    return error.code === undefined
      ? {kind: 'protocol', status: 101, detail: 'cannot open a websocket'}
      : {kind: 'lost', reason: 'reset', ...code}
  }

  #fail(problem: ExchangeProblem): void {
    this.settle({problem})
  }
}

type DialCallback = (error: Error | null, socket?: TLSSocket) => void

class OpenChannel implements Channel {
  readonly closed: Promise<TerminalEnd>
  readonly #webSocket: WebSocket
  #alive = true

  constructor(webSocket: WebSocket, socket: () => TLSSocket | undefined, onMessage: ChannelRequest['onMessage']) {
    this.#webSocket = webSocket
    let ended = false
    webSocket.once('open', () => {
      // Proxmox VE sends no close frame, so only the end of the stream shows that the terminal was closed.
      socket()?.once('end', () => {
        ended = true
      })
    })
    webSocket.on('message', (data: RawData) => {
      this.#alive = true
      const taken = onMessage(data as Buffer)
      if (!taken) return

      webSocket.pause()
      void taken.finally(() => webSocket.resume())
    })
    webSocket.on('pong', () => {
      this.#alive = true
    })
    // The `close` event reports the error.
    webSocket.on('error', () => {})
    this.closed = new Promise((resolve) => {
      webSocket.once('close', (code) => resolve(ended || code !== NO_CLOSE_FRAME ? 'ended' : 'lost'))
    })
  }

  send(bytes: Uint8Array): Promise<void> {
    return new Promise((resolve) => {
      this.#webSocket.send(bytes, {binary: true}, () => resolve())
      if (this.#webSocket.bufferedAmount < HIGH_WATER) resolve()
    })
  }

  probe(): void {
    if (this.#webSocket.readyState !== WebSocket.OPEN) return
    if (!this.#alive) {
      this.destroy()
      return
    }

    this.#alive = false
    this.#webSocket.ping()
  }

  async close(): Promise<void> {
    const timer = setTimeout(() => this.destroy(), LEAVE_MS)
    this.#webSocket.resume()
    this.#webSocket.close(1000)
    await this.closed
    clearTimeout(timer)
  }

  destroy(): void {
    this.#webSocket.terminate()
  }
}
