import fs from 'node:fs'
import type {ServerResponse} from 'node:http'
import path from 'node:path'
import {expect} from 'chai'
import {ConfigFolder} from '../../helpers/cli/config-folder.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {selfSigned, type TestCertificate} from '../../helpers/network/certificate.js'
import {httpsServer, type Received, type TestServer} from '../../helpers/network/https-server.js'

describe('logging in', () => {
  let folder: ConfigFolder
  const homelab = useHomelab({
    cluster: {fixture: 'recorded'},
    shared: true,
    loggedIn: false,
    defaults: () => ({configDir: folder.path}),
  })
  beforeEach(() => {
    folder = new ConfigFolder()
    homelab.cluster.requests.length = 0
  })
  afterEach(() => folder.remove())

  const login = (flags: string, options?: CommandOptions) =>
    homelab.run(`auth login ${homelab.cluster.simulator.url} --name lab ${flags}`, options)
  const pin = () => homelab.cluster.simulator.fingerprint
  const byToken = (options?: CommandOptions) =>
    login(`--fingerprint ${pin()} --token-id ${homelab.cluster.simulator.tokenId} --secret-stdin --json`, {
      stdin: `${homelab.cluster.simulator.tokenSecret}\n`,
      ...options,
    })

  it('wraps the text about an untrusted certificate, and shows it even with --quiet', async () => {
    const {stderr} = await login('--user root@pam --quiet', {terminalWidth: 80, exitCode: 2})
    expect(stderr).to.contain('To compare the fingerprint, run on the node:\n    openssl s_client')
  })

  it('login tests the token, stores its secret separately, and never prints it', async () => {
    const {cluster} = homelab
    const outcome = await byToken()
    expect(outcome.stderr).to.equal('')
    expect(outcome.json()).to.deep.include({
      context: 'lab',
      current: true,
      url: cluster.simulator.url,
      fingerprint: pin(),
      tokenId: cluster.simulator.tokenId,
      tokenCreated: false,
      secretFile: path.join(folder.path, 'secrets/lab'),
    })
    expect(outcome.stdout + folder.read()).not.to.include(cluster.simulator.tokenSecret)
    expect(fs.readFileSync(path.join(folder.path, 'secrets/lab'), 'utf8').trim()).to.equal(
      cluster.simulator.tokenSecret,
    )

    const status = await homelab.run('auth status --json --debug')
    expect(status.json()).to.deep.include({
      context: 'lab',
      endpoint: cluster.simulator.url,
      tokenId: cluster.simulator.tokenId,
    })
    expect(status.stdout + status.stderr).not.to.include(cluster.simulator.tokenSecret)
    await homelab.run('context test lab')
    for (const file of fs.readdirSync(path.join(folder.path, 'state'), {recursive: true, withFileTypes: true})) {
      if (!file.isFile()) continue

      expect(fs.readFileSync(path.join(file.parentPath, file.name), 'utf8')).not.to.include(
        cluster.simulator.tokenSecret,
      )
    }
  })

  it('logout removes the login and its secret, and reports if there is none', async () => {
    await byToken()
    expect(await homelab.json('auth logout')).to.deep.equal({
      context: 'lab',
      changed: true,
      revoked: false,
    })
    expect(fs.readdirSync(path.join(folder.path, 'secrets'))).to.deep.equal([])
    expect(await homelab.json('auth logout')).to.deep.equal({
      context: 'lab',
      changed: false,
      revoked: false,
    })
    const status = await homelab.run('auth status', {exitCode: 4})
    expect(status.stderr).to.include(`homelab auth login ${homelab.cluster.simulator.url}`)
  })

  it('login sends nothing to a server with a different certificate, and exits with 3 and both fingerprints', async () => {
    const other = Array.from({length: 32}, () => 'AB').join(':')
    const {stdout} = await login(`--fingerprint ${other} --token-id a@pve!bb --secret-stdin --json`, {
      stdin: 'x-secret\n',
      exitCode: 3,
    })
    const {error} = JSON.parse(stdout)
    expect(error.code).to.equal('certificate-changed')
    expect(error.details).to.deep.equal({endpoint: homelab.cluster.simulator.url, expected: other, actual: pin()})
    expect(homelab.cluster.requests).to.deep.equal([])
    expect(fs.existsSync(folder.file)).to.equal(false)
  })

  it('login asks to confirm the fingerprint, and names the flag without a terminal', async () => {
    const {stderr, stdout} = await login('--token-id a@pve!bb --secret-env X', {exitCode: 2})
    expect(stdout).to.equal('')
    expect(stderr).to.include(`SHA-256 fingerprint  ${pin()}`).and.to.include(`--fingerprint ${pin()}`)
    expect(homelab.cluster.requests).to.deep.equal([])
  })

  it('writes nothing when the server refuses the login: exit 4', async () => {
    const wrong = '00000000-0000-4000-8000-000000000000'
    const {stderr} = await login(
      `--fingerprint ${pin()} --token-id ${homelab.cluster.simulator.tokenId} --secret-stdin`,
      {stdin: `${wrong}\n`, exitCode: 4},
    )
    expect(stderr).not.to.include(wrong)
    expect(fs.existsSync(folder.file)).to.equal(false)
    expect(fs.existsSync(path.join(folder.path, 'secrets'))).to.equal(false)
  })

  it('a password login does not offer a token without a terminal', async () => {
    const outcome = await login(`--fingerprint ${pin()} --user root@pam --secret-stdin --json`, {stdin: 'rootpw123\n'})
    expect(outcome.json()).to.deep.include({user: 'root@pam', tokenCreated: false})
    expect(folder.read())
      .to.include('user: root@pam')
      .and.to.include('passwordFile: secrets/lab')
      .and.not.to.include('rootpw123')
    expect(await homelab.json('auth status')).to.deep.include({user: 'root@pam'})
  })

  it('login creates no token on the server if its secret could not be stored', async () => {
    folder.write('secrets', 'a file where the folder should be')
    await login(`--fingerprint ${pin()} --user root@pam --create-token --secret-stdin --json`, {
      stdin: 'rootpw123\n',
      exitCode: 78,
    })
    expect(homelab.cluster.requests.filter(({path}) => path.includes('/token/'))).to.deep.equal([])
  })

  it('a wrong password is reported without further details', async () => {
    const {stderr} = await login(`--fingerprint ${pin()} --user root@pam --secret-stdin`, {
      stdin: 'rootpw124\n',
      exitCode: 4,
    })
    expect(stderr).to.equal(
      'error: wrong user name or password\nhint: The user name includes its realm, e.g. root@pam or admin@pve\n',
    )
  })

  it('login stores a reference to the secret instead of the secret', async () => {
    const env = {LAB_SECRET: homelab.cluster.simulator.tokenSecret}
    await login(
      `--fingerprint ${pin()} --token-id ${homelab.cluster.simulator.tokenId} --secret-env LAB_SECRET --json`,
      {env},
    )
    expect(folder.read()).to.include('secretEnv: LAB_SECRET')
    expect(fs.existsSync(path.join(folder.path, 'secrets'))).to.equal(false)
    await homelab.run('auth status', {env})
    await homelab.run('auth status', {exitCode: 78})
  })

  it('login reuses a context of the same cluster, but never one of another cluster', async () => {
    await byToken()
    folder.write('config.yaml', `${folder.read()}# a remark\n`)
    await byToken()
    expect(folder.read()).to.include('# a remark')
    folder.write('config.yaml', 'contexts: {lab: {endpoints: [other.lan]}}\n')
    const {stderr} = await byToken({exitCode: 6})
    expect(stderr).to.include('context lab already exists for another cluster')
    expect(folder.read()).to.equal('contexts: {lab: {endpoints: [other.lan]}}\n')
  })

  for (const place of ['its own file', 'the config file']) {
    it(`login keeps the secret of a replaced token that was in ${place}`, async () => {
      const {tokenSecret} = homelab.cluster.simulator
      await byToken()
      expect((await byToken()).stderr).to.equal('')
      if (place === 'the config file') {
        folder.write('config.yaml', folder.read().replace('secretFile: secrets/lab', `secret: ${tokenSecret}`))
      }

      const {stderr} = await login(`--fingerprint ${pin()} --user root@pam --no-create-token --secret-stdin`, {
        stdin: 'rootpw123\n',
      })
      expect(stderr).not.to.contain(tokenSecret)
      const copy = /is kept in (\S+)/.exec(stderr)![1]!
      expect(fs.readFileSync(copy, 'utf8')).to.equal(`${tokenSecret}\n`)
      expect(fs.statSync(copy).mode & 0o777).to.equal(0o600)
    })
  }

  it('login rejects conflicting flags and invalid addresses before any request', async () => {
    await homelab.run('auth login http://pve1.lan --user a@pam', {exitCode: 2})
    await login('--token-id a@pve!bb --secret-env X --role PVEAdmin', {exitCode: 2})
    await login('--user a@pam --no-create-token --role PVEAdmin', {exitCode: 2})
    await login('--name ../x', {exitCode: 2})
    expect(homelab.cluster.requests).to.deep.equal([])
  })
})

