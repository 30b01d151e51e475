import {chmodSync, mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync} from 'node:fs'
import net from 'node:net'
import {tmpdir} from 'node:os'
import {join} from 'node:path'
import {expect} from 'chai'
import {replaceFile} from '../../../src/config/replace-file.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {openConnection, type Connection} from '../../../src/proxmox/connection.js'
import {endpointCacheFile} from '../../../src/proxmox/endpoint-memory-file.js'
import type {LearnedEndpoints, EndpointCache} from '../../../src/proxmox/endpoint-memory.js'
import type {ConnectionSettings} from '../../../src/proxmox/settings.js'
import {authority, selfSigned, type TestCertificate} from '../../helpers/network/certificate.js'
import {answer, httpsServer, type Handler, type TestServer} from '../../helpers/network/https-server.js'
import {expectErr, expectOk} from '../../helpers/result.js'
import {FakeClock} from '../../helpers/time/fake-clock.js'

const SECRET = '8a5e7a3c-0000-4000-8000-secretsecret'

/** Knowledge kept in the process, and how often it was written. */
class Memory implements EndpointCache {
  saves = 0
  known: LearnedEndpoints | undefined

  load(): LearnedEndpoints | undefined {
    return this.known
  }

  save(knowledge: LearnedEndpoints): void {
    this.saves++
    this.known = structuredClone(knowledge)
  }
}

