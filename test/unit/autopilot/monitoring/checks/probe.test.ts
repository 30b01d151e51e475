import dgram from 'node:dgram'
import {Resolver} from 'node:dns/promises'
import fs from 'node:fs'
import http from 'node:http'
import https from 'node:https'
import net, {type AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {setFlagsFromString} from 'node:v8'
import {runInNewContext} from 'node:vm'
import {brotliCompressSync, gzipSync} from 'node:zlib'
import {expect} from 'chai'
import sinon from 'sinon'
import {addressesOf, lookupWith} from '../../../../../src/autopilot/core/programs/lookup.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import type {HealthCheck} from '../../../../../src/autopilot/core/settings/health-check.js'
import type {CommandCheck} from '../../../../../src/autopilot/monitoring/checks/command.js'
import type {HttpCheck} from '../../../../../src/autopilot/monitoring/checks/http.js'
import {makeCertificate} from '../../../../../src/simulator/http/certificate.js'
import {probe} from '../../../../helpers/autopilot/probe.js'
import {ConfigFolder} from '../../../../helpers/cli/config-folder.js'
import {authority} from '../../../../helpers/network/certificate.js'
import {REDIRECT_CASES, redirectingServer} from '../../../../helpers/network/redirect-cases.js'

const LIMIT = {timeoutMs: 300_000}
const programs = new Programs(process.env)
const run = (check: HealthCheck) => probe(check, programs)

describe('probe', () => {
  const close: (() => unknown)[] = []
  afterEach(() => close.splice(0).forEach((end) => end()))

  async function listen(server: net.Server): Promise<number> {
    await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve))
    close.push(() => server.close())
    return (server.address() as AddressInfo).port
  }

  it('an HTTP check tests the status, the text and the JSON values of a response', async () => {
    const body = {installed: true, data: {state: 'ready'}}
    const port = await listen(
      http.createServer((request, response) => {
        response.writeHead(Number(request.url!.slice(1))).end(JSON.stringify(body))
      }),
    )
    const check = (status: number, more: Partial<HttpCheck> = {}) =>
      run({...LIMIT, type: 'http', url: `http://127.0.0.1:${port}/${status}`, ...more})
    const host = `127.0.0.1:${port}`
    expect([await check(200), await check(302), await check(404)]).to.deep.equal([
      ...[undefined, undefined, `${host} answers 404`],
    ])
    expect([await check(200, {expected_status: [401]}), await check(401, {expected_status: [401]})]).to.deep.equal([
      ...[`${host} answers 200`, undefined],
    ])
    expect(await check(200, {contains: 'ready'})).to.equal(undefined)
    expect(await check(200, {contains: 'maintenance'})).to.equal(`${host} returned a response without "maintenance"`)
    expect(await check(200, {json: {installed: true, 'data.state': 'ready'}})).to.equal(undefined)
    expect(await check(200, {json: {installed: 'true'}})).to.equal(
      `${host} returned the unexpected JSON value installed: true`,
    )
    expect(await check(200, {json: {'data.none.x': 1}})).to.equal(
      `${host} returned the unexpected JSON value data.none.x: nothing`,
    )
  })

  for (const {path: urlPath, problem, settings, title} of REDIRECT_CASES) {
    it(`in an HTTP check, ${title}`, async () => {
      const url = `http://127.0.0.1:${await listen(redirectingServer())}${urlPath}`
      const found = await run({...LIMIT, type: 'http', url, ...settings})
      expect(found?.slice(problem === undefined ? 0 : -problem.length)).to.equal(problem)
    })
  }

  it('an HTTP check cannot tell anything from a redirect to another host', async () => {
    const url = `http://127.0.0.1:${await listen(redirectingServer())}/to-other-host`
    expect(await run({...LIMIT, type: 'http', url})).to.contain(
      `cannot check: the redirect of ${url} leads to sso.example.org`,
    )
  })

  it('an HTTP check names the target of a redirect without its query', async () => {
    const host = `127.0.0.1:${await listen(redirectingServer())}`
    expect(await run({...LIMIT, type: 'http', url: `http://${host}/to-error`})).to.equal(
      `${host} redirects to http://${host}/error, which answers 502`,
    )
  })

  it('an HTTP check verifies the certificate after a redirect to HTTPS', async () => {
    const certificate = await makeCertificate('127.0.0.1')
    const securePort = await listen(https.createServer(certificate, (_, response) => response.end()))
    const location = `https://127.0.0.1:${securePort}/`
    const port = await listen(http.createServer((_, response) => response.writeHead(308, {location}).end()))
    const check = {...LIMIT, type: 'http', url: `http://127.0.0.1:${port}/`} as const
    expect(await run(check)).to.contain('verify_ssl: false')
    expect(await run({...check, verify_ssl: false})).to.equal(undefined)
  })

  it('a response that is too deeply nested to print is an ordinary failure', async () => {
    const depth = 200_000
    const deep = `{"a": ${'['.repeat(depth)}${']'.repeat(depth)}}`
    const port = await listen(http.createServer((_, response) => response.end(deep)))
    const check = {...LIMIT, type: 'http', url: `http://127.0.0.1:${port}/`, json: {a: 1}} as const
    expect(await run(check)).to.equal(`127.0.0.1:${port} returned the unexpected JSON value a: a list`)
  })

  it('a check that throws is reported as broken, and does not affect other checks', async () => {
    expect(await run({...LIMIT, type: 'command', command: ['true', '\0']})).to.match(/^cannot check: .*null bytes/)
    expect(await run({...LIMIT, type: 'dns', name: 'nas.lan', server: 'router'})).to.equal(
      'cannot check: the DNS server must be an IP address, not router',
    )
  })

  it('an HTTPS check verifies the certificate unless that is turned off', async () => {
    const port = await listen(https.createServer(await makeCertificate('127.0.0.1'), (_, response) => response.end()))
    const check = (more: Partial<HttpCheck>) =>
      run({...LIMIT, type: 'http', url: `https://127.0.0.1:${port}/`, verify_ssl: false, ...more})
    expect(await check({verify_ssl: true})).to.contain('verify_ssl: false')
    expect(await check({certificate_days: 100_000})).to.equal(undefined)
  })

  it('an HTTPS check trusts the authority in its ca_file', async () => {
    const [home, other] = await Promise.all([authority('Home'), authority('Other')])
    const port = await listen(https.createServer(await home.issue(['127.0.0.1']), (_, response) => response.end()))
    const folder = new ConfigFolder()
    close.push(() => folder.remove())
    const check = (pem: string) =>
      run({...LIMIT, type: 'http', url: `https://127.0.0.1:${port}/`, ca_file: folder.write('ca.pem', pem)})
    expect(await check(home.cert)).to.equal(undefined)
    expect(await check(other.cert)).to.contain('unknown authority')
    expect(await check('')).to.match(/^cannot check: ca_file .* contains no certificate/)
  })

  it('an HTTP check accepts bare line feeds, large headers and compressed bodies, as curl does', async () => {
    const replies: [string, Buffer][] = [
      ['HTTP/1.0 200 OK\nServer: printer\n\n', Buffer.from('readyready')],
      [`HTTP/1.0 200 OK\r\nSet-Cookie: a=${'x'.repeat(100_000)}\r\n\r\n`, Buffer.from('readyready')],
      ['HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\n', gzipSync('ready'.repeat(9))],
      ['HTTP/1.0 200 OK\r\nContent-Encoding: br\r\n\r\n', brotliCompressSync('ready'.repeat(9))],
    ]
    for (const [head, body] of replies) {
      const reply = Buffer.concat([Buffer.from(head), body])
      const port = await listen(
        net.createServer((socket) => socket.on('error', () => {}).once('data', () => socket.end(reply))),
      )
      const check = {...LIMIT, type: 'http', url: `http://127.0.0.1:${port}/`, contains: 'readyready'}
      expect(await run(check), head.slice(0, 45)).to.equal(undefined)
    }
  })

  it('an HTTP check reads up to 16 MiB, names that limit, and stops at the expected text', async () => {
    const port = await listen(
      http.createServer(({url = ''}, response) => response.write('ready'.padStart(Number(url.slice(1))))),
    )
    const check = (bytes: number) =>
      run({...LIMIT, type: 'http', url: `http://127.0.0.1:${port}/${bytes}`, contains: 'ready'})
    expect(await check(16 * 2 ** 20)).to.equal(undefined)
    expect(await check(16 * 2 ** 20 + 1)).to.contain('returned more than 16 MiB')
  })

  it('a DNS check accepts any spelling of an IPv6 address', async () => {
    sinon.stub(Resolver.prototype, 'resolve6').resolves(['2001:db8::a'])
    const check = (address: string) => run({...LIMIT, type: 'dns', name: 'nas.lan', server: '127.0.0.1', address})
    expect(await check('2001:0DB8:0:0::A')).to.equal(undefined)
    expect(await check('2001:db8::b')).to.equal('nas.lan resolves to 2001:db8::a instead of 2001:db8::b')
  })

  it('a TCP check connects, and times out if nothing responds', async () => {
    const port = await listen(net.createServer((socket) => close.push(() => socket.destroy())))
    expect(await run({...LIMIT, type: 'tcp', host: '127.0.0.1', port})).to.equal(undefined)
    const silent = await run({type: 'http', url: `http://127.0.0.1:${port}`, timeoutMs: 20})
    expect(silent).to.equal('no answer within 0.02 s')
    close.shift()!()
    expect(await run({...LIMIT, type: 'tcp', host: '127.0.0.1', port})).to.equal(
      `127.0.0.1:${port} refuses connections`,
    )
  })

  it('names resolve through /etc/hosts first, and then through DNS', async () => {
    const port = await listen(net.createServer((socket) => socket.end()))
    const resolver = {
      resolve4: async (name: string) => (name === 'dns.example.org' ? ['127.0.0.1'] : Promise.reject(new Error(name))),
      resolve6: async (name: string) => Promise.reject(new Error(name)),
    } as unknown as Resolver
    const lookup = lookupWith(resolver, '# 192.0.2.1 a\n127.0.0.1\tlocalhost  hosts.example.org # cloud')
    const connect = (host: string) =>
      new Promise<string>((resolve) => {
        const socket = net.connect({host, port, lookup}, () => resolve('connected'))
        socket.on('error', ({message}) => resolve(message))
        close.push(() => socket.destroy())
      })
    expect(await Promise.all(['hosts.example.org', 'dns.example.org', 'cloud'].map(connect))).to.deep.equal([
      ...['connected', 'connected', 'cloud'],
    ])
  })

  it('an address is never sent to DNS as a name', async () => {
    expect(await addressesOf('192.0.2.10')).to.deep.equal(['192.0.2.10'])
    expect(await addressesOf('2001:db8::1')).to.deep.equal(['2001:db8::1'])
  })

  it('a DNS check queries a server for an address', async () => {
    const server = dgram.createSocket('udp4')
    await new Promise<void>((resolve) => server.bind(0, '127.0.0.1', resolve))
    close.push(() => server.close())
    server.on('message', (question, {port}) => {
      // One answer: the name of the question, type A, class IN, TTL 1, 4 bytes.
      const answer = Buffer.from([0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 1, 0, 4, 192, 0, 2, 7])
      const end = question.indexOf(0, 12) + 5
      const header = Buffer.from([question[0]!, question[1]!, 0x81, 0x80, 0, 1, 0, 1, 0, 0, 0, 0])
      server.send(Buffer.concat([header, question.subarray(12, end), answer]), port, '127.0.0.1')
    })
    const check = {...LIMIT, type: 'dns', name: 'nas.lan', server: `127.0.0.1:${server.address().port}`} as const
    expect(await run(check)).to.equal(undefined)
    expect(await run({...check, address: '192.0.2.7'})).to.equal(undefined)
    expect(await run({...check, address: '192.0.2.8'})).to.equal('nas.lan resolves to 192.0.2.7 instead of 192.0.2.8')
  })

  it('a command check needs exit code 0 or the expected output', async () => {
    const check = (line: string, more: Partial<CommandCheck> = {}) =>
      run({...LIMIT, type: 'command', command: ['sh', '-c', line, 'nginx'], ...more})
    expect(await check('true')).to.equal(undefined)
    expect(await check('echo no space >&2; exit 1')).to.equal('sh failed with exit code 1: no space')
    expect(await check('echo active', {outputs: ['active']})).to.equal(undefined)
    expect(await check('echo failed; exit 3', {outputs: ['active']})).to.equal('nginx is failed')
    expect(await check('exec sleep 60', {timeoutMs: 20})).to.equal('no answer within 0.02 s')
  })

  it('a service is not reported as down if the login may not read its state', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'probe-'))
    close.push(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))
    const own = new Programs({PATH: `${folder}:${process.env['PATH']}`})
    const check = async (program: string, text: string, more: object, code = 1) => {
      fs.writeFileSync(`${folder}/${program}`, `#!/bin/sh\necho '${text}' >&2\nexit ${code}\n`, {mode: 0o755})
      return probe({...LIMIT, type: 'command', command: [program, 'web'], outputs: ['active'], ...more}, own)
    }

    const docker = 'permission denied while trying to connect to the Docker daemon socket'
    expect(await check('docker', docker, {})).to.match(/^cannot check: /)
    expect(await check('docker', 'Error: No such object: web', {})).to.match(/^docker failed .*No such object: web$/)
    expect(await check('systemctl', 'Failed to connect to bus: Host is down', {})).to.match(/^cannot check: /)
    const ping = {type: 'ping', host: '127.0.0.1'}
    expect(await check('ping', 'ping: socket: Operation not permitted', ping, 2)).to.contain('ping_group_range')
    const nas = {host: {destination: 'nas'}, outputs: undefined}
    expect(await check('ssh', 'root@nas: Permission denied (publickey).', nas, 255)).to.match(/^cannot check: /)
    expect(await check('ssh', 'connect to host nas port 22: No route to host', nas, 255)).to.match(/^cannot connect to/)
    expect(await check('backup', '/srv/lock: Permission denied', {outputs: undefined})).to.match(/^backup failed with/)
  })

  it('a check times out even if garbage collection runs meanwhile', async () => {
    const port = await listen(net.createServer((socket) => close.push(() => socket.destroy())))
    setFlagsFromString('--expose-gc')
    const tidying = setInterval(runInNewContext('gc') as () => void, 5)
    close.push(() => clearInterval(tidying))
    const check = {type: 'http', url: `http://127.0.0.1:${port}`, timeoutMs: 200} as const
    const stoppable = new Programs(process.env, {signal: new AbortController().signal})
    expect(await probe(check, stoppable)).to.equal('no answer within 0.2 s')
  })

  it('a timed-out check leaves no process behind', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'probe-'))
    close.push(() => fs.rmSync(folder, {recursive: true, maxRetries: 10}))
    const line = `setsid sh -c 'echo $$ >"$0/new"; mv "$0/new" "$0/child"; sleep 600; :' "$0" & sleep 600; :`
    const stop = new AbortController()
    const checked = probe(
      {type: 'command', command: ['sh', '-c', line, folder], timeoutMs: 600_000},
      new Programs(process.env, {signal: stop.signal}),
    )
    while (!fs.existsSync(`${folder}/child`)) await new Promise(setImmediate)
    stop.abort()
    await checked
    const state = `/proc/${fs.readFileSync(`${folder}/child`, 'utf8').trim()}/stat`
    // A killed process may take a moment, and stay as a zombie.
    while (fs.existsSync(state) && !/ [XZ] /.test(fs.readFileSync(state, 'utf8'))) await new Promise(setImmediate)
  })
})
