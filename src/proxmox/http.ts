import type {ClientRequest, IncomingMessage} from 'node:http'
import https from 'node:https'
import type {TLSSocket} from 'node:tls'
import pLimit, {type LimitFunction} from 'p-limit'
import {startTimeout} from '../domain/time/time-limit.js'
import type {Dial} from './dialer.js'
import type {RequestProblem} from './request-error.js'
import {hostAndPort, DialError, peerFingerprint, isSimulator} from './tls.js'

export interface HttpRequest {
  readonly method: 'DELETE' | 'GET' | 'POST' | 'PUT'
  /** Encoded path with the query. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly body?: string
  /**
   * Receives the body of a successful response in chunks, instead of `HttpReply.body`. The response may then have any
   * size, and the timeout applies to each pause in it. Must not throw.
   */
  readonly onData?: ((chunk: Uint8Array) => void) | undefined
}

export interface HttpReply {
  readonly status: number
  /** Reason phrase of the status line. Older servers describe errors only there. */
  readonly reason: string
  readonly body: string
  /** Response headers, as the server sent them. */
  readonly date?: string | undefined
  readonly retryAfter?: string | undefined
}

interface HttpLimits {
  readonly connectTimeoutMs: number
  readonly timeoutMs: number
  readonly maxConnections: number
  /** Maximum size of a response, compressed and uncompressed. */
  readonly maxAnswerBytes: number
}

/** Why an exchange failed. The endpoint list adds which endpoints were tried. */
export type ExchangeProblem = DialError['problem'] | Extract<RequestProblem, {kind: 'aborted' | 'lost' | 'protocol'}>

export class ExchangeError extends Error {
  override readonly name = 'ExchangeError'

  constructor(readonly problem: ExchangeProblem) {
    super(problem.kind)
  }
}

/** How long idle connections are kept. The server closes them after 5 s, and no request must be written to a connection that is being closed. */
const IDLE_MS = 4000

/** Sends HTTP/1.1 requests to one endpoint. Limits the number of parallel requests, and reuses connections for a few seconds. */
export class HttpEndpoint {
  readonly #agent: https.Agent
  readonly #endpoint: string
  readonly #limits: HttpLimits
  readonly #dialing = new Set<AbortController>()
  readonly #inTurn: LimitFunction
  #closed = false
  #fingerprint: string | undefined
  /** True once the endpoint has presented the certificate of a simulator. */
  isSimulator = false

  constructor(endpoint: string, dial: Dial, limits: HttpLimits) {
    this.#endpoint = endpoint
    this.#limits = limits
    this.#inTurn = pLimit(limits.maxConnections)
    this.#agent = new https.Agent({keepAlive: true, maxFreeSockets: limits.maxConnections, timeout: IDLE_MS})
    // Hand the socket to the HTTP agent only after the certificate is verified, so that no request is written earlier.
    const createConnection = (
      _options: unknown,
      callback: (error: Error | null, socket?: TLSSocket) => void,
    ): undefined => {
      const dialing = new AbortController()
      this.#dialing.add(dialing)
      const onReady = (socket: TLSSocket): void => {
        this.#fingerprint = peerFingerprint(socket)
        if (isSimulator(socket)) this.isSimulator = true

        callback(null, socket)
      }

      void dial(dialing.signal)
        .then(onReady, callback)
        .finally(() => this.#dialing.delete(dialing))
      return undefined
    }

    Object.assign(this.#agent, {createConnection})
  }

  /**
   * Sends a request once. It is sent again only if a reused connection was closed before anything was written to it, which the
   * server cannot notice.
   * @throws ExchangeError
   */
  exchange(request: HttpRequest, signals: readonly (AbortSignal | undefined)[]): Promise<HttpReply> {
    return this.#inTurn(() =>
      this.#exchange(request, signals).catch((error: unknown) => {
        const closed =
          error instanceof ExchangeError && error.problem.kind === 'not-connected' && error.problem.reason === 'closed'
        if (!closed || this.#closed) throw error
        return this.#exchange(request, signals)
      }),
    )
  }

  /** Fingerprint of the last certificate that was accepted. */
  get acceptedFingerprint(): string | undefined {
    return this.#fingerprint
  }

