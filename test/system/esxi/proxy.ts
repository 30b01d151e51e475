import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import type {AddressInfo} from 'node:net'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {pipeline} from 'node:stream/promises'
import {selfSigned} from '../../helpers/network/certificate.js'
import {HostModel} from './host.js'
import {Sdk} from './sdk.js'
import {Simulator} from './simulator.js'

export interface SeenRequest {
  /** The SOAP method, or the HTTP method for `/folder`. */
  readonly method: string
  /** The SOAP envelope, or the file as `[DATASTORE] PATH`. */
  readonly subject: string
  readonly range: string | undefined
}

/** What happens to a request instead of a normal answer. `lose-answer` carries the request out first. */
export type Mishap = 'busy' | 'drop' | 'ignore-range' | 'lose-answer' | {readonly cutAfterBytes: number}

const ZEROS = Buffer.alloc(2 ** 20)

/** An ESXi host for the tests: VMware's simulator behind TLS, with logins on `/folder`, locks, and faults on demand. */
export class EsxiProxy {
  readonly requests: SeenRequest[] = []
  readonly host: HostModel
  readonly sdk: Sdk
  /** Called before each request is answered. */
  intercept: ((request: SeenRequest) => Mishap | Promise<Mishap | void> | void) | undefined
  /** Locks the frozen disks of a running VM too, as ESXi 7.0 U1c did. */
  locksFrozenDisks = false
  /** Stores uploads with holes. ESXi does not, but a test with a huge disk would fill the machine otherwise. */
  savesSpace = false
  private readonly errors: Error[] = []

  private constructor(
    private readonly simulator: Simulator,
    private readonly server: https.Server,
    readonly fingerprint: string,
  ) {
    this.host = new HostModel(simulator)
    this.sdk = new Sdk(this.host)
    server.on('request', (request, response) => {
      this.serve(request, response).catch((error: NodeJS.ErrnoException) => {
        if (!/^(?:ECONNRESET|EPIPE|ERR_STREAM_)/.test(error.code ?? '')) this.errors.push(error)

        response.destroy()
      })
    })
  }

  /** @param parent folder for the datastores */
  static async start(parent?: string): Promise<EsxiProxy> {
    const [simulator, certificate] = await Promise.all([Simulator.start(parent), selfSigned('localhost.localdomain')])
    const server = https.createServer({...certificate, requestTimeout: 0}).listen(0, '127.0.0.1')
    await once(server, 'listening')
    return new EsxiProxy(simulator, server, certificate.fingerprint)
  }

  get address(): string {
    return `127.0.0.1:${(this.server.address() as AddressInfo).port}`
  }

  /** Carries out the first matching request, and then disconnects the client for good. To the host, that is the same as a kill. */
  cutOffAt(isLast: (request: SeenRequest) => boolean): void {
    let isCutOff = false
    this.intercept = (request) => {
      if (isCutOff) return 'drop'

      isCutOff = isLast(request)
      return isCutOff ? 'lose-answer' : undefined
    }
  }

  /** Ends all faults. Throws if the proxy itself has failed, which a client would take for a broken connection. */
  reset(): void {
    this.intercept = undefined
    this.locksFrozenDisks = false
    this.sdk.conditions = {}
    this.requests.length = 0
    const [error] = this.errors.splice(0)
    if (error !== undefined) throw error
  }

  async stop(): Promise<void> {
    this.server.close().closeAllConnections()
    await this.simulator.stop()
    this.reset()
  }

  private async serve(request: http.IncomingMessage, response: http.ServerResponse): Promise<void> {
    const url = new URL(request.url!, 'https://esxi')
    const isSoap = url.pathname === '/sdk'
    const file = `[${url.searchParams.get('dsName')}] ${decodeURIComponent(url.pathname.replace('/folder/', ''))}`
    const subject = isSoap ? await text(request) : file
    const method = isSoap ? /Body><(\w+)/.exec(subject)![1]! : request.method!
    const seen = {method, subject, range: request.headers.range}
    this.requests.push(seen)
    const mishap = (await this.intercept?.(seen)) ?? undefined
    if (mishap === 'drop') return void response.destroy()
    if (mishap === 'busy') return void response.writeHead(503).end()

    const cookie = request.headers.cookie ?? ''
    if (isSoap) {
      const reply = await this.sdk.answer(method, subject, cookie)
      if (mishap === 'lose-answer') return void response.destroy()
      return void response
        .writeHead(reply.status, reply.cookie ? {'Set-Cookie': `${reply.cookie}; Path=/`} : {})
        .end(reply.body)
    }

    const local = this.host.localPath(file)
    if (!this.sdk.sessions.has(cookie)) return void response.writeHead(401).end()
    if (!fs.existsSync(path.dirname(local))) return void response.writeHead(404).end()
    if (this.isLocked(local)) return void response.writeHead(500).end()
    if (method === 'PUT' && this.savesSpace) return storeSparse(request, local).then(() => void response.end())
    return this.forward(request, response, mishap)
  }

  private isLocked(file: string): boolean {
    const running = [...this.host.vms.values()].filter(({isRunning}) => isRunning)
    const tops = running.flatMap((vm) => vm.slots.map((slot) => vm.disk(slot)))
    return tops.flatMap((top) => (this.locksFrozenDisks ? top.chain : top)).some(({dataFile}) => dataFile === file)
  }

  private async forward(request: http.IncomingMessage, response: http.ServerResponse, mishap: Mishap | undefined) {
    const {method, url} = request
    const headers = {...request.headers}
    if (mishap === 'ignore-range') delete headers.range

    const limit = typeof mishap === 'object' ? mishap.cutAfterBytes : Infinity
    const upstream = http.request({host: '127.0.0.1', port: this.simulator.port, method, path: url, headers})
    const [[answer]] = (await Promise.all([
      once(upstream, 'response'),
      pipeline(upTo(request, method === 'PUT' ? limit : Infinity), upstream),
    ])) as [[http.IncomingMessage], void]
    if (mishap === 'lose-answer') return void [answer.destroy(), response.destroy()]

    response.writeHead(answer.statusCode!, answer.headers)
    for await (const chunk of upTo(answer, limit)) await new Promise((resolve) => response.write(chunk, resolve))

    response.end()
  }
}

/** Passes a stream on, and breaks like a connection after some bytes. */
async function* upTo(chunks: AsyncIterable<Buffer>, limit: number): AsyncGenerator<Buffer> {
  let left = limit
  for await (const chunk of chunks) {
    yield chunk.subarray(0, Math.min(left, chunk.length))
    left -= chunk.length
    if (left <= 0) throw Object.assign(new Error('cut'), {code: 'ECONNRESET'})
  }
}

async function storeSparse(chunks: AsyncIterable<Buffer>, file: string): Promise<void> {
  const fd = fs.openSync(file, 'w')
  let position = 0
  for await (const chunk of chunks) {
    if (!chunk.equals(ZEROS.subarray(0, chunk.length))) fs.writeSync(fd, chunk, 0, chunk.length, position)

    position += chunk.length
  }

  fs.ftruncateSync(fd, position)
  fs.closeSync(fd)
}
