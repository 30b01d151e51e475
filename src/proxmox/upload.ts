import {randomBytes} from 'node:crypto'
import type {ClientRequest, IncomingMessage} from 'node:http'
import https from 'node:https'
import type {TLSSocket} from 'node:tls'
import type {ByteSource} from '../domain/text/bytes.js'
import type {DialRequest} from './dialer.js'
import type {HttpReply} from './http.js'
import type {RequestProblem} from './request-error.js'
import {DialError} from './tls.js'

/**
 * A multipart form whose last part is a file. The fields are sent in the caller's order, because the server requires a
 * specific one (docs/proxmox/files.md, "Uploads").
 */
export interface UploadForm {
  readonly fields: readonly (readonly [name: string, value: string])[]
  /** Letters, digits, `.`, `_` and `-` only. */
  readonly filename: string
  readonly source: ByteSource
}

interface UploadRequest extends DialRequest {
  readonly form: UploadForm
  readonly onSent?: ((bytes: number) => void) | undefined
}

type UploadProblem =
  | DialError['problem']
  | Extract<RequestProblem, {kind: 'aborted' | 'lost' | 'protocol' | 'source' | 'unfinished'}>

export type UploadOutcome = HttpReply | {readonly problem: UploadProblem}

/** Maximum time without progress. */
const STALL_MS = 60_000
/** Maximum size of the response, which is a UPID or an error. */
const MAX_ANSWER = 1024 * 1024

/**
 * Streams a file to one endpoint over its own connection. The server acts only on a complete form, so an interrupted
 * upload changes nothing.
 * @returns the response or the problem; never rejects
 */
export async function sendUpload(request: UploadRequest): Promise<UploadOutcome> {
  if (request.signals.some((signal) => signal?.aborted)) return {problem: {kind: 'aborted', sent: false}}

  const socket = await connect(request)
  return 'problem' in socket ? socket : new Upload(request, socket).run()
}

async function connect({dial, signals}: UploadRequest): Promise<TLSSocket | {problem: UploadProblem}> {
  const signal = AbortSignal.any(signals.filter((given) => given !== undefined))
  try {
    return await dial(signal)
  } catch (error) {
    if (signal.aborted) return {problem: {kind: 'aborted', sent: false}}
    return {problem: error instanceof DialError ? error.problem : {kind: 'not-connected', reason: 'other'}}
  }
}

class Upload {
  readonly #request: UploadRequest
  readonly #socket: TLSSocket
  readonly #call: ClientRequest
  readonly #head: Buffer
  readonly #tail: Buffer
  #settle: (outcome: UploadOutcome) => void = () => {}
  #timer: NodeJS.Timeout | undefined
  #over = false
  #answering = false
  #sentBytes = 0
  /** True once the end of the form was written. From then on, the server may act on the upload. */
  #whole = false

  constructor(request: UploadRequest, socket: TLSSocket) {
    const {endpoint, form, headers, path} = request
    const boundary = `homelab-${randomBytes(16).toString('hex')}`
    this.#request = request
    this.#socket = socket
    this.#head = Buffer.from(multipartHead(form, boundary))
    this.#tail = Buffer.from(`\r\n--${boundary}--\r\n`)
    this.#call = https.request(`${endpoint}${path}`, {
      createConnection: () => socket,
      method: 'POST',
      headers: {
        accept: 'application/json',
        ...headers,
        connection: 'close',
        'content-type': `multipart/form-data; boundary=${boundary}`,
        'content-length': String(this.#head.length + form.source.sizeBytes + this.#tail.length),
      },
    })
  }

  run(): Promise<UploadOutcome> {
    const {signals} = this.#request
    return new Promise((resolve) => {
      const onAbort = (): void => this.#end({problem: {kind: 'aborted', sent: this.#whole}})
      this.#settle = (outcome) => {
        for (const signal of signals) signal?.removeEventListener('abort', onAbort)

        resolve(outcome)
      }

      for (const signal of signals) signal?.addEventListener('abort', onAbort)

      this.#call.on('error', (error: NodeJS.ErrnoException) => this.#broken('reset', error.code))
      this.#call.on('close', () => this.#broken('reset'))
      this.#call.on('response', (message) => this.#read(message))
      void this.#send()
    })
  }

  async #send(): Promise<void> {
    const {onSent, form} = this.#request
    const {sizeBytes} = form.source
    try {
      await this.#write(this.#head)
      for await (const piece of form.source.pieces()) {
        if (this.#over || this.#answering) return
        if (this.#sentBytes + piece.length > sizeBytes) throw new Error(`more than ${sizeBytes} bytes`)

        await this.#write(piece)
        this.#sentBytes += piece.length
        onSent?.(this.#sentBytes)
      }

      if (this.#sentBytes < sizeBytes) throw new Error(`ended after ${this.#sentBytes} of ${sizeBytes} bytes`)
    } catch (error) {
      if (this.#answering) return

      this.#end({problem: {kind: 'source', detail: error instanceof Error ? error.message : String(error)}})
      return
    }

    if (this.#over || this.#answering) return

    this.#whole = true
    this.#await(this.#request.timeoutMs)
    this.#call.end(this.#tail)
  }

  /** Resolves when the connection has accepted the bytes, or has ended. */
  #write(bytes: Uint8Array): Promise<void> {
    if (this.#over) return Promise.resolve()

    this.#await(STALL_MS)
    return new Promise((resolve) => {
      const done = (): void => {
        // Suspend the stall timeout while reading from the source, because a pipe can be slow.
        if (!this.#answering) clearTimeout(this.#timer)

        this.#call.off('close', done)
        resolve()
      }

      this.#call.once('close', done)
      this.#call.write(bytes, done)
    })
  }

  /** Reads the response. An early response means that the server refused the file, so the upload stops. */
  #read(message: IncomingMessage): void {
    this.#answering = true
    this.#await(this.#request.timeoutMs)
    const chunks: Buffer[] = []
    let length = 0
    message.on('data', (chunk: Buffer) => {
      length += chunk.length
      if (length <= MAX_ANSWER) chunks.push(chunk)
    })
    message.on('error', (error: NodeJS.ErrnoException) => this.#broken('reset', error.code))
    message.on('end', () =>
      this.#end({
        status: message.statusCode ?? 0,
        reason: message.statusMessage ?? '',
        body: Buffer.concat(chunks).toString('utf8'),
      }),
    )
  }

  #await(timeMs: number): void {
    clearTimeout(this.#timer)
    this.#timer = setTimeout(() => this.#broken('timeout'), timeMs)
  }

  #broken(reason: 'reset' | 'timeout', code?: string): void {
    this.#end({
      problem: {
        ...(this.#whole ? {kind: 'lost', reason} : {kind: 'unfinished', reason, sentBytes: this.#sentBytes}),
        ...(code !== undefined && {code}),
      },
    })
  }

  #end(outcome: UploadOutcome): void {
    if (this.#over) return

    this.#over = true
    clearTimeout(this.#timer)
    this.#call.destroy()
    this.#socket.destroy()
    this.#settle(outcome)
  }
}

/** Returns the beginning of the form. `Content-Disposition` must be the first header of the part with the file. */
function multipartHead({fields, filename}: UploadForm, boundary: string): string {
  const parts = fields.map(
    ([name, value]) => `--${boundary}\r\nContent-Disposition: form-data; name="${name}"\r\n\r\n${value}\r\n`,
  )
  const disposition = `Content-Disposition: form-data; name="filename"; filename="${filename}"`
  return `${parts.join('')}--${boundary}\r\n${disposition}\r\nContent-Type: application/octet-stream\r\n\r\n`
}