describe('endpoints', () => {
  let firstCertificate: TestCertificate
  let secondCertificate: TestCertificate
  let stranger: TestCertificate
  let memory: Memory
  const open: {close(): unknown}[] = []

  const serve = async (
    certificate: TestCertificate,
    handler?: Handler,
    at?: {host?: string; port?: number},
  ): Promise<TestServer> => {
    const server = await httpsServer(
      certificate,
      handler ?? ((_request, response) => answer(response, 200, {data: server.url})),
      at,
    )
    open.push(server)
    return server
  }

  /** Takes connections and never says a word, like a host behind a firewall. */
  const silent = async (): Promise<{url: string; dialled: () => number}> => {
    let dialled = 0
    const server = net.createServer((socket) => {
      dialled++
      socket.on('error', () => {})
      socket.resume()
    })
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    open.push(server)
    return {url: `https://127.0.0.1:${(server.address() as net.AddressInfo).port}`, dialled: () => dialled}
  }

  const connect = (
    endpoints: ConnectionSettings['endpoints'],
    settings: Partial<ConnectionSettings> = {},
  ): Connection => {
    const connection = openConnection(
      {
        endpoints,
        trust: {kind: 'pin', fingerprint: firstCertificate.fingerprint},
        credentials: {kind: 'token', id: 'automation@pve!homelab', secret: new Secret(SECRET)},
        connectTimeoutMs: 150,
        ...settings,
      },
      {clock: new FakeClock(), random: () => 0.5, endpointMemory: memory},
    )
    open.push(connection)
    return connection
  }

  const ask = async (connection: Connection, method: 'get' | 'post' = 'get'): Promise<unknown> =>
    expectOk(await connection.request(method, '/version')).data

  before(async () => {
    firstCertificate = await selfSigned('127.0.0.1')
    secondCertificate = await selfSigned('127.0.0.1')
    stranger = await selfSigned('127.0.0.1')
  })

  beforeEach(() => {
    memory = new Memory()
  })

  afterEach(async () => {
    for (const each of open.splice(0).reverse()) await each.close()
  })

  it('uses the first endpoint that responds, and reports it', async () => {
    const [first, second] = [await serve(firstCertificate), await serve(firstCertificate)]
    const connection = connect([first.url, second.url])
    expect(connection.endpoints.current).to.equal(undefined)
    expect(await ask(connection)).to.equal(first.url)
    expect(connection.endpoints.current).to.deep.equal({
      url: first.url,
      learned: false,
      fingerprint: firstCertificate.fingerprint,
    })
    expect(second.sockets()).to.equal(0)
  })

  it('fails over to the next endpoint if nothing listens, also for a write', async () => {
    const gone = await serve(firstCertificate)
    await gone.close()
    const second = await serve(firstCertificate)
    expect(await ask(connect([gone.url, second.url]), 'post')).to.equal(second.url)
    expect(second.received).to.have.length(1)
  })

  it('an unresponsive endpoint costs its timeout once, and is then tried last', async () => {
    const dead = await silent()
    const second = await serve(firstCertificate)
    const connection = connect([dead.url, second.url])
    for (let i = 0; i < 3; i++) expect(await ask(connection)).to.equal(second.url)

    expect(dead.dialled()).to.equal(1)

    const next = connect([dead.url, second.url])
    expect(await ask(next)).to.equal(second.url)
    expect(dead.dialled()).to.equal(1)
    expect(next.endpoints.list().map(({url}) => url)).to.deep.equal([second.url, dead.url])
  })

  it('goes back to an endpoint that answers again when the other is gone', async () => {
    const first = await serve(firstCertificate)
    await first.close()
    const second = await serve(firstCertificate)
    await ask(connect([first.url, second.url]))
    expect(Object.keys(memory.known?.failed ?? {})).to.deep.equal([first.url])
    await second.close()
    const revived = await serve(firstCertificate, undefined, {port: first.port})
    const connection = connect([first.url, second.url])
    expect(await ask(connection)).to.equal(revived.url)
    expect(Object.keys(memory.known?.failed ?? {})).to.deep.equal([second.url])
  })

  it('tries the configured ones first again after some minutes, or when the clock was wrong', async () => {
    const [first, second] = [await serve(firstCertificate), await serve(firstCertificate)]
    const now = new FakeClock().now()
    const order = (at: number): readonly string[] => {
      memory.known = {anchor: firstCertificate.fingerprint, nodes: {}, pins: {}, failed: {[first.url]: at}}
      return connect([first.url, second.url])
        .endpoints.list()
        .map(({url}) => url)
    }

    expect(order(now - 60_000)).to.deep.equal([second.url, first.url])
    for (const at of [now - 301_000, now + 60_000]) expect(order(at)).to.deep.equal([first.url, second.url])
  })

  it('fails over in the middle of a run, and stays with the new endpoint', async () => {
    const [first, second] = [await serve(firstCertificate), await serve(firstCertificate)]
    const connection = connect([first.url, second.url])
    expect(await ask(connection)).to.equal(first.url)
    await first.close()
    expect(await ask(connection)).to.equal(second.url)
    expect(await ask(connection, 'post')).to.equal(second.url)
  })

  it('does not repeat a write elsewhere when its answer was lost', async () => {
    const first = await serve(firstCertificate, (_request, _response, socket) => socket.destroy())
    const second = await serve(firstCertificate)
    const error = expectErr(await connect([first.url, second.url]).request('post', '/nodes/pve1/qemu'))
    expect(error.problem.kind).to.equal('lost')
    expect(second.received).to.deep.equal([])
  })

  it('names every endpoint it tried when none answers, and remembers no order', async () => {
    const [first, second] = [await serve(firstCertificate), await serve(firstCertificate)]
    await first.close()
    await second.close()
    const error = expectErr(await connect([first.url, second.url]).request('get', '/version'))
    expect(error.problem).to.have.property('kind', 'not-connected')
    for (const {url} of [first, second]) expect(error.message).to.include(`${url} refused the connection`)

    expect(memory.saves).to.equal(0)
  })

  describe('certificates', () => {
    it('gives every endpoint its own pin', async () => {
      const [first, second] = [await serve(firstCertificate), await serve(secondCertificate)]
      await first.close()
      expect(await ask(connect([first.url, {url: second.url, fingerprint: secondCertificate.fingerprint}]))).to.equal(
        second.url,
      )
      const error = expectErr(
        await connect([first.url, {url: second.url, fingerprint: firstCertificate.fingerprint}]).request(
          'get',
          '/version',
        ),
      )
      expect(error.problem).to.include({
        kind: 'certificate-changed',
        expected: firstCertificate.fingerprint,
        actual: secondCertificate.fingerprint,
      })
    })

    it('does not fail over to an endpoint with an untrusted certificate', async () => {
      const [first, second] = [await serve(stranger), await serve(firstCertificate)]
      const error = expectErr(await connect([first.url, second.url]).request('get', '/version'))
      expect(error.problem).to.deep.equal({
        kind: 'certificate-changed',
        expected: firstCertificate.fingerprint,
        actual: stranger.fingerprint,
      })
      expect(error.endpoint).to.equal(first.url)
      expect([...first.received, ...second.received]).to.deep.equal([])
    })

    it('does not talk to another endpoint whose certificate nobody vouched for yet', async () => {
      const [first, second] = [await serve(firstCertificate), await serve(secondCertificate)]
      await first.close()
      const error = expectErr(await connect([first.url, second.url]).request('post', '/nodes'))
      expect(error.problem).to.deep.equal({
        kind: 'certificate-untrusted',
        code: 'UNKNOWN_FINGERPRINT',
        actual: secondCertificate.fingerprint,
      })
      expect(second.received).to.deep.equal([])
    })

    it('takes several fingerprints, in any order', async () => {
      const [first, second, third] = [
        await serve(firstCertificate),
        await serve(secondCertificate),
        await serve(stranger),
      ]
      const trust = {
        kind: 'pin',
        fingerprint: secondCertificate.fingerprint,
        others: [firstCertificate.fingerprint],
      } as const
      expect(await ask(connect([first.url, second.url], {trust}))).to.equal(first.url)
      await first.close()
      expect(await ask(connect([first.url, second.url], {trust}))).to.equal(second.url)
      const error = expectErr(await connect([third.url], {trust}).request('get', '/version'))
      expect(error.problem.kind).to.equal('certificate-untrusted')
      expect(third.received).to.deep.equal([])
    })

    it('learns the pins of the other endpoints from the first, once', async () => {
      const nodes = [{node: 'pve2', ssl_fingerprint: secondCertificate.fingerprint}]
      const first = await serve(firstCertificate, (_request, response) => answer(response, 200, {data: nodes}))
      const second = await serve(secondCertificate)
      const connection = connect([first.url, second.url])
      for (let i = 0; i < 3; i++) await ask(connection)

      expect(first.received.filter(({url}) => url === '/api2/json/nodes')).to.have.length(1)
      await first.close()
      expect(await ask(connection)).to.equal(second.url)
      await second.close()
      const wrong = await serve(stranger, undefined, {port: second.port})
      expect((await connection.request('get', '/version')).isErr()).to.equal(true)
      expect(wrong.received).to.deep.equal([])
    })

    it("learns the others' pins from GET /nodes, and holds them to those from then on", async () => {
      const nodes = [
        {node: 'pve1', ssl_fingerprint: firstCertificate.fingerprint},
        {node: 'pve2', ssl_fingerprint: secondCertificate.fingerprint.toLowerCase()},
      ]
      const first = await serve(firstCertificate, (_request, response) => answer(response, 200, {data: nodes}))
      const second = await serve(secondCertificate)
      await connect([first.url, second.url]).request('get', '/nodes')
      await first.close()

      const connection = connect([first.url, second.url])
      expect(await ask(connection)).to.equal(second.url)
      expect(connection.endpoints.current).to.deep.equal({
        url: second.url,
        learned: false,
        node: 'pve2',
        fingerprint: secondCertificate.fingerprint,
      })

      // Its own pin now: another node's certificate of the same cluster is a change.
      await second.close()
      await serve(firstCertificate, undefined, {port: second.port})
      const error = expectErr(await connect([first.url, second.url]).request('get', '/version'))
      expect(error.problem).to.deep.equal({
        kind: 'certificate-changed',
        expected: secondCertificate.fingerprint,
        actual: firstCertificate.fingerprint,
      })
    })

    it('accepts a renewed certificate that the cluster itself reports', async () => {
      let fingerprint = stranger.fingerprint
      const first = await serve(firstCertificate, (_request, response) =>
        answer(response, 200, {data: [{node: 'pve2', ssl_fingerprint: fingerprint}]}),
      )
      const second = await serve(secondCertificate)
      memory.known = {
        anchor: firstCertificate.fingerprint,
        nodes: {pve2: {fingerprint: stranger.fingerprint}},
        pins: {[second.url]: stranger.fingerprint},
        failed: {},
      }
      fingerprint = secondCertificate.fingerprint
      await connect([first.url, second.url]).request('get', '/nodes')
      await first.close()
      expect(await ask(connect([first.url, second.url]))).to.equal(second.url)
    })

    it('forgets what it learned under another pin', async () => {
      const [first, second] = [await serve(firstCertificate), await serve(stranger)]
      memory.known = {
        anchor: secondCertificate.fingerprint,
        nodes: {pve2: {endpoint: second.url, fingerprint: stranger.fingerprint}},
        pins: {},
        failed: {[first.url]: 1},
      }
      const connection = connect([first.url])
      expect(connection.endpoints.list().map(({url}) => url)).to.deep.equal([first.url])
      await first.close()
      expect((await connection.request('get', '/version')).isErr()).to.equal(true)
      expect(second.sockets()).to.equal(0)
    })
  })

  describe('learning', () => {
    const status = (...ips: string[]) =>
      ips.map((ip, index) => ({type: 'node', id: `node/pve${index + 1}`, name: `pve${index + 1}`, ip, online: 1}))

    it('finds the other nodes by /cluster/status and /nodes, and reaches them when the first is gone', async () => {
      const first = await serve(firstCertificate, (request, response) => {
        if (request.url === '/api2/json/cluster/status') {
          answer(response, 200, {data: [{type: 'cluster', name: 'lab'}, ...status('127.0.0.1', '127.0.0.2')]})
        } else {
          answer(response, 200, {
            data: [
              {node: 'pve1', ssl_fingerprint: firstCertificate.fingerprint},
              {node: 'pve2', ssl_fingerprint: secondCertificate.fingerprint},
            ],
          })
        }
      })
      const second = await serve(secondCertificate, undefined, {host: '127.0.0.2', port: first.port})
      const connection = connect([first.url])
      const learned = expectOk(await connection.learnEndpoints())
      expect(first.received.map(({url}) => url)).to.deep.equal(['/api2/json/cluster/status', '/api2/json/nodes'])
      expect(learned).to.deep.equal([
        {url: first.url, learned: false, node: 'pve1', fingerprint: firstCertificate.fingerprint},
        {url: second.url, learned: true, node: 'pve2', fingerprint: secondCertificate.fingerprint},
      ])

      connection.close()
      await first.close()
      const next = connect([first.url])
      expect(await ask(next)).to.equal(second.url)
      expect(next.endpoints.current).to.deep.equal({
        url: second.url,
        learned: true,
        node: 'pve2',
        fingerprint: secondCertificate.fingerprint,
      })
    })

    it('forgets a node that has left the cluster', async () => {
      const first = await serve(firstCertificate, (_request, response) =>
        answer(response, 200, {data: status('127.0.0.1')}),
      )
      const left = await serve(secondCertificate)
      memory.known = {
        anchor: firstCertificate.fingerprint,
        nodes: {
          pve1: {fingerprint: firstCertificate.fingerprint},
          pve9: {endpoint: left.url, fingerprint: secondCertificate.fingerprint},
        },
        pins: {},
        failed: {},
      }
      await connect([first.url]).request('get', '/cluster/status')
      await first.close()
      expect((await connect([first.url]).request('get', '/version')).isErr()).to.equal(true)
      expect(left.sockets()).to.equal(0)
    })

    it('a learned endpoint keeps the pin that it was learned with', async () => {
      const first = await serve(firstCertificate)
      const second = await serve(stranger)
      memory.known = {
        anchor: firstCertificate.fingerprint,
        nodes: {pve2: {endpoint: second.url, fingerprint: secondCertificate.fingerprint}},
        pins: {},
        failed: {},
      }
      await first.close()
      const error = expectErr(await connect([first.url]).request('get', '/version'))
      expect(error.problem).to.deep.equal({
        kind: 'certificate-changed',
        expected: secondCertificate.fingerprint,
        actual: stranger.fingerprint,
      })
      expect(second.received).to.deep.equal([])
    })

    it('pins learned endpoints also where an authority vouches for the configured one', async () => {
      const ca = await authority('Test CA')
      const first = await serve(await ca.issue(['127.0.0.1']))
      const second = await serve(secondCertificate)
      memory.known = {
        nodes: {pve2: {endpoint: second.url, fingerprint: secondCertificate.fingerprint}},
        pins: {},
        failed: {},
      }
      await first.close()
      expect(await ask(connect([first.url], {trust: {kind: 'ca', pem: ca.cert}}))).to.equal(second.url)
    })

    it('sends no request of its own unless asked to learn, and writes only what changed', async () => {
      const first = await serve(firstCertificate, (_request, response) =>
        answer(response, 200, {data: status('127.0.0.1')}),
      )
      for (let i = 0; i < 3; i++) await connect([first.url]).request('get', '/cluster/status')

      expect(first.received).to.have.length(3)
      expect(memory.saves).to.equal(1)
    })

    it('learns no endpoint through a tunnel, and none without a pin', async () => {
      const first = await serve(firstCertificate, (_request, response) =>
        answer(response, 200, {data: status('192.0.2.1', '127.0.0.2', 'nonsense/../x')}),
      )
      const connection = connect([first.url])
      await connection.request('get', '/cluster/status')
      expect(connection.endpoints.list().map(({url}) => url)).to.deep.equal([first.url])
    })

    it('continues after a malformed reply', async () => {
      for (const data of [null, 'text', [null, 1, {type: 'node'}, {node: 'pve1', ssl_fingerprint: 'AA'}], {a: 1}]) {
        const server = await serve(firstCertificate, (_request, response) => answer(response, 200, {data}))
        const connection = connect([server.url])
        for (const path of ['/cluster/status', '/nodes']) {
          expect((await connection.request('get', path)).isOk()).to.equal(true)
        }

        expect(connection.endpoints.list()).to.have.length(1)
      }
    })
  })
})

