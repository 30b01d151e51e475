import {execFileSync, spawn} from 'node:child_process'
import {createHash} from 'node:crypto'
import {once} from 'node:events'
import fs from 'node:fs'
import http from 'node:http'
import type {AddressInfo} from 'node:net'
import os from 'node:os'
import path from 'node:path'
import {text} from 'node:stream/consumers'
import {gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {installScript} from '../../scripts/release/install-script.mjs'

const RELEASE = '/ann/homelab/releases/download/v1.2.3/'
const AMD64 = 'homelab-linux-amd64.xz'
const ARM64 = 'homelab-linux-arm64.xz'
/** The only real programs on the script's PATH. */
const PROGRAMS = ['chmod', 'cmp', 'curl', 'grep', 'ldd', 'mkdir', 'mktemp', 'mv', 'rm', 'sha256sum', 'wget', 'xz']

const locate = (program: string) => execFileSync('sh', ['-c', `command -v ${program}`], {encoding: 'utf8'}).trim()
const archiveOf = (commands: string) => execFileSync('xz', ['-0'], {input: `#!/bin/sh\n${commands}\n`})

describe('install.sh @smoke', () => {
  const files = new Map<string, Buffer | string>()
  const server = http.createServer(({url = ''}, response) => {
    const [, target] = url.split('/redirect/')
    if (target !== undefined) {
      response.writeHead(302, {location: target}).end()
      return
    }

    const file = url.startsWith(RELEASE) ? files.get(url.slice(RELEASE.length)) : undefined
    response.writeHead(file === undefined ? 404 : 200).end(file)
  })
  let script: string
  let home: string
  let programs: string
  let folder: string
  let binary: string

  function publish(archives: Readonly<Record<string, Buffer>>): void {
    files.clear()
    let sums = ''
    for (const [name, archive] of Object.entries(archives)) {
      files.set(name, archive)
      sums += `${createHash('sha256').update(archive).digest('hex')}  ${name}\n`
    }

    files.set('SHA256SUMS', sums)
  }

  const remove = (program: string) => fs.rmSync(path.join(programs, program), {force: true})

  function fake(program: string, commands: string): void {
    remove(program)
    fs.writeFileSync(path.join(programs, program), `#!/bin/sh\n${commands}\n`, {mode: 0o755})
  }

  const fakeMachine = (system: string, cpu: string) => fake('uname', `[ "$1" = -s ] && echo ${system} || echo ${cpu}`)

  /** Pipes the script into `sh`, on a machine without a usable temporary folder. */
  async function install(env: NodeJS.ProcessEnv = {}, input = script) {
    const child = spawn('/bin/sh', {cwd: home, env: {HOME: home, PATH: programs, TMPDIR: '/nonexistent', ...env}})
    child.stdin.end(input)
    const [stdout, stderr] = await Promise.all([text(child.stdout), text(child.stderr), once(child, 'close')])
    return {status: child.exitCode, stderr, stdout}
  }

  async function expectInstalled(architecture: string, env?: NodeJS.ProcessEnv) {
    const outcome = await install(env)
    expect(outcome.status, outcome.stderr).to.equal(0)
    expect(execFileSync(binary, {encoding: 'utf8'})).to.equal(`homelab/1.2.3 ${architecture}\n`)
    expect(fs.readdirSync(path.dirname(binary))).to.deep.equal(['homelab'])
    return outcome
  }

  before(async () => {
    await once(server.listen(0, '127.0.0.1'), 'listening')
    script = installScript(`http://127.0.0.1:${(server.address() as AddressInfo).port}/ann/homelab`, '1.2.3')
  })
  after(() => server.close())

  beforeEach(() => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab install-'))
    programs = path.join(home, 'programs')
    folder = path.join(home, '.local/bin')
    binary = path.join(folder, 'homelab')
    fs.mkdirSync(programs)
    for (const program of PROGRAMS) fs.symlinkSync(locate(program), path.join(programs, program))

    fake('id', 'echo 1000')
    fakeMachine('Linux', 'x86_64')
    publish({[AMD64]: archiveOf('echo homelab/1.2.3 amd64'), [ARM64]: archiveOf('echo homelab/1.2.3 arm64')})
  })
  afterEach(() => fs.rmSync(home, {recursive: true, force: true}))

  it('installs in ~/.local/bin, and says how to add that folder to the PATH', async () => {
    const {stderr, stdout} = await expectInstalled('amd64')
    expect(stdout).to.contain(`Installed homelab/1.2.3 as ${binary}\n`)
    expect(stderr).to.contain(`export PATH="${folder}:$PATH"`)
  })

  it('installs the arm64 binary with wget in HOMELAB_INSTALL_DIR, without a warning if that is on the PATH', async () => {
    remove('curl')
    fakeMachine('Linux', 'aarch64')
    binary = path.join(home, 'tools/homelab')
    const {stderr} = await expectInstalled('arm64', {HOMELAB_INSTALL_DIR: 'tools/', PATH: `${programs}:${home}/tools`})
    expect(stderr).to.equal('')
  })

  for (const [cpu, architecture] of Object.entries({arm64: 'arm64', x86_64: 'amd64'})) {
    it(`installs and verifies the binary for a Mac with ${cpu}, using only the tools of macOS`, async () => {
      for (const program of ['ldd', 'sha256sum', 'wget', 'xz']) remove(program)

      for (const program of ['gzip', 'shasum']) fs.symlinkSync(locate(program), path.join(programs, program))

      fakeMachine('Darwin', cpu)
      const archive = `homelab-darwin-${architecture}.gz`
      publish({[archive]: gzipSync(`#!/bin/sh\necho homelab/1.2.3 ${architecture}\n`)})
      await expectInstalled(architecture)

      files.set(archive, gzipSync('#!/bin/sh\n'))
      expect((await install()).stderr).to.contain('does not match SHA256SUMS')
    })
  }

  it('follows a redirect with wget, but installs nothing from an HTTP address', async () => {
    remove('curl')
    const origin = `http://127.0.0.1:${(server.address() as AddressInfo).port}`
    const refused = await install({}, script.replace(origin, `${origin}/redirect/${origin}`))
    expect(refused.stderr).to.contain('redirects to an address without HTTPS')
    expect(refused.status).to.equal(1)
    expect(fs.readdirSync(folder)).to.deep.equal([])

    const followed = await install({}, script.replace(origin, `${origin}/redirect/`))
    expect(followed.status, followed.stderr).to.equal(0)
  })

  it('warns if another homelab comes first on the PATH', async () => {
    fake('homelab', 'echo old')
    const {stderr} = await expectInstalled('amd64', {PATH: `${programs}:${folder}`})
    expect(stderr).to.equal(`warning: ${programs}/homelab comes first on your PATH.\n`)
  })

  it('chooses /usr/local/bin for root', async () => {
    fake('id', 'echo 0')
    // Keeps the test out of the real folder.
    fake('mkdir', 'exit 1')
    expect((await install()).stderr).to.contain('cannot write to /usr/local/bin.')
  })

  it('replaces a binary that is running', async () => {
    fs.mkdirSync(folder, {recursive: true})
    fs.copyFileSync('/bin/sh', binary)
    const running = spawn(binary)
    await once(running, 'spawn')
    try {
      await expectInstalled('amd64')
    } finally {
      running.stdin.end()
      await once(running, 'close')
    }
  })

  it('does nothing if its own download is cut off', async () => {
    for (const end of [script.length / 2, script.lastIndexOf('verify_archive'), script.lastIndexOf('}')]) {
      await install({}, script.slice(0, end))
      expect(fs.existsSync(folder)).to.equal(false)
    }
  })

  const refusals: [string, () => unknown, string][] = [
    ['a wrong checksum', () => files.set(AMD64, archiveOf(': >ran')), 'does not match SHA256SUMS'],
    ['the checksum of another file', () => files.set(AMD64, files.get(ARM64)!), 'does not match SHA256SUMS'],
    ['an empty SHA256SUMS', () => files.set('SHA256SUMS', ''), 'does not match SHA256SUMS'],
    ['a missing archive', () => files.delete(AMD64), 'cannot download'],
    ['a full disk', () => fake('xz', 'echo "#!/bin/sh"; exit 1'), 'cannot unpack'],
    ['a binary that does not run', () => publish({[AMD64]: archiveOf('exit 126')}), 'does not run'],
    ['the CPU type kvm64', () => publish({[AMD64]: archiveOf('kill -ILL $$')}), 'to x86-64-v2-AES or host'],
    ['FreeBSD', () => fakeMachine('FreeBSD', 'amd64'), 'no standalone binary for FreeBSD'],
    ['Git Bash', () => fakeMachine('MINGW64_NT-10.0', 'x86_64'), `${RELEASE}homelab.exe`],
    ['musl', () => fake('ldd', 'echo "musl libc (x86_64)" >&2; exit 1'), 'needs glibc'],
    ['an unknown processor', () => fakeMachine('Linux', 'armv7l'), 'no standalone binary for armv7l'],
    ['a machine without xz', () => remove('xz'), 'needs xz'],
    ['a machine without curl and wget', () => ['curl', 'wget'].map(remove), 'needs curl or wget'],
  ]
  for (const [title, arrange, message] of refusals) {
    it(`installs nothing and keeps the installed binary for ${title}`, async () => {
      fs.mkdirSync(folder, {recursive: true})
      fs.writeFileSync(binary, 'old')
      arrange()
      const {status, stderr} = await install()
      expect(stderr).to.contain(message)
      expect(status).to.equal(1)
      expect(fs.readdirSync(folder)).to.deep.equal(['homelab'])
      expect(fs.readFileSync(binary, 'utf8')).to.equal('old')
      expect(fs.readdirSync(home)).not.to.include('ran')
    })
  }

  it("refuses to run without the repository's address", async () => {
    const {status, stderr} = await install({}, installScript(undefined, '1.2.3'))
    expect(stderr).to.contain('does not belong to a published release')
    expect(status).to.equal(1)
  })

  it('the release build refuses an address with shell syntax', () => {
    expect(() => installScript("https://example.org/'; reboot; '", '1.2.3')).to.throw('not the URL of a release')
  })
})
