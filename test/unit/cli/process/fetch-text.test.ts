import {expect} from 'chai'
import {textFetcher} from '../../../../src/cli/process/fetch-text.js'
import {authority, selfSigned, type TestAuthority} from '../../../helpers/network/certificate.js'
import {httpsServer, type Handler, type TestServer} from '../../../helpers/network/https-server.js'

describe('fetching text from the web', () => {
  let trusted: TestAuthority
  let server: TestServer | undefined

  before(async () => {
    trusted = await authority('Homelab Test')
  })
  afterEach(async () => {
    await server?.close()
    server = undefined
  })

  const serve = async (handler: Handler) => {
    server = await httpsServer(await trusted.issue(['127.0.0.1']), handler)
    return server.url
  }

  const fetch = textFetcher()
  const outcome = async (url: string, fetcher = textFetcher({ca: trusted.cert}), signal?: AbortSignal) =>
    (await fetcher(url, signal)).match(
      (text) => text,
      ({kind, message}) => `${kind}: ${message.replace(server?.url ?? '', '')}`,
    )

  it('text is fetched over TLS from a trusted server', async () => {
    const url = await serve((_request, response) => void response.end('aa  b\n'))
    expect(await outcome(`${url}/SUMS`)).to.equal('aa  b\n')
  })

  it('text is not fetched from an untrusted server', async () => {
    server = await httpsServer(await selfSigned('127.0.0.1'), (_request, response) => void response.end('aa'))
    expect(await outcome(`${server.url}/SUMS`, fetch)).to.match(/^certificate-untrusted: cannot read \/SUMS/)
    expect(server.received).to.have.length(0)
    await server.close()
    server = await httpsServer(await trusted.issue(['other.lan']), (_request, response) => void response.end('aa'))
    expect(await outcome(`${server.url}/SUMS`)).to.match(/^certificate-untrusted: /)
    expect(server.received).to.have.length(0)
  })

  it('redirects are followed, but never to HTTP or in a loop', async () => {
    const url = await serve(({url: at}, response) => {
      const location = {'/a': '/b', '/loop': '/loop', '/plain': 'http://127.0.0.1:1/b'}[at]
      if (location === undefined) response.end(`at ${at}`)
      else response.writeHead(302, {location}).end()
    })
    expect(await outcome(`${url}/a`)).to.equal('at /b')
    expect(await outcome(`${url}/loop`)).to.equal('protocol-error: cannot read /loop: more than 5 redirects')
    expect(await outcome(`${url}/plain`)).to.equal(
      'protocol-error: cannot read /plain: redirects to http://127.0.0.1:1',
    )
  })

  it('missing, oversized, truncated and slow responses are failures', async () => {
    const url = await serve(({url: at}, response, socket) => {
      if (at === '/other') {
        socket.write('HTTP/1.1 101 No\r\nUpgrade: x\r\nConnection: upgrade\r\n\r\n')
      } else if (at === '/long') {
        response.end(Buffer.alloc(5 * 2 ** 20, 65))
      } else if (at === '/cut') {
        response.writeHead(200, {'content-length': 100})
        response.write('aa', () => socket.destroy())
      } else if (at !== '/late') {
        response.writeHead(at === '/no' ? 404 : 503).end()
      }
    })
    expect(await outcome(`${url}/no`)).to.equal('not-found: cannot read /no: server returned 404')
    expect(await outcome(`${url}/down`)).to.equal('protocol-error: cannot read /down: server returned 503')
    expect(await outcome(`${url}/long`)).to.equal('protocol-error: cannot read /long: larger than 4 MiB')
    expect(await outcome(`${url}/other`)).to.contain('/other: the server switched to another protocol')
    expect(await outcome(`${url}/cut`)).to.match(/^unreachable: cannot read \/cut: /)
    const hurried = textFetcher({ca: trusted.cert, timeoutMs: 50})
    expect(await outcome(`${url}/late`, hurried)).to.equal('unreachable: cannot read /late: timed out')
    expect(await outcome('https://127.0.0.1:1/', fetch)).to.equal(
      'unreachable: cannot read https://127.0.0.1:1/: ECONNREFUSED',
    )
  })

  it('Ctrl-C cancels a fetch', async () => {
    const stop = new AbortController()
    const url = await serve(() => stop.abort())
    expect(await outcome(`${url}/x`, undefined, stop.signal)).to.equal('interrupted: interrupted while reading /x')
  })
})
