import {EventEmitter, once} from 'node:events'
import type {IncomingMessage} from 'node:http'
import https from 'node:https'
import type {AddressInfo, Socket} from 'node:net'
import {expect} from 'chai'
import sinon from 'sinon'
import {WebSocketServer, type WebSocket} from 'ws'
import {Secret} from '../../../../src/domain/text/secret.js'
import {openConnection, type Connection} from '../../../../src/proxmox/connection.js'
import type {TerminalOptions} from '../../../../src/proxmox/console/terminal.js'
import {selfSigned, type TestCertificate} from '../../../helpers/network/certificate.js'
import {expectErr, expectOk} from '../../../helpers/result.js'

const TICKET = 'PVEVNC:6B017633::c2VjcmV0+/='

/** A WebSocket server that records the messages it receives. */
interface Server {
  readonly url: string
  readonly requests: IncomingMessage[]
  readonly messages: string[]
  onMessage: (text: string, client: WebSocket, socket: Socket) => void
  /** The connection that was accepted last, below its TLS. */
  accepted: Socket | undefined
  close(): void
}

async function serve(certificate: TestCertificate, autoPong: boolean): Promise<Server> {
  const web = https.createServer({key: certificate.key, cert: certificate.cert})
  const sockets = new WebSocketServer({server: web, autoPong})
  const server: Server = {
    url: '',
    requests: [],
    messages: [],
    accepted: undefined,
    onMessage(text, client) {
      if (text.endsWith('\n')) client.send('OK')
    },
    close() {
      for (const client of sockets.clients) client.terminate()

      web.close()
    },
  }
  sockets.on('connection', (client, request) => {
    server.requests.push(request)
    client.on('error', () => {})
    client.on('message', (data: Buffer) => {
      const text = data.toString('utf8')
      server.messages.push(text)
      server.onMessage(text, client, request.socket)
    })
  })
  web.on('connection', (socket: Socket) => {
    server.accepted = socket
  })
  web.on('request', (request, response) => {
    server.requests.push(request)
    response.writeHead(404).end()
  })
  await new Promise<void>((resolve) => {
    web.listen(0, '127.0.0.1', resolve)
  })
  return Object.assign(server, {url: `https://127.0.0.1:${(web.address() as AddressInfo).port}`})
}

describe('terminals', () => {
  let certificate: TestCertificate
  let server: Server
  let connection: Connection

  const connect = (fingerprint = certificate.fingerprint): Connection =>
    openConnection({
      endpoints: [server.url],
      trust: {kind: 'pin', fingerprint},
      credentials: {kind: 'token', id: 'root@pam!t', secret: new Secret('11111111-1111-4111-8111-111111111111')},
    })

  const join = (options: Partial<TerminalOptions> = {}) =>
    connection.joinTerminal(
      {endpoint: server.url, path: '/nodes/pve1/lxc/200', port: 5901, user: 'root@pam!t', ticket: new Secret(TICKET)},
      {onOutput() {}, ...options},
    )

  before(async () => {
    certificate = await selfSigned('localhost')
  })

  beforeEach(async () => {
    server = await serve(certificate, true)
    connection = connect()
  })

  afterEach(() => {
    connection.close()
    server.close()
  })

  it('a terminal connects with a ticket, receives input, resizes and disconnects', async () => {
    server.onMessage = (text, client) => {
      // the answer may come in pieces, and with the first of what is shown
      if (text.startsWith('root@pam!t:')) for (const part of ['O', 'Klog', 'in: ']) client.send(Buffer.from(part))
    }

    let shown = ''
    const terminal = expectOk(await join({onOutput: (bytes) => void (shown += Buffer.from(bytes).toString())}))!
    const [request] = server.requests
    expect(request?.url).to.equal(
      `/api2/json/nodes/pve1/lxc/200/vncwebsocket?port=5901&vncticket=${encodeURIComponent(TICKET)}`,
    )
    expect(request?.headers).to.include({
      authorization: 'PVEAPIToken=root@pam!t=11111111-1111-4111-8111-111111111111',
      'sec-websocket-protocol': 'binary',
      'sec-websocket-version': '13',
    })
    expect(request?.headers).not.to.have.property('sec-websocket-extensions')
    await terminal.write(Buffer.from('ü\r'))
    terminal.resize({columns: 132, rows: 43})
    await terminal.write(Buffer.from('x'.repeat(70_000)))
    await terminal.close()
    expect(await terminal.closed).to.equal('ended')
    expect(shown).to.equal('login: ')
    expect(server.messages.slice(0, 3)).to.deep.equal([`root@pam!t:${TICKET}\n`, '0:3:ü\r', '1:132:43:'])
    expect(server.messages.slice(3).map((text) => [text.length, text.slice(0, 8)])).to.deep.equal([
      [65_544, '0:65536:'],
      [4471, '0:4464:x'],
    ])
  })

  it('a terminal sends keepalives, and is lost without a reply', async () => {
    const clock = sinon.useFakeTimers({toFake: ['setInterval', 'clearInterval']})
    const output = new EventEmitter()
    const terminal = expectOk(await join({keepAliveMs: 50, onOutput: () => void output.emit('data')}))!
    server.onMessage = (text, client) => {
      if (text === '0:1:x') client.send('x')
    }

    try {
      for (let round = 0; round < 4; round++) {
        clock.tick(50)
        // The echo arrives after the reply to the keepalive.
        await Promise.all([once(output, 'data'), terminal.write(Buffer.from('x'))])
      }
    } finally {
      clock.restore()
    }

    expect(server.messages.filter((text) => text === '2')).to.have.length(4)
    await terminal.close()
    server.close()
    server = await serve(certificate, false)
    connection.close()
    connection = connect()
    const silent = expectOk(await join({keepAliveMs: 20}))!
    expect(await silent.closed).to.equal('lost')
  })

  it('a terminal ends or is lost together with its connection', async () => {
    server.onMessage = (text, client, socket) => {
      if (text.startsWith('root')) client.send('OK')
      else if (text === '0:1:e') socket.end()
      else if (text === '0:1:r') server.accepted?.resetAndDestroy()
    }

    for (const [key, end] of [
      ['e', 'ended'],
      ['r', 'lost'],
    ] as const) {
      const terminal = expectOk(await join())!
      await terminal.write(Buffer.from(key))
      expect(await terminal.closed).to.equal(end)
    }
  })

  it('a refused ticket opens no terminal', async () => {
    for (const refuse of [(client: WebSocket) => client.send('NO'), (client: WebSocket) => client.terminate()]) {
      server.onMessage = (_text, client) => refuse(client)
      expect(expectOk(await join())).to.equal(undefined)
    }
  })

  it('nothing is sent to a terminal on an untrusted server', async () => {
    connection.close()
    connection = connect(certificate.fingerprint.replace(/^../, (first) => (first === '00' ? '11' : '00')))
    const error = expectErr(await join())
    expect(error.problem.kind).to.equal('certificate-changed')
    expect(server.requests).to.deep.equal([])
    expect(JSON.stringify(error) + error.stack).not.to.contain('c2VjcmV0')
  })

  it('a cancelled terminal reports what it was waiting for', async () => {
    const abort = new AbortController()
    abort.abort()
    expect(expectErr(await join({signal: abort.signal})).problem).to.include({kind: 'aborted'})
    expect(server.messages).to.deep.equal([])
    server.close()
    const gone = expectErr(await join())
    expect(gone.problem).to.include({kind: 'not-connected', reason: 'refused'})
    expect(gone.message).to.contain(`${server.url} refused the connection`)
    expect(gone.message).not.to.contain('vncticket')
  })
})
