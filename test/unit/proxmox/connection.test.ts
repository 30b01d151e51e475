import dns from 'node:dns'
import {once} from 'node:events'
import type {ServerResponse} from 'node:http'
import net from 'node:net'
import tls from 'node:tls'
import {inspect} from 'node:util'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import sinon from 'sinon'
import {Secret} from '../../../src/domain/text/secret.js'
import {openConnection, type Connection, type ConnectionDeps} from '../../../src/proxmox/connection.js'
import {RequestError} from '../../../src/proxmox/request-error.js'
import type {ConnectionSettings} from '../../../src/proxmox/settings.js'
import {selfSigned, type TestCertificate} from '../../helpers/network/certificate.js'
import {freePort} from '../../helpers/network/free-port.js'
import {answer, httpsServer, type Handler, type Received, type TestServer} from '../../helpers/network/https-server.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const TOKEN_SECRET = '8a5e7a3c-0000-4000-8000-secretsecret'

/** Long enough to connect on a busy machine. */
const HANDSHAKE_MS = 2000

describe('connection', () => {
  let certificate: TestCertificate
  let clock: FakeClock
  const open: {close(): unknown}[] = []

  const serve = async (handler: Handler): Promise<TestServer> => {
    const server = await httpsServer(certificate, handler)
    open.push(server)
    return server
  }

  const connect = (url: string, settings: Partial<ConnectionSettings> = {}, deps: ConnectionDeps = {}): Connection => {
    const connection = openConnection(
      {
        endpoints: [url],
        trust: {kind: 'pin', fingerprint: certificate.fingerprint},
        credentials: {kind: 'token', id: 'automation@pve!homelab', secret: new Secret(TOKEN_SECRET)},
        ...settings,
      },
      {clock, random: () => 0.5, ...deps},
    )
    open.push(connection)
    return connection
  }

  before(async () => {
    certificate = await selfSigned('127.0.0.1')
  })

  beforeEach(() => {
    clock = new FakeClock()
  })

  afterEach(async () => {
    for (const each of open.splice(0).reverse()) await each.close()
  })

  describe('requests', () => {
    it('puts the parameters of GET and DELETE into the query, those of POST and PUT into the body', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: null}))
      const connection = connect(server.url)
      for (const method of ['get', 'delete', 'post', 'put'] as const) {
        await connection.request(method, '/nodes/pve1/qemu', {full: true, vms: ['a', 'b']})
      }

      const form = 'full=1&vms=a&vms=b'
      expect(server.received.map(({method, url, body}) => [method, url, body])).to.deep.equal([
        ['GET', `/api2/json/nodes/pve1/qemu?${form}`, ''],
        ['DELETE', `/api2/json/nodes/pve1/qemu?${form}`, ''],
        ['POST', '/api2/json/nodes/pve1/qemu', form],
        ['PUT', '/api2/json/nodes/pve1/qemu', form],
      ])
      for (const {method, headers} of server.received) {
        expect(headers['transfer-encoding'], method).to.equal(undefined)
        const hasBody = method === 'POST' || method === 'PUT'
        expect(headers['content-length'], method).to.equal(hasBody ? String(form.length) : undefined)
        expect(headers['content-type'], method).to.equal(hasBody ? 'application/x-www-form-urlencoded' : undefined)
        expect(headers.csrfpreventiontoken, method).to.equal(undefined)
      }
    })

    it('sends an empty body with its length when a write has no parameters', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: null}))
      await connect(server.url).request('post', '/nodes/pve1/qemu/100/status/start')
      expect(server.received[0]!.headers['content-length']).to.equal('0')
    })

    it('builds paths from the typed builder and gives the data', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: {ok: 1}, total: 1}))
      const {api} = connect(server.url)
      expect(await api.nodes.$('pve1').storage.$('local').content.$('local:iso/a?x#b%20c.iso').$get()).to.deep.equal({
        ok: 1,
      })
      expect(server.received[0]!.url).to.equal(
        '/api2/json/nodes/pve1/storage/local/content/local%3Aiso%2Fa%3Fx%23b%2520c.iso',
      )
    })

    it("tracks the server's time to within a few seconds", async () => {
      let date = new Date(clock.now())
      const server = await serve((_request, response) => {
        response.setHeader('date', date.toUTCString())
        answer(response, 200, {data: null})
      })
      const connection = connect(server.url)
      for (const aheadSeconds of [-120, 0, 86_400]) {
        date = new Date(clock.now() + aheadSeconds * 1000)
        await connection.request('get', '/version')
        expect((connection.serverTime() - clock.now()) / 1000).to.be.closeTo(aheadSeconds, 1)
      }
    })

    it('refuses a path traversal without sending anything', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: null}))
      const {api} = connect(server.url)
      const error = await api.nodes
        .$('..')
        .qemu.$get()
        .then(
          () => undefined,
          (reason: unknown) => reason,
        )
      expect(error).to.be.instanceOf(RequestError).with.nested.property('problem.kind', 'invalid-path')
      expect(server.received).to.deep.equal([])
    })

    it('keeps total, changes and message', async () => {
      const server = await serve((_request, response) =>
        answer(response, 200, {data: [], total: 12, changes: '+x', message: 'm'}),
      )
      const reply = expectOk(await connect(server.url).request('get', '/nodes/pve1/network'))
      expect(reply).to.deep.equal({data: [], total: 12, changes: '+x', message: 'm'})
    })

    it('keeps status, reason, message and errors of a refusal', async () => {
      const server = await serve((_request, response) =>
        answer(
          response,
          400,
          {data: null, errors: {vmid: 'bad\n'}, message: 'Parameter verification failed.\n'},
          'Parameter verification failed.',
        ),
      )
      const error = expectErr(await connect(server.url).request('post', '/nodes'))
      expect(error.problem).to.deep.equal({
        kind: 'status',
        status: 400,
        reason: 'Parameter verification failed.',
        text: 'Parameter verification failed.',
        errors: {vmid: 'bad'},
      })
      expect(error.endpoint).to.equal(server.url)
    })

    it('uses the reason phrase of a response without a body', async () => {
      const server = await serve((_request, response) => answer(response, 401, undefined, 'invalid token value!'))
      const error = expectErr(await connect(server.url).request('get', '/nodes'))
      expect(error.problem).to.include({status: 401, text: 'invalid token value!'})
      expect(server.received, 'a token is not tried twice').to.have.length(1)
    })

    it('reads a compressed response that was not requested', async () => {
      const packed = gzipSync('{"data":["a"],"success":1}')
      const bodies = [packed, packed.subarray(0, 20)]
      const server = await serve((_request, response) => {
        response.writeHead(200, {'content-type': 'application/json', 'content-encoding': 'gzip'})
        response.end(bodies.shift())
      })
      const connection = connect(server.url)
      const journal = () => connection.request('get', '/nodes/pve1/journal')
      expect(expectOk(await journal()).data).to.deep.equal(['a'])
      const {problem} = expectErr(await journal())
      expect(problem).to.deep.equal({kind: 'protocol', status: 200, detail: 'cannot decompress the response'})
    })

    it('reads a large response completely', async () => {
      const data = Array.from({length: 20_000}, (_, vmid) => ({vmid, name: `gäst-${vmid}`}))
      const server = await serve((_request, response) => answer(response, 200, {data}))
      expect(expectOk(await connect(server.url).request('get', '/cluster/resources')).data).to.deep.equal(data)
    })
  })

  describe('lost responses', () => {
    const dropping = (times: number): Handler => {
      let left = times
      return (_request, response, socket) => {
        if (left-- > 0) socket.destroy()
        else answer(response, 200, {data: 'at last'})
      }
    }

    it('repeats a GET, with growing pauses', async () => {
      const server = await serve(dropping(2))
      expect(expectOk(await connect(server.url).request('get', '/nodes')).data).to.equal('at last')
      expect(server.received).to.have.length(3)
      expect(clock.slept).to.deep.equal([187.5, 375])
    })

    it('gives up on a GET after three attempts', async () => {
      const server = await serve(dropping(9))
      const error = expectErr(await connect(server.url).request('get', '/nodes'))
      expect(error.problem).to.include({kind: 'lost', reason: 'reset'})
      expect(server.received).to.have.length(3)
    })

    for (const method of ['post', 'put', 'delete'] as const) {
      it(`never repeats a ${method.toUpperCase()}`, async () => {
        const server = await serve(dropping(9))
        const error = expectErr(await connect(server.url).request(method, '/nodes/pve1/qemu'))
        expect(error.problem.kind).to.equal('lost')
        expect(server.received).to.have.length(1)
        expect(clock.slept).to.deep.equal([])
      })
    }

    it('repeats a write whose task did not start, with growing pauses', async () => {
      let calls = 0
      const server = await serve((_request, response) =>
        ++calls <= 2
          ? answer(response, 500, {data: null, message: 'got no worker upid - start worker failed\n'})
          : answer(response, 200, {data: 'UPID:'}),
      )
      const connection = connect(server.url)
      const started = await connection.request('post', '/nodes/pve1/qemu/100/status/start')
      expect(expectOk(started).data).to.equal('UPID:')
      expect(clock.slept).to.deep.equal([187.5, 375])
      calls = 0
      expect((await connection.request('post', '/nodes/pve1/qemu')).isErr()).to.equal(true)
      expect(calls).to.equal(1)
    })

    it('never repeats a write over a kept connection that breaks after it was sent', async () => {
      let calls = 0
      const server = await serve((_request, response, socket) => {
        if (++calls === 1) answer(response, 200, {data: 1})
        else socket.destroy()
      })
      const connection = connect(server.url)
      await connection.request('get', '/version')
      const error = expectErr(await connection.request('post', '/nodes/pve1/qemu'))
      expect(error.problem.kind).to.equal('lost')
      expect(server.received.map(({connection: number}) => number)).to.deep.equal([1, 1])
    })

    it('treats a truncated response as lost', async () => {
      const server = await serve((_request, response, socket) => {
        response.writeHead(200, {'content-type': 'application/json;charset=UTF-8', 'content-length': '1000'})
        response.write('{"data":', () => socket.destroy())
      })
      const connection = connect(server.url)
      expect(expectErr(await connection.request('post', '/nodes')).problem.kind).to.equal('lost')
      expect(server.received).to.have.length(1)
      expect(expectErr(await connection.request('get', '/nodes')).problem.kind).to.equal('lost')
      expect(server.received).to.have.length(4)
    })

    it('rejects a response with invalid JSON', async () => {
      const server = await serve((_request, response) => {
        response.writeHead(200, {'content-type': 'application/json;charset=UTF-8'})
        response.end('{"data":[1,')
      })
      const error = expectErr(await connect(server.url).request('get', '/nodes'))
      expect(error.problem.kind).to.equal('protocol')
      expect(server.received).to.have.length(1)
    })

    for (const where of ['before the headers', 'in the body'] as const) {
      it(`times out on an unresponsive server, ${where}`, async () => {
        const server = await serve((_request, response) => {
          if (where === 'in the body') {
            response.writeHead(200, {'content-type': 'application/json;charset=UTF-8'})
            response.write('{"data":')
          }
        })
        const connection = connect(server.url, {timeoutMs: 60, connectTimeoutMs: HANDSHAKE_MS})
        const error = expectErr(await connection.request('post', '/nodes'))
        expect(error.problem).to.deep.equal({kind: 'lost', reason: 'timeout'})
        expect(server.received).to.have.length(1)
        await connection.request('get', '/nodes')
        expect(server.received, 'a GET is sent once more').to.have.length(3)
      })
    }

    it('repeats a GET after 595, 596 and 599, and a write after 595, when the node got nothing', async () => {
      for (const status of [595, 596, 599]) {
        let left = 1
        const server = await serve((_request, response) =>
          left-- > 0
            ? answer(response, status, undefined, 'Connection refused')
            : answer(response, 200, {data: status}),
        )
        const connection = connect(server.url)
        expect(expectOk(await connection.request('get', '/nodes/pve2/status')).data).to.equal(status)
        left = 1
        const written = await connection.request('post', '/nodes/pve2/qemu')
        expect(written.isOk(), String(status)).to.equal(status === 595)
        expect(server.received).to.have.length(status === 595 ? 4 : 3)
      }
    })
  })

  describe('slow responses', () => {
    /** Returns the notices when the first responses arrive only after the no-response notice, or never. */
    const heard = async (late: Handler) => {
      const said: unknown[] = []
      let notify = (): void => {}
      const reported = new Promise<void>((resolve) => (notify = resolve))
      const server = await serve(
        (request, response, socket) => void reported.then(() => late(request, response, socket)),
      )
      const onSlowAnswer = (seconds: number) => {
        said.push(seconds)
        notify()
        return (answered: boolean) => void said.push(answered)
      }

      const reply = await connect(server.url, {}, {onSlowAnswer}).request('get', '/nodes')
      return {said, reply}
    }

    it('a slow response is reported, and so is its arrival, even as a refusal', async () => {
      const late = await heard((_request, response) => answer(response, 200, {data: 1}))
      expect(late.reply.isOk()).to.equal(true)
      expect(late.said).to.deep.equal([10, true])
      expect((await heard((_request, response) => answer(response, 403, undefined, 'no'))).said[1]).to.equal(true)
    })

    it('a slow response is reported once, however often the request is retried', async () => {
      const {said} = await heard((_request, _response, socket) => socket.destroy())
      expect(said).to.deep.equal([10, false])
    })
  })

  describe('connections', () => {
    it('keeps one connection for requests in a row', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      const connection = connect(server.url)
      for (let i = 0; i < 5; i++) await connection.request(i % 2 ? 'post' : 'get', '/version')

      expect(server.connections()).to.equal(1)
    })

    it('survives a server that closes kept connections', async () => {
      let closed: Promise<unknown> | undefined
      const server = await serve((_request, response, socket) => {
        closed = once(socket, 'close')
        answer(response, 200, {data: 1})
        response.on('finish', () => setTimeout(() => socket.end(), 5))
      })
      const connection = connect(server.url)
      for (let i = 0; i < 4; i++) {
        expect((await connection.request('post', '/nodes')).isOk(), String(i)).to.equal(true)
        await closed
      }

      expect(server.received).to.have.length(4)
    })

    it('limits concurrent requests to the configured number', async () => {
      let busy = 0
      let most = 0
      const waiting: ServerResponse[] = []
      const server = await serve((_request, response) => {
        most = Math.max(most, ++busy)
        waiting.push(response)
        if (waiting.length < 3) return

        // The delay gives a fourth request the chance to arrive.
        for (const held of waiting.splice(0)) {
          setTimeout(() => {
            busy--
            answer(held, 200, {data: 1})
          }, 10)
        }
      })
      const connection = connect(server.url, {maxConnections: 3})
      const results = await Promise.all(Array.from({length: 12}, () => connection.request('get', '/version')))
      expect(results.filter((result) => result.isOk())).to.have.length(12)
      expect(most).to.equal(3)
    })

    it('says that nothing was sent when the port is closed, also for writes', async () => {
      const port = await freePort()
      const error = expectErr(await connect(`https://127.0.0.1:${port}`).request('post', '/nodes'))
      expect(error.problem).to.deep.equal({
        kind: 'not-connected',
        reason: 'refused',
        code: 'ECONNREFUSED',
        attempts: [{endpoint: `https://127.0.0.1:${port}`, reason: 'refused', code: 'ECONNREFUSED'}],
      })
      expect(clock.slept).to.have.length(2)
    })

    it('reports an unknown host name', async () => {
      const notFound = Object.assign(new Error('getaddrinfo ENOTFOUND'), {code: 'ENOTFOUND'})
      const lookup = sinon.stub(dns, 'lookup').yieldsAsync(notFound)
      const answered = await connect('https://localhost').request('get', '/nodes')
      lookup.restore()
      expect(expectErr(answered).problem).to.include({kind: 'not-connected', reason: 'dns'})
    })

    it('reports a server that does not speak TLS', async () => {
      const plain = net.createServer((socket) => {
        socket.on('error', () => {})
        socket.end('HTTP/1.1 400 Bad Request\r\n\r\n')
      })
      await new Promise<void>((resolve) => plain.listen(0, '127.0.0.1', resolve))
      open.push(plain)
      const {port} = plain.address() as net.AddressInfo
      const error = expectErr(await connect(`https://127.0.0.1:${port}`).request('get', '/nodes'))
      expect(error.problem).to.include({kind: 'not-connected', reason: 'tls'})
    })

    it('waits longer for a host that took the connection and is busy', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      const busy = net.createServer((socket) => {
        const onward = net.connect(Number(new URL(server.url).port), '127.0.0.1')
        for (const each of [socket, onward]) each.on('error', () => {})

        onward.pipe(socket)
        setTimeout(() => socket.pipe(onward), 400)
      })
      await new Promise<void>((resolve) => busy.listen(0, '127.0.0.1', resolve))
      open.push(busy)
      const {port} = busy.address() as net.AddressInfo
      const connection = connect(`https://127.0.0.1:${port}`, {connectTimeoutMs: 300})
      expect((await connection.request('get', '/nodes')).isOk()).to.equal(true)
    })

    it('does not count the time in which this process was stopped', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      const stop = (): void => void Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 600)
      const {connect: open} = tls
      const stub = sinon.stub(tls, 'connect').callsFake((...words) => (process.nextTick(stop), open(...words)))
      const answered = await connect(server.url, {connectTimeoutMs: 400}).request('get', '/nodes')
      stub.restore()
      expect([answered.isOk(), stub.callCount]).to.deep.equal([true, 1])
    })

    it('times out on an unresponsive host', async () => {
      const silent = net.createServer((socket) => socket.on('error', () => {}))
      await new Promise<void>((resolve) => silent.listen(0, '127.0.0.1', resolve))
      open.push(silent)
      const {port} = silent.address() as net.AddressInfo
      const connection = connect(`https://127.0.0.1:${port}`, {connectTimeoutMs: 80})
      const error = expectErr(await connection.request('get', '/nodes'))
      expect(error.problem).to.include({kind: 'not-connected', reason: 'timeout'})
    })
  })

  describe('endless responses', () => {
    it('oversized responses are aborted, compressed or not', async () => {
      const server = await serve(({url}, response) => {
        const packed = url.endsWith('/journal')
        response.writeHead(200, packed ? {'content-encoding': 'gzip'} : {})
        if (packed) response.end(gzipSync(Buffer.alloc(100_000, ' ')))
        else response.write(Buffer.alloc(20_000, ' '))
      })
      const connection = connect(server.url, {maxAnswerBytes: 10_000})
      for (const path of ['/nodes', '/nodes/pve1/journal']) {
        const error = expectErr(await connection.request('get', path))
        const detail = 'the response is larger than 10000 bytes'
        expect(error.problem, path).to.deep.equal({kind: 'protocol', status: 200, detail})
      }
    })

    it('a response that arrives byte by byte times out', async () => {
      const server = await serve((_request, response) => {
        const drip = setInterval(() => response.write(' '), 5)
        response.on('close', () => clearInterval(drip))
      })
      const connection = connect(server.url, {connectTimeoutMs: HANDSHAKE_MS, timeoutMs: 50})
      const error = expectErr(await connection.request('post', '/nodes'))
      expect(error.problem).to.deep.equal({kind: 'lost', reason: 'timeout'})
    })
  })

  describe('a reverse proxy', () => {
    const page = (response: ServerResponse, status: number, headers: Record<string, string> = {}): void =>
      void response
        .writeHead(status, {'content-type': 'text/html', connection: 'close', ...headers})
        .end(`<html><center><h1>${status}</h1></center></html>`)

    it('reads are retried through a proxy until the server is back, respecting Retry-After', async () => {
      let count = 0
      const server = await serve((_request, response) => {
        if (++count <= 4) page(response, 502)
        else if (count === 5) page(response, 429, {'retry-after': '7'})
        else answer(response, 200, {data: 'there'})
      })
      expect(expectOk(await connect(server.url).request('get', '/version')).data).to.equal('there')
      expect(clock.slept).to.have.length(5)
      expect(clock.slept.at(-1)).to.equal(7000)
    })

    it('a long Retry-After is not waited for', async () => {
      const date = 'Fri, 02 Jan 2026 03:04:05 GMT'
      const server = await serve((_request, response) =>
        page(response, 503, {date, 'retry-after': 'Fri, 02 Jan 2026 04:04:05 GMT'}),
      )
      const error = expectErr(await connect(server.url).request('get', '/version'))
      expect(error.problem).to.include({kind: 'proxy', status: 503, retryAfterSeconds: 3600})
      expect(clock.slept).to.deep.equal([])
    })

    it('a write is retried only if the proxy has not forwarded it', async () => {
      for (const [status, times] of [
        [502, 1],
        [504, 1],
        [413, 1],
        [429, 6],
      ] as const) {
        const server = await serve((_request, response) => page(response, status))
        const error = expectErr(await connect(server.url).request('post', '/nodes/pve1/qemu/100/clone'))
        expect([server.received.length, error.problem.kind], String(status)).to.deep.equal([times, 'proxy'])
      }
    })
  })

  describe('cancellation', () => {
    it('an aborted signal ends a running request, and reports that it was sent', async () => {
      const abort = new AbortController()
      const server = await serve(() => abort.abort())
      const error = expectErr(await connect(server.url).request('post', '/nodes', {}, {signal: abort.signal}))
      expect(error.problem).to.deep.equal({kind: 'aborted', sent: true})
    })

    it('sends nothing when the signal was aborted before', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      for (const deps of [{}, {signal: AbortSignal.abort()}]) {
        const options = 'signal' in deps ? {} : {signal: AbortSignal.abort()}
        const error = expectErr(await connect(server.url, {}, deps).request('post', '/nodes', {}, options))
        expect(error.problem).to.deep.equal({kind: 'aborted', sent: false})
      }

      expect(server.received).to.deep.equal([])
    })

    it('closing ends all running requests, and sends nothing afterwards', async () => {
      const holder: {connection?: Connection} = {}
      const server = await serve(() => holder.connection?.close())
      const connection = connect(server.url)
      holder.connection = connection
      expect((await connection.request('post', '/nodes')).isErr()).to.equal(true)
      const error = expectErr(await connection.request('get', '/nodes'))
      expect(error.problem).to.deep.equal({kind: 'aborted', sent: false})
      expect(server.received).to.have.length(1)
    })

    it('leaves no listeners on the signals it was given', async () => {
      const {signal} = new AbortController()
      const added: string[] = []
      const add = signal.addEventListener.bind(signal)
      const remove = signal.removeEventListener.bind(signal)
      signal.addEventListener = ((type: string, ...rest: [() => void]) => (
        added.push(type),
        add(type, ...rest)
      )) as typeof add
      signal.removeEventListener = ((type: string, ...rest: [() => void]) => (
        added.pop(),
        remove(type, ...rest)
      )) as typeof remove
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      const connection = connect(server.url, {}, {signal})
      for (let i = 0; i < 3; i++) await connection.request('get', '/version')

      expect(added).to.deep.equal([])
    })
  })

  describe('secrets', () => {
    const mirror: Handler = (request: Received, response) =>
      answer(response, 500, {
        data: null,
        message: `refused: ${decodeURIComponent(request.body)} ${request.headers.authorization}`,
        errors: {x: request.body},
      })

    it('an inspected or printed connection shows no secret', async () => {
      const server = await serve((_request, response) => answer(response, 200, {data: 1}))
      const connection = connect(server.url)
      await connection.request('get', '/version')
      const shown = [
        inspect(connection, {depth: 20, showHidden: true}),
        inspect(connection.api, {depth: 20}),
        inspect(connection.api.nodes.$('pve1').qemu, {depth: 20, showHidden: true}),
        JSON.stringify(connection.endpoints),
      ]
      for (const text of shown) expect(text).to.not.include(TOKEN_SECRET)
    })

    it('errors show no secret, even if the server quotes it', async () => {
      const server = await serve(mirror)
      const error = expectErr(
        await connect(server.url).request('post', '/nodes', {cipassword: 'hunter22', value: 'other&secret'}),
      )
      const shown = [
        inspect(error, {depth: 20, showHidden: true}),
        JSON.stringify(error),
        error.message,
        error.stack ?? '',
      ]
      for (const text of shown) {
        for (const secret of [TOKEN_SECRET, 'hunter22', 'other&secret', 'other%26secret']) {
          expect(text).to.not.include(secret)
        }
      }

      expect(error.message).to.include('[redacted]')
    })

    it('debug lines show the method, path, parameters, status, time and endpoint, but no secret', async () => {
      const lines: string[] = []
      const server = await serve(mirror)
      const connection = connect(server.url, {}, {onDebug: (line) => lines.push(line)})
      await connection.request('post', '/nodes/pve1/qemu', {
        vmid: 100,
        cipassword: 'hunter22',
        description: `with ${TOKEN_SECRET}`,
      })
      expect(lines).to.have.length(1)
      expect(lines[0]).to.match(
        /^POST \/nodes\/pve1\/qemu \{vmid=100, cipassword=\[redacted\], description=with \[redacted\]\} -> 500, \d+ ms, https:\/\/127\.0\.0\.1:\d+$/,
      )
    })
  })
})