describe('logging in with a new API token', () => {
  const SECRET = '0f0f0f0f-aaaa-4bbb-8ccc-123456789abc'
  const homelab = useHomelab({cluster: 'manual', loggedIn: false})
  let server: TestServer
  let answers: Record<string, (response: ServerResponse) => void>
  const data = (value: unknown) => (response: ServerResponse) => {
    response.setHeader('content-type', 'application/json;charset=UTF-8')
    response.end(JSON.stringify({data: value}))
  }

  const refuse = (response: ServerResponse) => {
    response.writeHead(403, {'content-type': 'application/json;charset=UTF-8'})
    response.end(JSON.stringify({data: null, message: 'Permission check failed (/, Permissions.Modify)\n'}))
  }

  let certificate: TestCertificate

  before(async () => {
    certificate = await selfSigned('127.0.0.1')
  })

  beforeEach(async () => {
    answers = {
      'GET /access/permissions': data({'/': {'VM.Audit': 1}}),
      'GET /version': data({release: '8.4', repoid: 'x', version: '8.4.1'}),
      'POST /access/ticket': data({
        CSRFPreventionToken: 'csrf',
        ticket: 'PVE:root@pam:00000000::sig',
        username: 'root@pam',
      }),
      'POST /access/users/root@pam/token/homelab': data({
        'full-tokenid': 'root@pam!homelab',
        info: {privsep: '0'},
        value: SECRET,
      }),
      'DELETE /access/users/root@pam/token/homelab': data(null),
      'PUT /access/acl': data(null),
      'GET /cluster/status': data([]),
      'GET /nodes': data([{node: 'pve1', ssl_fingerprint: certificate.fingerprint}]),
    }
    server = await httpsServer(certificate, (request, response) => {
      const answer = answers[nameOf(request)]
      if (answer) answer(response)
      else response.writeHead(501).end()
    })
  })
  afterEach(() => server.close())

  const nameOf = ({method, url}: Received) =>
    `${method} ${decodeURIComponent(url.replace('/api2/json', '').replace(/\?.*/, ''))}`
  const stdin = 'rootpw-hunter2\n'
  const loginLine = (flags: string) =>
    `auth login ${server.url} --name lab --fingerprint ${certificate.fingerprint} --user root@pam --secret-stdin --json --debug ${flags}`
  const login = (flags: string, options?: CommandOptions) => homelab.run(loginLine(flags), {stdin, ...options})
  const bodyOf = (name: string) =>
    Object.fromEntries(new URLSearchParams(server.received.find((request) => nameOf(request) === name)?.body))

  it("login creates a token with its user's privileges, and stores it instead of the password", async () => {
    const outcome = await login('--create-token')
    expect(outcome.json()).to.deep.include({tokenId: 'root@pam!homelab', tokenCreated: true})
    expect(bodyOf('POST /access/users/root@pam/token/homelab')).to.deep.include({privsep: '0'})
    expect(server.received.map((request) => nameOf(request))).not.to.include('PUT /access/acl')
    expect(fs.readFileSync(path.join(homelab.folder.path, 'secrets/lab'), 'utf8')).to.equal(`${SECRET}\n`)
    const seen = outcome.stdout + outcome.stderr + homelab.folder.read()
    expect(seen).not.to.include(SECRET).and.not.to.include('hunter2')
  })

  it('login creates a token with separate privileges, and grants it the role', async () => {
    await login('--role PVEVMAdmin')
    expect(bodyOf('POST /access/users/root@pam/token/homelab')).to.deep.include({privsep: '1'})
    expect(bodyOf('PUT /access/acl')).to.deep.equal({
      path: '/',
      propagate: '1',
      roles: 'PVEVMAdmin',
      tokens: 'root@pam!homelab',
    })
  })

  it('removes the token again when the role cannot be granted', async () => {
    answers['PUT /access/acl'] = refuse
    await login('--role PVEVMAdmin', {exitCode: 4})
    expect(server.received.map((request) => nameOf(request))).to.include('DELETE /access/users/root@pam/token/homelab')
    expect(fs.existsSync(homelab.folder.file)).to.equal(false)
  })

  it('login names the leftover token if it cannot be removed, and exits with 12', async () => {
    answers['PUT /access/acl'] = refuse
    answers['DELETE /access/users/root@pam/token/homelab'] = refuse
    const outcome = await login('--role PVEVMAdmin', {exitCode: 12})
    expect(outcome.json().error.hint).to.include("homelab proxmox token delete 'root@pam!homelab'")
  })
  it('login removes the token if the login cannot be saved, or explains how to remove it', async () => {
    const created = answers['POST /access/users/root@pam/token/homelab']!
    answers['POST /access/users/root@pam/token/homelab'] = (response) => {
      homelab.folder.write('config.yaml', 'contexts: [')
      created(response)
    }

    const removal = 'DELETE /access/users/root@pam/token/homelab'
    const removed = await login('--create-token', {exitCode: 78})
    expect(server.received.map((request) => nameOf(request)).at(-1)).to.equal(removal)
    expect(removed.stdout).not.to.include('api delete')
    fs.rmSync(homelab.folder.file)
    answers[removal] = refuse
    const left = await login('--create-token', {exitCode: 78})
    expect(left.json().error.hint).to.include("homelab proxmox token delete 'root@pam!homelab'")
  })

  it('login explains how to remove a token whose secret never arrived', async () => {
    const creation = 'POST /access/users/root@pam/token/homelab'
    const removal = "homelab proxmox token delete 'root@pam!homelab'"
    answers[creation] = (response) => response.destroy()
    expect((await login('--create-token', {exitCode: 12})).json().error.hint).to.include(removal)
    const running = homelab.start(loginLine('--create-token'), {stdin})
    answers[creation] = () => running.signal('SIGINT')
    const interrupted = await running
    expect(interrupted.exitCode).to.equal(130)
    expect(interrupted.json().error.hint).to.include(removal)
  })

  it('bidirectional control characters in certificate names are escaped', async () => {
    const hostile = await httpsServer(await selfSigned('x\u202Enal.1evp'), () => {})
    const {stderr} = await homelab.run(`auth login ${hostile.url} --user root@pam`, {exitCode: 2})
    await hostile.close()
    expect(stderr).to.include('CN=x\\u{202e}nal.1evp').and.not.to.include('\u202E')
  })

  it('--debug escapes terminal sequences in server responses', async () => {
    answers['GET /version'] = (response) => response.writeHead(200, 'OK\u009B31m').end('{"data":{}}')
    const {fingerprint} = certificate
    const env = {HOMELAB_ENDPOINTS: server.url, HOMELAB_FINGERPRINT: fingerprint, HOMELAB_TOKEN_ID: 'a@pve!bb'}
    const {stderr} = await homelab.run('api get /version --debug', {
      env: {...env, HOMELAB_TOKEN_SECRET: SECRET},
      stripAnsi: false,
    })
    expect(stderr).to.include('200 OK\\x9b31m').and.not.to.include('\u009B')
  })

  it('uses learned endpoints only where no other user could have written them', async () => {
    await login('--create-token')
    const other = await httpsServer(certificate, (request, response) => answers[nameOf(request)]?.(response))
    await server.close()
    const [name = ''] = fs.readdirSync(path.join(homelab.folder.path, 'state/endpoints'))
    const {fingerprint} = certificate
    const nodes = {pve2: {endpoint: other.url, fingerprint}, pve3: {endpoint: 'https://127.0.0.1:1', fingerprint}}
    const status = async (mode: number) => {
      homelab.folder.write(`state/endpoints/${name}`, JSON.stringify({anchor: fingerprint, nodes}), mode)
      return (await homelab.start('auth status')).exitCode
    }

    const [open, sent, own] = [await status(0o666), other.received.length, await status(0o600)]
    await other.close()
    expect([open, sent, own]).to.deep.equal([3, 0, 0])
  })
})
