import {spawn, type ChildProcessWithoutNullStreams} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {expect} from 'chai'
import {ResultAsync} from 'neverthrow'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {readConsistently} from '../../src/autopilot/platforms/files/consistency/read.js'
import {fileService} from '../helpers/autopilot/file-capture.js'
import {expectOk} from '../helpers/result.js'

/** Changes the file through a shared mapping for each line of its input. Node has no `mmap`. */
const WRITER = `import mmap, sys
with open(sys.argv[1], 'r+b') as file, mmap.mmap(file.fileno(), 0) as memory:
    for line in sys.stdin:
        memory[0] += 1
        print('written', flush=True)`

describe('a store that is written through mmap', () => {
  let home: string
  let writer: ChildProcessWithoutNullStreams

  async function write(): Promise<void> {
    writer.stdin.write('\n')
    await once(writer.stdout, 'data')
  }

  /** Returns how often the files were read, if the store is written during each of the first `busyReads` reads. */
  async function countReads(busyReads: number): Promise<number> {
    const paths = [`${home}/data`]
    const files = {
      service: fileService(paths),
      selection: {paths, exclude: []},
      payload: {},
      folder: `${home}/copies`,
      containers: undefined,
      beforePause() {},
      stops: {async add() {}, remove() {}},
      programs: new Programs(process.env),
    }
    let reads = 0
    const read = () => ResultAsync.fromSafePromise(reads++ < busyReads ? write() : Promise.resolve())
    expectOk(await readConsistently(files, read))
    return reads
  }

  beforeEach(async () => {
    // /tmp may be a tmpfs, which never writes a page back.
    home = fs.mkdtempSync('/var/tmp/homelab-mmap-')
    fs.mkdirSync(`${home}/data`)
    fs.writeFileSync(`${home}/data/data.mdb`, Buffer.alloc(65_536))
    writer = spawn('python3', ['-c', WRITER, `${home}/data/data.mdb`])
    // From now on the page is dirty, and further writes to it leave the file's times alone.
    await write()
  })

  afterEach(async () => {
    writer.stdin.end()
    await once(writer, 'exit')
    fs.rmSync(home, {recursive: true})
  })

  it('is read once if it rests', async () => {
    expect(await countReads(0)).to.equal(1)
  })

  it('is read again after a write during the read @smoke', async () => {
    expect(await countReads(1)).to.equal(2)
  })

  it('is read a third time after another write to the same page', async () => {
    expect(await countReads(2)).to.equal(3)
  })
})
