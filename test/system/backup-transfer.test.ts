import {spawnSync} from 'node:child_process'
import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {setTimeout} from 'node:timers/promises'
import {expect} from 'chai'
import {volumeFileName} from '../../src/domain/backup/archive.js'
import {withUploadMark} from '../../src/domain/backup/upload-mark.js'
import {nodeCommand} from '../../src/domain/shell/node-commands.js'
import {shellLine} from '../../src/domain/text/shell-words.js'
import {startNodeSshd, type NodeSshd} from '../helpers/network/node-sshd.js'
import {startCluster, type TestCluster} from '../helpers/proxmox/cluster.js'

const DATA = randomBytes(8 * 2 ** 20)
const NOTES = `é '$(false)'\nsecond line`
const sha256 = (data: Buffer | string) => createHash('sha256').update(data).digest('hex')
/** Kills the server's end of the SSH connection. */
const CUT = `pid=$$; until grep -q ^sshd /proc/$pid/comm; do pid=$(cut -d' ' -f4 /proc/$pid/stat); done; kill -9 $pid`

describe('backup download and upload through a real SSH server', () => {
  let cluster: TestCluster
  let node: NodeSshd
  let name: string
  const at = (...parts: string[]) => path.join(node.home, ...parts)
  const files = (folder: string) => fs.readdirSync(at(folder)).sort()
  const start = (...words: string[]) => cluster.run(['backup', ...words, '--json'], {cwd: at('laptop'), env: node.env})
  async function run(exitCode: number, ...words: string[]) {
    const outcome = await start(...words)
    expect(outcome.exitCode, outcome.stdout + outcome.stderr).to.equal(exitCode)
    return outcome.json()
  }

  /** Replaces a program of the node for one call. */
  const once = (program: string, script: string) => node.program(`bin/${program}`, `rm "$0"\n${script}`)
  const expectIntact = (folder: string) => expect(sha256(fs.readFileSync(at(folder, name)))).to.equal(sha256(DATA))
  async function untilWritten(file: string): Promise<void> {
    while (!fs.statSync(file, {throwIfNoEntry: false})?.size) await setTimeout(10)
  }

  beforeEach(async () => {
    cluster = await startCluster({fixture: 'home'})
    node = await startNodeSshd('pve')
    for (const folder of ['backup', 'laptop']) fs.mkdirSync(at(folder))
  })
  afterEach(async () => {
    node.stop()
    await cluster.stop()
  })

  describe('download', () => {
    const download = (exitCode: number) => run(exitCode, 'download', `local:backup/${name}`)

    beforeEach(async () => {
      name = volumeFileName((await run(0, 'run', 'pihole', '--storage', 'local', '--notes', NOTES)).volume)
      fs.writeFileSync(at('backup', name), DATA)
    })

    it('continues after a cut connection, and then changes nothing', async () => {
      once('tail', `head -c 5000000; ${CUT}`)
      await download(7)
      expect(files('laptop')).to.deep.equal([`${name}.part`])
      const resumedBytes = fs.statSync(at('laptop', `${name}.part`)).size
      expect(resumedBytes).to.be.within(1, 5_000_000)
      expect(await download(0)).to.include({changed: true, resumedBytes, sha256: sha256(DATA)})
      expectIntact('laptop')
      expect(fs.readFileSync(at('laptop', `${name}.notes`), 'utf8')).to.equal(NOTES)
      expect(files('laptop').map((file) => fs.statSync(at('laptop', file)).mode & 0o777)).to.deep.equal([0o600, 0o600])
      expect(await download(0)).to.include({changed: false, sha256: sha256(DATA)})
    })

    it('continues after Ctrl-C', async () => {
      once('tail', `head -c 100000; while [ -d ${node.home} ]; do sleep 0.1; done`)
      const running = start('download', `local:backup/${name}`)
      await untilWritten(at('laptop', `${name}.part`))
      running.signal('SIGINT')
      expect((await running).exitCode).to.equal(130)
      expect((await running).stderr)
        .to.contain(`${name}.part`)
        .and.contain('run the command again')
      expect((await download(0)).resumedBytes).to.be.within(1, 100_000)
      expectIntact('laptop')
    })

    for (const [fault, script] of Object.entries({changed: 'tr a b', missing: 'tr -d a', endless: 'yes'})) {
      it(`fails for ${fault} bytes, and succeeds when repeated`, async () => {
        once('tail', script)
        await download(10)
        expect(files('laptop')).to.deep.equal([])
        await download(0)
        expectIntact('laptop')
      })
    }

    it('explains a login shell that prints text', async () => {
      once('stat', 'echo Welcome; stat "$@"')
      expect((await download(8)).error.hint).to.contain('.bashrc')
    })
  })

  describe('upload', () => {
    const upload = (exitCode: number) => run(exitCode, 'upload', name, '--storage', 'local')

    beforeEach(() => {
      name = 'vzdump-qemu-100-2026_01_31-03_30_00.vma.zst'
      fs.writeFileSync(at('laptop', name), DATA)
      fs.writeFileSync(at('laptop', `${name}.notes`), NOTES)
    })

    it('protects and marks the archive before it gets its name, without following links', async () => {
      const companions = [`${name}.notes`, `${name}.protected`]
      node.program('bin/mv', `find ${at('backup')} -maxdepth 1 -type f -printf '%f\\n' >${at('before')}; /bin/mv "$@"`)
      for (const file of [...companions, `${name}.tmp`]) fs.symlinkSync(at('attacked'), at('backup', file))

      expect(await upload(0)).to.include({changed: true, sha256: sha256(DATA)})
      expect(fs.readFileSync(at('before'), 'utf8').trim().split('\n')).to.have.members(companions)
      expect(files('backup')).to.deep.equal([name, ...companions])
      expect(fs.readFileSync(at('backup', `${name}.notes`), 'utf8')).to.equal(withUploadMark(NOTES))
      expect(fs.existsSync(at('attacked'))).to.equal(false)
      expect(await upload(0)).to.include({changed: false, sha256: sha256(DATA)})
    })

    for (const [fault, script, exitCode] of [
      ['a cut connection', `head -c 100000; ${CUT}`, 7],
      ['a full disk', 'head -c 100000; cat >/dev/full', 7],
      ['changed bytes', 'tr a b', 10],
      ['missing bytes', 'tr -d a', 10],
    ] as const) {
      it(`leaves nothing after ${fault}, and succeeds when repeated`, async () => {
        once('cat', script)
        await upload(exitCode)
        expect(files('backup')).to.deep.equal([])
        await upload(0)
        expectIntact('backup')
      })
    }

    it('leaves nothing after Ctrl-C', async () => {
      once('cat', `head -c 100000; while [ -d ${node.home} ]; do sleep 0.1; done`)
      const running = start('upload', name, '--storage', 'local')
      await untilWritten(at('backup', `${name}.tmp`))
      running.signal('SIGINT')
      expect((await running).exitCode).to.equal(130)
      expect(files('backup')).to.deep.equal([])
    })

    it('neither replaces nor marks a backup that appears during the upload', async () => {
      once('cat', `cat; echo other >${at('backup', name)}`)
      await upload(6)
      expect(files('backup')).to.deep.equal([name])
      expect(fs.readFileSync(at('backup', name), 'utf8')).to.equal('other\n')
    })

    it('stores nothing if the notes with the mark are cut off', () => {
      fs.writeFileSync(at('backup', `${name}.tmp`), DATA)
      const command = nodeCommand('publishUpload', `local:backup/${name}`, sha256(DATA), sha256(NOTES))
      spawnSync(at('client/ssh'), ['127.0.0.1', shellLine(command)], {input: ''})
      expect(files('backup')).to.deep.equal([])
    })

    it('sends nothing to a machine with another name', async () => {
      once('hostname', 'echo nas')
      await upload(4)
      expect(files('backup')).to.deep.equal([])
    })
  })
})