describe('endpointCacheFile', () => {
  let folder: string
  let file: string
  const knowledge = (fingerprint: string): LearnedEndpoints => ({
    anchor: fingerprint,
    nodes: {pve1: {endpoint: 'https://192.0.2.1:8006', fingerprint}, pve2: {}},
    pins: {'https://pve2.lan:8006': fingerprint},
    failed: {'https://pve3.lan:8006': 1_700_000_000_000},
  })
  const pin = Array.from({length: 32}, () => 'AB').join(':')
  const memoryFile = () =>
    endpointCacheFile(file, {isTrusted: () => true, replace: (name, text) => replaceFile(name, text, 'a')})

  beforeEach(() => {
    folder = mkdtempSync(join(tmpdir(), 'homelab-memory-'))
    file = join(folder, 'state', 'lab.json')
  })

  afterEach(() => {
    chmodSync(folder, 0o700)
    rmSync(folder, {recursive: true, maxRetries: 10})
  })

  it('the endpoint cache round-trips through a private file', () => {
    memoryFile().save(knowledge(pin))
    expect(memoryFile().load()).to.deep.equal(knowledge(pin))
    expect(statSync(file).mode & 0o777).to.equal(0o600)
    expect(statSync(join(folder, 'state')).mode & 0o777).to.equal(0o700)
    expect(readdirSync(join(folder, 'state'))).to.deep.equal(['lab.json'])
  })

  it('a missing or damaged endpoint cache is empty', () => {
    const memory = memoryFile()
    expect(memory.load()).to.equal(undefined)
    memory.save(knowledge(pin))
    for (const text of ['', '{', '[]', 'null', '7', readFileSync(file, 'utf8').slice(0, 50)]) {
      writeFileSync(file, text)
      expect(memory.load(), text).to.equal(undefined)
    }
  })

  it('the endpoint cache ignores malformed entries', () => {
    const memory = memoryFile()
    memory.save(knowledge(pin))
    writeFileSync(
      file,
      JSON.stringify({
        anchor: 7,
        nodes: {pve1: 'x', pve2: {endpoint: 'http://evil', fingerprint: 'AA'}, pve3: {fingerprint: pin.toLowerCase()}},
        pins: {'https://a': pin, 'https://b': 'AA', nonsense: 3},
        failed: {'https://a': 1, 'https://b': 'x', 'http://evil': 1},
        more: 1,
      }),
    )
    expect(memory.load()).to.deep.equal({
      nodes: {pve2: {}, pve3: {fingerprint: pin}},
      pins: {'https://a:8006': pin},
      failed: {'https://a:8006': 1},
    })
  })

  it('a read-only endpoint cache is ignored', () => {
    writeFileSync(join(folder, 'state'), 'a file where the folder should be')
    const memory = memoryFile()
    expect(() => memory.save(knowledge(pin))).to.not.throw()
    expect(memory.load()).to.equal(undefined)
  })
})