  /** Closes all connections at once. */
  close(): void {
    this.#closed = true
    this.#agent.destroy()
    for (const dialing of this.#dialing) dialing.abort()
  }

  /** Closes idle connections after one of them has failed. */
  #dropIdle(): void {
    for (const sockets of Object.values(this.#agent.freeSockets)) for (const socket of sockets ?? []) socket.destroy()
  }

  #exchange(request: HttpRequest, signals: readonly (AbortSignal | undefined)[]): Promise<HttpReply> {
    const {host, port} = hostAndPort(this.#endpoint)
    return new Promise((resolve, reject) => {
      let socket: TLSSocket | undefined
      let writtenBefore = 0
      let response: IncomingMessage | undefined
      let given: ExchangeProblem | undefined
      const wasSent = (): boolean => socket !== undefined && socket.bytesWritten > writtenBefore

      const finish = (act: () => void): void => {
        cancel()
        for (const signal of signals) signal?.removeEventListener('abort', onAbort)

        act()
      }

      const giveUp = (problem: ExchangeProblem): void => {
        given ??= problem
        call.destroy()
        // A request that is still waiting for its connection emits no event when it is destroyed.
        fail(new Error('cancelled'))
      }

      const onAbort = (): void => giveUp({kind: 'aborted', sent: wasSent()})
      const onTimeout = (): void => {
        this.#dropIdle()
        giveUp(
          wasSent() ? {kind: 'lost', reason: 'timeout'} : {kind: 'not-connected', reason: 'timeout', code: 'ETIMEDOUT'},
        )
      }

      const fail = (error: NodeJS.ErrnoException): void =>
        finish(() => {
          if (given) {
            reject(new ExchangeError(given))
          } else if (error instanceof DialError) {
            reject(new ExchangeError(error.problem))
          } else if (!wasSent()) {
            reject(new ExchangeError({kind: 'not-connected', reason: 'closed', ...pickErrorCode(error)}))
          } else if (error.code?.startsWith('HPE_') && request.method === 'GET') {
            reject(new ExchangeError({kind: 'protocol', status: 0, detail: 'the response is not HTTP'}))
          } else {
            this.#dropIdle()
            reject(new ExchangeError({kind: 'lost', reason: 'reset', ...pickErrorCode(error)}))
          }
        })

      const call: ClientRequest = https.request({
        agent: this.#agent,
        host,
        port,
        method: request.method,
        path: request.path,
        headers: {
          accept: 'application/json',
          ...request.headers,
          ...(request.body === undefined
            ? {}
            : {
                'content-type': 'application/x-www-form-urlencoded',
                'content-length': String(Buffer.byteLength(request.body)),
              }),
        },
      })
      let cancel = startTimeout(this.#limits.timeoutMs + this.#limits.connectTimeoutMs, onTimeout)
      call.on('socket', (assigned) => {
        socket = assigned as TLSSocket
        writtenBefore = socket.bytesWritten
      })
      call.on('error', fail)
      call.on('response', (message) => {
        response = message
        const chunks: Buffer[] = []
        const {maxAnswerBytes} = this.#limits
        let length = 0
        const onData = message.statusCode === 200 ? request.onData : undefined
        message.on('data', (chunk: Buffer) => {
          if (onData !== undefined) {
            if (given) return

            cancel()
            cancel = startTimeout(this.#limits.timeoutMs, onTimeout)
            onData(chunk)
            return
          }

          length += chunk.length
          if (length <= maxAnswerBytes) chunks.push(chunk)
          else giveUp(tooLarge(message.statusCode, maxAnswerBytes))
        })
        message.on('error', fail)
        message.on('end', () => {
          finish(() => resolve(decodeReply(message, Buffer.concat(chunks), maxAnswerBytes)))
        })
      })
      // A request can be destroyed without an error, e.g. by our own code. The promise must still settle.
      call.on('close', () => {
        if (!response?.complete) fail(new Error('closed'))
      })
      for (const signal of signals) {
        if (signal?.aborted) onAbort()
        else signal?.addEventListener('abort', onAbort)
      }

      call.end(request.body)
    })
  }
}

/** @throws ExchangeError when the body cannot be decompressed */
async function decodeReply(message: IncomingMessage, bytes: Buffer, maxAnswerBytes: number): Promise<HttpReply> {
  const {headers, statusCode: status = 0, statusMessage: reason = ''} = message
  const head = {status, reason, date: headers.date, retryAfter: headers['retry-after']}
  // Proxmox VE always compresses the journal, even if the request does not accept gzip.
  if (headers['content-encoding'] !== 'gzip') return {...head, body: bytes.toString('utf8')}

  const {gunzipSync} = await import('node:zlib')
  try {
    return {...head, body: gunzipSync(bytes, {maxOutputLength: maxAnswerBytes}).toString('utf8')}
  } catch (error) {
    const isTooLarge = (error as NodeJS.ErrnoException).code === 'ERR_BUFFER_TOO_LARGE'
    if (isTooLarge) throw new ExchangeError(tooLarge(status, maxAnswerBytes))

    throw new ExchangeError({kind: 'protocol', status, detail: 'cannot decompress the response'})
  }
}

function tooLarge(status = 0, maxAnswerBytes: number): ExchangeProblem {
  return {kind: 'protocol', status, detail: `the response is larger than ${maxAnswerBytes} bytes`}
}

function pickErrorCode(error: NodeJS.ErrnoException): {code?: string} {
  return error.code === undefined ? {} : {code: error.code}
}
