import {execFileSync} from 'node:child_process'
import {createHash} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import {Transfer} from '../../../../../src/autopilot/core/programs/progress.js'
import {withoutProcessIds} from '../../../../../src/autopilot/core/programs/tar-format.js'
import {listTar, packingProgram, type ArchivedFile} from '../../../../../src/autopilot/core/programs/tar.js'
import {tarStream} from '../../../../../src/autopilot/platforms/files/tar-stream.js'
import {expectOk} from '../../../../helpers/result.js'

const SPARSE_NAMES = ['disk.img', 'größe.img', `${'long'.repeat(40)}.img`, `${'d'.repeat(72)}/disk.img`]

function inChunks(data: Buffer, size: number): Readable {
  const count = Math.ceil(data.length / size)
  return Readable.from(Array.from({length: count}, (_, index) => data.subarray(index * size, (index + 1) * size)))
}

async function list(archive: Buffer, chunkBytes = 65_536): Promise<ArchivedFile[]> {
  const files: ArchivedFile[] = []
  await listTar(inChunks(archive, chunkBytes), (file) => void files.push(file))
  return files
}

function problemOf(archive: Buffer): Promise<string> {
  return list(archive).then(
    () => 'none',
    ({message}: Error) => message,
  )
}

function sha256(file: string): string {
  return createHash('sha256').update(fs.readFileSync(file)).digest('hex')
}

describe('tar streams', () => {
  let root: string
  const at = (...names: string[]) => path.join(root, ...names)
  const tar = (...args: string[]) => execFileSync('tar', ['--create', `--directory=${root}`, ...args])

  async function pack(env = process.env): Promise<Buffer> {
    let archive = Buffer.alloc(0)
    const stream = tarStream(packingProgram({exclude: [], paths: ['/data']}, [], root), new Programs(env))
    const read = await stream.read(async (bytes) => {
      archive = await buffer(bytes)
    })
    expect(expectOk(read)).to.deep.equal([])
    return archive
  }

  beforeEach(() => {
    root = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-tar-'))
    for (const name of SPARSE_NAMES) {
      fs.mkdirSync(path.dirname(at('data', name)), {recursive: true})
      fs.writeFileSync(at('data', name), name)
      fs.truncateSync(at('data', name), 2 ** 20)
      fs.appendFileSync(at('data', name), 'end')
    }

    fs.writeFileSync(at('data/a.txt'), 'text')
    fs.writeFileSync(at('data/empty'), '')
    fs.linkSync(at('data/a.txt'), at('data/b.txt'))
    fs.symlinkSync('target/'.repeat(30), at('data/symlink'))
  })

  afterEach(() => fs.rmSync(root, {recursive: true}))

  it('gives the same bytes for unchanged files, although their access and change times differ', async () => {
    fs.utimesSync(at('data/a.txt'), 1000, 5000)
    const first = await pack()
    fs.utimesSync(at('data/a.txt'), 2000, 5000)
    expect((await pack()).equals(first)).to.equal(true)
  })

  it('restores sparse files under their own names, and leaves an archive inside the archive unchanged', async () => {
    fs.writeFileSync(at('data/inner.tar'), tar('--format=posix', '--sparse', 'data/disk.img'))
    fs.mkdirSync(at('restored'))
    const archive = await pack()
    execFileSync('tar', ['--extract', `--directory=${at('restored')}`], {input: archive})
    const listed = new Map((await list(archive)).map((file) => [file.path, file.sha256]))
    for (const name of [...SPARSE_NAMES, 'inner.tar']) {
      expect(sha256(at('restored/data', name))).to.equal(sha256(at('data', name)))
      expect(listed.get(`/data/${name}`)).to.equal(sha256(at('data', name)))
    }
  })

  it('works with a version of tar that cannot sort', async () => {
    const real = execFileSync('sh', ['-c', 'command -v tar']).toString().trim()
    const script = `case "$*" in *--sort*) echo "tar: unrecognized option '--sort=name'" >&2; exit 64;; esac; exec ${real} "$@"`
    fs.writeFileSync(at('tar'), `#!/bin/sh\n${script}\n`, {mode: 0o755})
    // The order decides which name of a hard link gets the contents.
    fs.rmSync(at('data/b.txt'))
    const unsorted = await pack({PATH: `${root}:${process.env['PATH']}`})
    expect(await list(unsorted)).to.have.deep.members(await list(await pack()))
  })

  it('lists the same files in the GNU and POSIX formats, however the stream is divided', async () => {
    fs.utimesSync(at('data/empty'), new Date(-86_400_000), new Date(-86_400_000))
    const expected = await list(await pack())
    expect(expected.find((file) => file.path === '/data/b.txt')).to.include({type: 'link', link: './data/a.txt'})
    expect(expected.find((file) => file.path === '/data/empty')).to.include({sizeBytes: 0, modifiedAt: -86_400})
    expect(await list(await pack(), 7)).to.deep.equal(expected)
    const gnu = execFileSync('tar', ['-c', '--format=gnu', '--sort=name', '-C', root, './data'], {maxBuffer: 2 ** 24})
    expect(await list(gnu, 1000)).to.deep.equal(expected)
  })

  it('lets other work run while it reads a hole, and stops if that work interrupts it', async () => {
    fs.writeFileSync(at('holes'), '')
    fs.truncateSync(at('holes'), 2 ** 30)
    const archive = tar('--format=posix', '--sparse', 'holes')
    const interruption = new AbortController()
    setImmediate(() => interruption.abort(new Error('interrupted')))

    expect(await new Transfer(interruption.signal).run(() => problemOf(archive))).to.equal('interrupted')
  })

  it('rejects an archive that is cut off, even after a file that ends with zeros', async () => {
    fs.writeFileSync(at('zeros'), Buffer.alloc(2048))
    const archive = tar('--format=ustar', 'zeros', 'data/a.txt')
    for (const bytes of [100, 2048, 2560, 3584, 4096]) {
      expect(await problemOf(archive.subarray(0, bytes))).to.equal('the end of the archive is missing')
    }

    expect(await problemOf(archive)).to.equal('none')
  })

  it('rejects a damaged header, and passes data that is no archive on unchanged', async () => {
    const archive = tar('--format=posix', 'data/a.txt').fill('x', 1024, 1030)
    expect(await problemOf(archive)).to.equal('invalid tar header')
    for (const data of [archive, archive.subarray(0, 700)]) {
      expect((await buffer(withoutProcessIds(inChunks(data, 300)))).equals(data)).to.equal(true)
    }
  })

  it('rejects endless global records, which would fill the memory', async () => {
    const archive = tar('--format=posix', `--pax-option=comment=${'x'.repeat(100_000)}`, 'data/empty')
    const global = archive.subarray(0, 512 + 196 * 512)
    expect(await problemOf(Buffer.concat([global, archive]))).to.equal('none')
    const repeated = Array.from({length: 100}, () => global)
    expect(await problemOf(Buffer.concat([...repeated, archive]))).to.equal('a tar header is too large')
  })

  it('lists an entry that is hidden in the contents of a symbolic link, because tar would extract it', async () => {
    fs.symlinkSync('a', at('short'))
    const archive = tar('--format=ustar', 'short', 'data/empty')
    archive.write('00000001000', 124)
    const checksum = Number.parseInt(archive.toString('latin1', 148, 154), 8) + 1
    archive.write(checksum.toString(8).padStart(6, '0'), 148)
    expect((await list(archive)).map((file) => file.path)).to.deep.equal(['/short', '/data/empty'])
  })
})
