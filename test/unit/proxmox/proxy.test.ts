import dns from 'node:dns'
import net from 'node:net'
import tls from 'node:tls'
import {inspect} from 'node:util'
import {expect} from 'chai'
import sinon from 'sinon'
import {openConnection, resumeSession, type Connection} from '../../../src/proxmox/connection.js'
import {Dialer} from '../../../src/proxmox/dialer.js'
import {probeCertificate} from '../../../src/proxmox/fingerprint.js'
import {routeTo} from '../../../src/proxmox/proxy.js'
import type {Trust} from '../../../src/proxmox/settings.js'
import {authority, type TestAuthority, type TestCertificate} from '../../helpers/network/certificate.js'
import {connectProxy, type ConnectProxy} from '../../helpers/network/connect-proxy.js'
import {answer, httpsServer, type TestServer} from '../../helpers/network/https-server.js'
import {expectErr, expectOk} from '../../helpers/result.js'

const ENDPOINT = 'https://pve.example.com:8006'
const TIMEOUT_MS = 120_000
const NAMES = {
  'pve.lan': '192.168.1.10',
  'pve.ts.net': '100.64.0.1',
  'self.example': '127.0.1.1',
  'far.example': '203.0.113.1',
}

describe('HTTPS_PROXY', () => {
  let home: TestAuthority
  let certificate: TestCertificate
  let server: TestServer
  let proxy: ConnectProxy
  const open: Connection[] = []

  before(async () => {
    home = await authority('Home')
    certificate = await home.issue(['pve.example.com'])
  })

  beforeEach(async () => {
    server = await httpsServer(certificate, (_request, response) => answer(response, 200, {data: 'hello'}))
    proxy = await connectProxy(server.port, 'ann:s3cret@home')
    const lookup = sinon.stub(dns, 'lookup').yields(new Error('ENOTFOUND'))
    for (const [name, address] of Object.entries(NAMES)) lookup.withArgs(name).yields(null, [{address, family: 4}])
  })

  afterEach(async () => {
    sinon.restore()
    for (const connection of open.splice(0)) connection.close()

    proxy.close()
    await server.close()
  })

  const settings = (url = `http://ann:s3cret%40home@${proxy.address}`) => ({url, noProxy: ''})
  const pinned = (): Trust => ({kind: 'pin', fingerprint: certificate.fingerprint})

  function connect(trust: Trust, url?: string, endpoint = ENDPOINT): Connection {
    const connection = openConnection({
      endpoints: [endpoint],
      trust,
      proxy: settings(url),
      connectTimeoutMs: TIMEOUT_MS,
    })
    open.push(connection)
    return connection
  }

  for (const [host, noProxy, route] of [
    ['localhost', '', 'direct'],
    ['[::1]', '', 'direct'],
    ['self.example', '', 'direct'],
    ['10.0.0.2', '', 'direct-first'],
    ['[fd7a:115c:a1e0::1]', '', 'direct-first'],
    ['pve.lan', '', 'direct-first'],
    ['pve.ts.net', '', 'direct-first'],
    ['far.example', '', 'proxy'],
    ['unknown.example', '', 'proxy'],
    ['far.example', '*', 'direct'],
    ['far.example', 'a.lan, .EXAMPLE', 'direct'],
    ['far.example', '*.example', 'direct'],
    ['far.example', 'far.example:8006', 'direct'],
    ['far.example', 'far.example:443,ar.example,', 'proxy'],
    ['203.0.113.1', '203.0.113.0/24', 'direct'],
    ['203.0.113.1', '113.1', 'proxy'],
    ['[2001:db8::1]', '[2001:db8::1]:8006', 'direct'],
  ] as const) {
    it(`the route to ${host} with NO_PROXY="${noProxy}" is ${route}`, async () => {
      expect(await routeTo(`https://${host}:8006`, {url: 'proxy', noProxy}, {timeoutMs: TIMEOUT_MS})).to.equal(route)
    })
  }

  it("requests and resumed sessions use the proxy, and the server never sees the proxy's login", async () => {
    const connection = connect(pinned())
    open.push(resumeSession(await connection.session(), {}))
    for (const each of open) expect(expectOk(await each.request('get', '/version')).data).to.equal('hello')

    expect(proxy.targets).to.deep.equal(['pve.example.com:8006', 'pve.example.com:8006'])
    expect(server.received[0]!.headers).not.to.have.property('proxy-authorization')
  })

  it('pins and host names are still checked behind a proxy', async () => {
    const ca: Trust = {kind: 'ca', pem: home.cert}
    const changed = await connect({kind: 'pin', fingerprint: home.fingerprint}).request('get', '/version')
    expect(expectErr(changed).problem.kind).to.equal('certificate-changed')
    const otherName = await connect(ca, undefined, 'https://203.0.113.1').request('get', '/version')
    expect(expectErr(otherName).problem.kind).to.equal('certificate-untrusted')
    expect(server.received).to.deep.equal([])
    expect((await connect(ca).request('get', '/version')).isOk()).to.equal(true)
  })

  it('a private address that does not answer is tried directly only once', async () => {
    const unrouted = () => new net.Socket().destroy(Object.assign(new Error('no route'), {code: 'ENETUNREACH'}))
    const connections: sinon.SinonStub = sinon.stub(tls, 'connect').callThrough()
    const direct = connections.withArgs(sinon.match.has('port')).callsFake(unrouted)
    const dialer = new Dialer(TIMEOUT_MS, settings())
    for (const _ of [1, 2]) (await dialer.dial('https://pve.lan:8006', pinned())).destroy()

    expect([direct.callCount, proxy.targets.length]).to.deep.equal([1, 2])
  })

  it('errors name the proxy, but never its password', async () => {
    for (const [url, expected] of [
      [`ann:s3cret@${proxy.address}`, `the proxy http://${proxy.address} (HTTPS_PROXY) needs a valid user name`],
      ['http://ann:s3cret@127.0.0.1:1', 'the proxy http://127.0.0.1:1 (HTTPS_PROXY) refused the connection'],
      ['socks5://ann:s3cret@127.0.0.1:1', 'HTTPS_PROXY must have the form'],
      ['http://ann:12/s3cret@127.0.0.1:1', 'HTTPS_PROXY must have the form'],
    ]) {
      const request = await connect(pinned(), url).request('get', '/version')
      const probe = await probeCertificate(ENDPOINT, {proxy: settings(url)})
      for (const error of [expectErr(request), expectErr(probe)]) {
        expect(error.message).to.include(expected)
        expect(inspect(error, {depth: null})).not.to.include('s3cret')
      }
    }
  })

  it('a server that does not answer on port 8006 gets the hint to try 443', async () => {
    const hintFor = async (url: string) => expectErr(await probeCertificate(url, {proxy: settings(proxy.address)})).hint
    expect(await hintFor('https://far.example')).to.include('https://far.example:443')
    expect(await hintFor('https://far.example:443')).not.to.include(':443')
  })
})
