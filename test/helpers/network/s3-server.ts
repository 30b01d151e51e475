import {createHash} from 'node:crypto'
import type {IncomingMessage, ServerResponse} from 'node:http'
import https from 'node:https'
import type {AddressInfo, Socket} from 'node:net'
import type {TestCertificate} from './certificate.js'

const MAX_KEYS = 1000

/** `away`: it accepts no connections; `silent`: it accepts them, but answers nothing. */
export type Outage = 'away' | 'silent'

/** The subset of S3 that restic uses. Objects are kept in memory, and signatures are not checked. */
export class S3Server {
  readonly objects = new Map<string, Buffer>()
  /** Bytes of all objects that were sent, also of those that did not arrive completely. */
  received = 0
  /** Cuts all connections once, as soon as this many further bytes of objects have arrived. */
  cutAfter = Number.POSITIVE_INFINITY
  /** Undefined: the server works. */
  outage: Outage | undefined
  /** If set, the error response to every request, such as an authentication failure. */
  refusal: {readonly status: number; readonly code: string} | undefined
  /** Is called before each request for an object is answered. */
  onRequest: ((method: string, key: string) => void) | undefined
  readonly #server: https.Server
  readonly #sockets = new Set<Socket>()

  private constructor(certificate: TestCertificate) {
    this.#server = https.createServer(certificate, (request, response) => {
      const {socket} = request
      this.#answer(request, response).catch(() => socket.destroy())
    })
    this.#server.on('connection', (socket: Socket) => {
      if (this.outage === 'away') return void socket.destroy()

      this.#sockets.add(socket)
      socket.on('close', () => this.#sockets.delete(socket))
    })
  }

  static async start(certificate: TestCertificate): Promise<S3Server> {
    const server = new S3Server(certificate)
    await new Promise<void>((resolve) => server.#server.listen(0, '127.0.0.1', resolve))
    return server
  }

  /** `s3:https://localhost:PORT/lab` */
  get repository(): string {
    return `s3:https://localhost:${(this.#server.address() as AddressInfo).port}/lab`
  }

  /**
   * Cuts all connections.
   * @param outage what the server does from then on
   */
  cut(outage?: Outage): void {
    this.cutAfter = Number.POSITIVE_INFINITY
    this.outage = outage
    if (outage !== 'silent') for (const socket of this.#sockets) socket.destroy()
  }

  /** Switches to another certificate. */
  present(certificate: TestCertificate): void {
    this.#server.setSecureContext(certificate)
  }

  /** Returns the server to normal operation. */
  repair(): void {
    this.cutAfter = Number.POSITIVE_INFINITY
    this.outage = undefined
  }

  async stop(): Promise<void> {
    for (const socket of this.#sockets) socket.destroy()

    await new Promise((resolve) => this.#server.close(resolve))
  }

  async #answer(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const url = new URL(request.url ?? '/', 'https://localhost')
    const [, bucket = '', ...rest] = decodeURIComponent(url.pathname).split('/')
    const key = rest.join('/')
    const body = await this.#read(request)
    if (this.outage === 'silent') return
    if (this.refusal !== undefined) return refuse(response, this.refusal.status, this.refusal.code)
    if (key === '') return this.#bucket(bucket, url, response)

    this.onRequest?.(request.method ?? '', key)
    const stored = this.objects.get(key)
    if (request.method === 'PUT') {
      this.objects.set(key, body)
      response.setHeader('ETag', tagOf(body)).end()
    } else if (request.method === 'DELETE') {
      this.objects.delete(key)
      response.writeHead(204).end()
    } else if (stored === undefined) {
      refuse(response, 404, 'NoSuchKey')
    } else {
      const [, from, to] = /^bytes=(\d+)-(\d*)$/.exec(request.headers.range ?? '') ?? []
      const part = from === undefined ? stored : stored.subarray(Number(from), to === '' ? undefined : Number(to) + 1)
      response.writeHead(from === undefined ? 200 : 206, {
        'Content-Length': part.length,
        'Content-Type': 'application/octet-stream',
        ETag: tagOf(stored),
        'Last-Modified': new Date(0).toUTCString(),
        ...(from !== undefined && {
          'Content-Range': `bytes ${from}-${Number(from) + part.length - 1}/${stored.length}`,
        }),
      })
      response.end(request.method === 'HEAD' ? undefined : part)
    }
  }

  async #read(request: IncomingMessage): Promise<Buffer> {
    const pieces: Buffer[] = []
    for await (const piece of request as AsyncIterable<Buffer>) {
      this.received += piece.length
      this.cutAfter -= piece.length
      if (this.cutAfter <= 0) this.cut()

      pieces.push(piece)
    }

    return Buffer.concat(pieces)
  }

  #bucket(bucket: string, {searchParams}: URL, response: ServerResponse): void {
    if (searchParams.has('location')) return send(response, '<LocationConstraint/>')
    if (!searchParams.has('list-type')) return void response.end()

    const [prefix, delimiter] = [searchParams.get('prefix') ?? '', searchParams.get('delimiter') ?? '']
    const after = searchParams.get('continuation-token') ?? searchParams.get('start-after') ?? ''
    const found = [...this.objects.keys()].sort().filter((key) => key.startsWith(prefix) && key > after)
    const folders = new Set<string>()
    const keys = found.filter((key) => {
      const end = delimiter === '' ? -1 : key.indexOf(delimiter, prefix.length)
      if (end >= 0) folders.add(key.slice(0, end + 1))
      return end < 0
    })
    const page = keys.slice(0, MAX_KEYS)
    const next = keys.length > page.length ? page.at(-1) : undefined
    const contents = page.map((key) => {
      const data = this.objects.get(key)!
      return `<Contents><Key>${key}</Key><LastModified>1970-01-01T00:00:00.000Z</LastModified><ETag>${tagOf(data)}</ETag><Size>${data.length}</Size></Contents>`
    })
    send(
      response,
      `<ListBucketResult><Name>${bucket}</Name><Prefix>${prefix}</Prefix><KeyCount>${page.length}</KeyCount><IsTruncated>${next !== undefined}</IsTruncated>${next === undefined ? '' : `<NextContinuationToken>${next}</NextContinuationToken>`}${contents.join('')}${[...folders].map((commonPrefix) => `<CommonPrefixes><Prefix>${commonPrefix}</Prefix></CommonPrefixes>`).join('')}</ListBucketResult>`,
    )
  }
}

const tags = new WeakMap<Buffer, string>()

function tagOf(data: Buffer): string {
  const tag = tags.get(data) ?? `"${createHash('md5').update(data).digest('hex')}"`
  tags.set(data, tag)
  return tag
}

function send(response: ServerResponse, xml: string): void {
  response.setHeader('Content-Type', 'application/xml').end(`<?xml version="1.0" encoding="UTF-8"?>${xml}`)
}

function refuse(response: ServerResponse, status: number, code: string): void {
  response.statusCode = status
  const message = code === 'NoSuchKey' ? 'The specified key does not exist.' : code
  send(response, `<Error><Code>${code}</Code><Message>${message}</Message></Error>`)
}
