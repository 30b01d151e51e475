import {X509Certificate} from 'node:crypto'
import {once} from 'node:events'
import http from 'node:http'
import https from 'node:https'
import net from 'node:net'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {expect} from 'chai'
import {makeCertificate} from '../../../src/simulator/http/certificate.js'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {runCommand} from '../../helpers/cli/run-command.js'

const STATE = 'state/autopilot'
const SERVICES = ['cron', 'sync'].map((name) => ({
  name,
  type: 'generic',
  backup: false,
  health_checks: [{type: 'push'}],
}))

describe('access to the dashboard', () => {
  let home: ConfigFolder
  let stop: () => PromiseLike<unknown>
  /** The output of the daemon, and the address that it listens on. */
  let printed: string
  let origin: string

  beforeEach(() => {
    home = new ConfigFolder()
    home.write('homelab-autopilot.yaml', JSON.stringify({services: SERVICES}))
    stop = async () => {}
  })
  afterEach(async () => {
    await stop()
    home.remove()
  })

  /** Starts or restarts the daemon. */
  async function serve(flags: readonly string[] = [], host = '127.0.0.1'): Promise<void> {
    await stop()
    printed = ''
    await new Promise<void>((resolve, reject) => {
      const write = (line: Uint8Array | string): void => {
        printed += String(line)
        if (printed.includes('to log in')) resolve()
      }

      const running = runCommand(['autopilot', 'serve', '--listen', `${host}:0`, ...flags], {
        configDir: home.path,
        runtime: {stdout: {isTTY: false, write}},
      })
      const ended = running.then(({stderr}) => reject(new Error(stderr)))
      stop = () => {
        running.signal('SIGTERM')
        return ended
      }
    })
    const {port, protocol} = new URL(/http\S+/.exec(printed)![0])
    origin = `${protocol}//127.0.0.1:${port}`
  }

  const tokenCommand = (...words: string[]) => runCommand(['autopilot', 'token', ...words], {configDir: home.path})
  const secretIn = (file: string) => home.read(`${STATE}/${file}`).trim()
  const bearer = (token: string) => ({Authorization: `Bearer ${token}`})

  async function request(address: string, options: https.RequestOptions = {}): Promise<http.IncomingMessage> {
    const url = new URL(address, origin)
    const sent = (url.protocol === 'https:' ? https : http).request(url, {agent: false, ...options}).end()
    return ((await once(sent, 'response')) as [http.IncomingMessage])[0]
  }

  const status = async (address: string, options?: https.RequestOptions) =>
    (await request(address, options)).resume().statusCode

  async function logIn(token: string) {
    const {headers} = (await request(`/?token=${token}`)).resume()
    return {path: headers.location!, headers: {Cookie: headers['set-cookie']![0]!.split(';')[0]!}}
  }

  async function pushPath(service: string, options: https.RequestOptions = {}): Promise<string> {
    const headers = bearer(secretIn('dashboard-token'))
    const {pushUrl} = JSON.parse(await text(await request(`/api/v1/services/${service}`, {...options, headers})))
    return new URL(pushUrl).pathname
  }

  it('accepts a new token at once, and neither stores nor lists its secret', async () => {
    await serve()
    const token = (await tokenCommand('create', 'tablet', '--scope', 'view')).stdout.trim()
    expect(await status('/api/v1/runs', {headers: bearer(token)})).to.equal(200)
    expect(await status('/api/v1/runs', {headers: bearer(token), method: 'POST'})).to.equal(403)
    const listed = await tokenCommand('list', '--json')
    expect(listed.json().map(({name, scope}: Record<string, string>) => `${name} ${scope}`)).to.deep.equal([
      'dashboard-token act',
      'metrics-token metrics',
      'tablet view',
      'push:cron push',
      'push:sync push',
    ])
    expect(listed.stdout + secretIn('access/tokens/tablet')).not.to.contain(token)
    expect(listed.stdout).not.to.contain(secretIn('dashboard-token'))
    expect((await tokenCommand('create', 'other', '--scope', 'act', '--json')).json().token).to.match(/^[\w-]{43}$/)
  })

  describe('autopilot dashboard', () => {
    const dashboard = (runtime = {}) =>
      runCommand(['autopilot', 'dashboard', '--json'], {configDir: home.path, runtime})
    const newLink = async (runtime = {}): Promise<string> => (await dashboard(runtime)).json().loginUrl
    const submit = (form: Record<string, string>) =>
      fetch(`${origin}/login`, {
        method: 'POST',
        headers: {Origin: origin},
        body: new URLSearchParams(form),
        redirect: 'manual',
      })

    it('prints a link that logs in once, survives a link preview, and stays used after a restart', async () => {
      await serve()
      const link = await newLink()
      expect(link).to.contain(`${origin}/?login=`).and.not.contain(secretIn('dashboard-token'))
      const preview = await fetch(link)
      expect([preview.status, preview.headers.get('Set-Cookie')]).to.deep.equal([200, null])
      const token = /name="token" type="hidden" value="([^"]+)"/.exec(await preview.text())![1]!
      const {headers} = await submit({token})
      const session = {headers: {Cookie: headers.get('Set-Cookie')!.split(';')[0]!}}
      expect(await status(headers.get('Location')!, session)).to.equal(200)
      await serve()
      expect(await (await submit({token})).text()).to.contain('expired or was already used')
    })

    it('rejects a login link that is expired, extended, revoked or sent as a bearer token', async () => {
      await serve()
      const expired = await newLink({now: () => Date.now() - 11 * 60_000})
      expect((await submit({token: expired})).status).to.equal(401)
      expect((await submit({token: expired.replace('login=', 'login=9')})).status).to.equal(401)
      const link = await newLink()
      expect(await status('/api/v1/runs', {headers: bearer(new URL(link).searchParams.get('login')!)})).to.equal(401)
      await tokenCommand('revoke', 'dashboard-token')
      expect((await submit({token: link})).status).to.equal(401)
    })

    it('opens the requested page after the login, but never another website', async () => {
      await serve()
      const page = await (await fetch(`${origin}/services/cron?range=7d`)).text()
      expect(page).to.contain('name="next" type="hidden" value="/services/cron?range=7d"')
      const pages = {'/services/cron?range=7d': '/services/cron?range=7d', '//evil.test/x': '/x', 'javascript:a': '/'}
      for (const [next, expected] of Object.entries(pages)) {
        const {headers} = await submit({token: await newLink(), next})
        expect(headers.get('Location')!.replace(/^\/s\/[\w-]{22}/, 'SESSION')).to.equal(`SESSION${expected}`)
      }
    })

    it('uses HTTPS and names the certificate if the daemon does', async () => {
      await serve(['--tls'])
      const {fingerprint, url} = (await dashboard()).json()
      expect(url)
        .to.equal(origin)
        .and.match(/^https:/)
      expect(fingerprint).to.equal(new X509Certificate(secretIn('dashboard-cert.pem')).fingerprint256)
    })

    it('says how to start the daemon after it has stopped', async () => {
      await serve()
      await stop()
      const {exitCode, hint} = (await dashboard()).json().error
      expect([exitCode, hint]).to.deep.equal([5, 'To start the daemon: homelab autopilot install --start'])
    })
  })

  it('refuses a second daemon, and names the running one', async () => {
    await serve()
    const second = await runCommand(['autopilot', 'serve', '--listen', '127.0.0.1:0'], {configDir: home.path})
    expect(second.exitCode).to.equal(6)
    expect(second.stderr).to.contain(`already running (process ${process.pid}, dashboard at ${origin})`)
    expect((await runCommand(['autopilot', 'dashboard'], {configDir: home.path})).stdout).to.contain(origin)
  })

  it('creates a metrics token that can only read metrics', async () => {
    await serve()
    const headers = bearer(secretIn('metrics-token'))
    expect([await status('/metrics', {headers}), await status('/api/v1/runs', {headers})]).to.deep.equal([200, 403])
  })

  it('refuses token names that are taken, unknown or paths', async () => {
    await tokenCommand('create', 'tablet', '--scope', 'view')
    expect(await tokenCommand('create', 'tablet', '--scope', 'view', '--if-not-exists')).to.include({
      exitCode: 0,
      stdout: '',
    })
    for (const [name, exitCode] of Object.entries({tablet: 6, 'metrics-token': 6, '../x': 2})) {
      expect((await tokenCommand('create', name, '--scope', 'act')).exitCode, name).to.equal(exitCode)
    }

    expect((await tokenCommand('revoke', '../tokens/tablet')).exitCode).to.equal(5)
  })

  it('ends the requests, sessions and event streams of a revoked token', async () => {
    await serve()
    const token = (await tokenCommand('create', 'tablet', '--scope', 'view')).stdout.trim()
    const session = await logIn(token)
    const events = await request(`${session.path}api/v1/events`, {headers: session.headers})
    expect(events.statusCode).to.equal(200)
    const closed = text(events).catch(() => {})
    expect((await tokenCommand('revoke', 'tablet')).exitCode).to.equal(0)
    expect(await status('/api/v1/runs', {headers: bearer(token)})).to.equal(401)
    expect(await status(session.path, {headers: session.headers})).to.equal(401)
    await closed
  })

  it('keeps sessions and logouts after a restart', async () => {
    await serve()
    const [staying, leaving] = [await logIn(secretIn('dashboard-token')), await logIn(secretIn('dashboard-token'))]
    await status(`${leaving.path}logout`, {headers: {...leaving.headers, Origin: origin}, method: 'POST'})
    await serve()
    expect(await status(staying.path, {headers: staying.headers})).to.equal(200)
    expect(await status(leaving.path, {headers: leaving.headers})).to.equal(401)
  })

  it('keeps the push URLs when the dashboard token is revoked, and revokes each separately', async () => {
    await serve()
    const cron = await pushPath('cron')
    const sync = await pushPath('sync')
    await tokenCommand('revoke', 'dashboard-token')
    expect(await status(cron)).to.equal(200)
    await tokenCommand('revoke', 'push:cron')
    expect([await status(cron), await status(sync)]).to.deep.equal([404, 200])
    expect(await status(await pushPath('cron'))).to.equal(200)
  })

  it('serves HTTPS on a network address, with a certificate that changes only for a new --host', async () => {
    await serve([], '0.0.0.0')
    const ca = secretIn('dashboard-cert.pem')
    expect(printed).to.contain('dashboard: https://').and.contain(new X509Certificate(ca).fingerprint256)
    const login = (await request(`/?token=${secretIn('dashboard-token')}`, {ca})).resume()
    expect(login.headers['set-cookie']![0]).to.contain('Secure')
    await serve([], '0.0.0.0')
    expect(await status('/', {ca})).to.equal(401)
    await serve(['--host', 'lab.lan'], '0.0.0.0')
    expect(await status('/', {ca: secretIn('dashboard-cert.pem'), servername: 'lab.lan'})).to.equal(401)
    await serve(['--no-tls'], '0.0.0.0')
    expect(printed).to.contain('dashboard: http://')
    expect(await status('/')).to.equal(401)
  })

  it('answers plain HTTP on the TLS port only with push reports, redirects and refusals', async () => {
    await serve(['--tls'])
    const plain = origin.replace('https:', 'http:')
    const push = await pushPath('cron', {ca: secretIn('dashboard-cert.pem')})
    expect([await status(plain + push, {method: 'POST'}), await status(`${plain}/push/wrong`)]).to.deep.equal([
      200, 404,
    ])
    expect(await status(`${plain}${push}/1`)).to.equal(200)
    expect((await request(`${plain}/runs?a=b`)).resume().headers.location).to.equal(`${origin}/runs?a=b`)
    for (const headers of [bearer(secretIn('dashboard-token')), {'X-Forwarded-For': '192.0.2.1'}]) {
      expect(await status(`${plain}/metrics`, {headers})).to.equal(400)
    }

    // The first request is the health probe of deploy and of the Docker image.
    for (const raw of [
      'GET /login HTTP/1.0\r\n\r\n',
      `GET ${push}/../../metrics HTTP/1.0\r\n\r\n`,
      'x'.repeat(20_000),
    ]) {
      const socket = net.connect(Number(new URL(origin).port), '127.0.0.1')
      socket.write(raw)
      expect(await text(socket)).to.match(/^HTTP\/1.1 400 /)
    }
  })

  it('replaces the certificate for a new --listen address', async () => {
    await serve(['--tls'])
    await serve(['--tls'], '127.0.0.2')
    expect(new X509Certificate(secretIn('dashboard-cert.pem')).checkIP('127.0.0.2')).to.equal('127.0.0.2')
  })

  it('drops connections beyond a limit, so that unfinished handshakes cannot use up the memory', async () => {
    await serve(['--tls'])
    const sockets: net.Socket[] = []
    try {
      while (sockets.length < 257) {
        sockets.push(net.connect(Number(new URL(origin).port), '127.0.0.1'))
        await once(sockets.at(-1)!, 'connect')
      }

      await once(sockets.at(-1)!.resume(), 'close')
      sockets[0]!.write('GET /login HTTP/1.0\r\n\r\n')
      expect(await text(sockets[0]!)).to.contain('this port uses TLS')
    } finally {
      for (const socket of sockets) socket.destroy()
    }
  })

  it('serves the certificate of --tls-cert, and refuses a key that does not belong to it', async () => {
    const [own, other] = [await makeCertificate('own'), await makeCertificate('other')]
    home.write('cert.pem', own.cert)
    home.write('key.pem', own.key)
    const flags = ['--tls-cert', path.join(home.path, 'cert.pem'), '--tls-key', path.join(home.path, 'key.pem')]
    await serve(flags)
    expect(await status('/', {ca: own.cert})).to.equal(401)
    await stop()
    home.write('key.pem', other.key)
    const {exitCode, stderr} = await runCommand(['autopilot', 'serve', ...flags], {configDir: home.path})
    expect([exitCode, stderr.includes('does not match the certificate')]).to.deep.equal([2, true])
  })

  it('install passes --read-only and the TLS flags to the daemon', async () => {
    const argv = ['autopilot', 'install', '--dry-run', '--read-only', '--no-tls']
    expect((await runCommand(argv, {configDir: home.path})).stdout).to.contain('--read-only --no-tls')
  })
})
