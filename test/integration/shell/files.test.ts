import {createHash} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import {shellWord} from '../../../src/domain/text/shell-words.js'
import {useHomelab, type CommandOptions} from '../../helpers/fixture.js'
import {thisMachine} from '../../helpers/guests/guest-system.js'
import {fakeSsh, type FakeSsh} from '../../helpers/network/fake-ssh.js'
import {RELEASES} from '../../helpers/proxmox/releases.js'

const EVERY_BYTE = Buffer.from(Array.from({length: 256}, (_, i) => i))
const sha256 = (bytes: Uint8Array): string => createHash('sha256').update(bytes).digest('hex')

/** Bytes without a pattern. */
function noise(length: number): Buffer {
  const bytes = Buffer.alloc(length)
  for (let i = 0, x = 1; i < length; i++) {
    x = (x * 1_103_515_245 + 12_345) % 2_147_483_648
    bytes[i] = x >> 16
  }

  return bytes
}

for (const pveVersion of RELEASES) {
  describe(`files on ${pveVersion}`, () => {
    const homelab = useHomelab({
      cluster: {pveVersion},
      shared: true,
      defaults: () => ({env: ssh.env, cwd: path.join(folder, 'here')}),
    })
    let ssh: FakeSsh
    let folder: string

    before(() => {
      homelab.cluster.simulator.world.guestSystem = thisMachine
    })
    beforeEach(() => {
      homelab.cluster.intercept = undefined
      homelab.cluster.requests.length = 0
      ssh = fakeSsh()
      folder = fs.mkdtempSync(path.join(homelab.folder.path, 'files-'))
      fs.mkdirSync(path.join(folder, 'here'))
      fs.mkdirSync(path.join(folder, 'guest'))
    })
    afterEach(() => ssh.remove())

    const here = (name: string) => path.join(folder, 'here', name)
    const guest = (name: string) => path.join(folder, 'guest', name)
    const files = () => fs.readdirSync(path.join(folder, 'guest')).concat(fs.readdirSync(path.join(folder, 'here')))

    for (const [kind, name] of [
      ['vm', 'db'],
      ['lxc', 'dns'],
    ] as const) {
      describe(kind, () => {
        it('file push keeps the executable bit, and creates parent folders on request', async () => {
          fs.writeFileSync(here('script'), 'true', {mode: 0o755})
          fs.writeFileSync(here('text'), 'text')
          const push = (file: string, flags = '', options?: CommandOptions) =>
            homelab.run(`${kind} file push ${name} ${file} ${shellWord(guest('a/$b c/'))} ${flags}`, options)
          await push('script', '', {exitCode: 5})
          await push('script', '--parents')
          await push('text')
          expect(fs.statSync(guest('a/$b c/script')).mode & 0o100).to.equal(0o100)
          expect(fs.statSync(guest('a/$b c/text')).mode & 0o111).to.equal(0)
        })

        it('file push and pull copy every byte', async () => {
          fs.writeFileSync(here('a'), EVERY_BYTE)
          const pushed = await homelab.json(`${kind} file push ${name} a ${guest('b')}`)
          expect(pushed).to.include({name, local: 'a', remote: guest('b'), bytes: 256})
          expect(fs.readFileSync(guest('b')).equals(EVERY_BYTE)).to.equal(true)
          const pulled = await homelab.json(`${kind} file pull ${name} ${guest('b')} c`)
          expect(pulled).to.include({bytes: 256, local: here('c')})
          expect(fs.readFileSync(here('c')).equals(EVERY_BYTE)).to.equal(true)
        })

        it('reads stdin and writes stdout for -, and into folders', async () => {
          await homelab.run(`${kind} file push ${name} - ${guest('in')}`, {stdin: Buffer.from('text\n')})
          expect(await homelab.run(`${kind} file pull ${name} ${guest('in')} -`)).to.include({stdout: 'text\n'})
          await homelab.run(`${kind} file pull ${name} ${guest('in')} .`)
          expect(fs.readFileSync(here('in'), 'utf8')).to.equal('text\n')
          await homelab.run(`${kind} file push ${name} in ${guest('')}/`)
          await homelab.run(`${kind} file push ${name} - ${guest('')}/`, {exitCode: 2})
        })

        it('copies large files, and empty ones, and those with odd names', async () => {
          const large = noise(200_000)
          for (const [file, content] of [
            ['large', large],
            ['empty', Buffer.alloc(0)],
            ["it's — ünïcode $HOME", large.subarray(0, 100)],
          ] as const) {
            fs.writeFileSync(here('source'), content)
            await homelab.run(`${kind} file push ${name} source ${shellWord(guest(file))}`)
            expect(sha256(fs.readFileSync(guest(file)))).to.equal(sha256(content))
            await homelab.run(`${kind} file pull ${name} ${shellWord(guest(file))} target`)
            expect(sha256(fs.readFileSync(here('target')))).to.equal(sha256(content))
          }

          expect(files().filter((file) => file.includes('.homelab-'))).to.deep.equal([])
        })

        it('file push and pull keep the mode of an existing file', async () => {
          fs.writeFileSync(guest('x'), 'old', {mode: 0o600})
          fs.writeFileSync(here('x'), noise(50_000))
          await homelab.run(`${kind} file push ${name} x ${guest('x')}`)
          expect(fs.statSync(guest('x')).mode & 0o777).to.equal(0o600)
          fs.writeFileSync(here('y'), 'old', {mode: 0o640})
          await homelab.run(`${kind} file pull ${name} ${guest('x')} y`)
          expect(fs.statSync(here('y')).mode & 0o777).to.equal(0o640)
        })

        it('leaves the local file alone when there is nothing to pull', async () => {
          fs.writeFileSync(here('x'), 'old')
          const failed = await homelab.json(`${kind} file pull ${name} ${guest('none')} x`, {exitCode: 5})
          expect(failed.error.details).to.include({reason: 'no-such-file'})
          expect(files()).to.deep.equal(['x'])
          expect(fs.readFileSync(here('x'), 'utf8')).to.equal('old')
        })

        it('invalid paths are reported before any request', async () => {
          await homelab.run(`${kind} file push ${name} nothing /tmp/x`, {exitCode: 5})
          await homelab.run(`${kind} file push ${name} . /tmp/x`, {exitCode: 2})
          await homelab.run(`${kind} file pull ${name} etc/hosts x`, {exitCode: 2})
          await homelab.run(`${kind} file pull ${name} /etc/hosts - --json`, {exitCode: 2})
          expect(homelab.cluster.requests).to.deep.equal([])
        })

        it('says that a folder of the guest is missing', async () => {
          fs.writeFileSync(here('x'), noise(60_000))
          await homelab.run(`${kind} file push ${name} x ${guest('no/such/file')} --json`, {exitCode: 5})
        })
      })
    }

    it('refuses to push more than the agent can take, before anything is sent', async () => {
      fs.writeFileSync(here('x'), '')
      fs.truncateSync(here('x'), 16 * 2 ** 20 + 1)
      const failed = await homelab.json(`vm file push db x ${guest('x')}`, {exitCode: 8})
      expect(failed.error).to.nested.include({exitCode: 8, 'details.reason': 'file-too-large'})
      expect(homelab.cluster.requests.every(({method}) => method === 'GET')).to.equal(true)
    })

    it('a file that the agent truncates is refused, and no partial file remains', async () => {
      fs.writeFileSync(guest('x'), '')
      fs.truncateSync(guest('x'), 16 * 2 ** 20 + 1)
      const failed = await homelab.json(`vm file pull db ${guest('x')} x`, {exitCode: 8})
      expect(failed.error).to.nested.include({exitCode: 8, 'details.reason': 'file-too-large'})
      expect(files()).to.deep.equal(['x'])
    })

    it('a small file takes one request, and a large one is sent in chunks', async () => {
      const writes = () =>
        homelab.cluster.requests.filter(({method}) => method === 'POST').map((sent) => sent.path.split('/').at(-1))
      fs.writeFileSync(here('x'), noise(42 * 1024))
      await homelab.run(`vm file push db x ${guest('x')}`)
      expect(writes()).to.deep.equal(['file-write'])
      homelab.cluster.requests.length = 0
      fs.writeFileSync(here('x'), noise(42 * 1024 + 1))
      const pushed = await homelab.json(`vm file push db x ${guest('x')}`)
      expect(pushed).to.include({via: 'exec', sha256: sha256(fs.readFileSync(here('x')))})
      expect(writes()).to.deep.equal(['exec', 'exec', 'exec', 'exec'])
    })

    it('a lost chunk leaves only the old file', async () => {
      fs.writeFileSync(guest('x'), 'old')
      fs.writeFileSync(here('x'), noise(100_000))
      let count = 0
      homelab.cluster.intercept = ({method}) => (method === 'POST' && ++count === 3 ? {drop: 'before'} : undefined)
      await homelab.run(`vm file push db x ${guest('x')} --json`, {exitCode: 12})
      expect(fs.readFileSync(guest('x'), 'utf8')).to.equal('old')
      expect(fs.readdirSync(path.join(folder, 'guest'))).to.deep.equal(['x'])
    })
  })
}

describe('files in simulated guests', () => {
  const homelab = useHomelab({cluster: {pveVersion: '9.3'}, shared: true})

  it('an executable file can be copied into a new folder', async () => {
    const script = path.resolve('bin/run.js')
    for (const [kind, name] of Object.entries({vm: 'db', lxc: 'dns'})) {
      await homelab.run(`${kind} file push ${name} ${shellWord(script)} /opt/new/run --parents`)
      const pulled = await homelab.run(`${kind} file pull ${name} /opt/new/run -`)
      expect(pulled.stdout).to.equal(fs.readFileSync(script, 'utf8'))
    }
  })
})
