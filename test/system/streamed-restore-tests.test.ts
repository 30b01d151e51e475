import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {expect} from 'chai'
import sinon from 'sinon'
import {verdictOfFailure} from '../../src/autopilot/backup/catalog/test-outcome.js'
import type {Autopilot} from '../../src/autopilot/core/autopilot.js'
import type {FileEntry} from '../../src/autopilot/core/state/catalog-records.js'
import {processFolder} from '../../src/autopilot/platforms/files/temporary.js'
import {testRestore} from '../../src/autopilot/restore/restore-tests/test-restore.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

const VIDEO_BYTES = 3_000_000
const LOCAL_SSH = 'for last; do :; done; exec sh -c "$last"'

describe('restore tests of backups that do not fit', () => {
  let lab: FileLab

  beforeEach(async () => {
    lab = await FileLab.create()
    lab.write('settings', 'small')
    lab.write('library/video', randomBytes(VIDEO_BYTES))
  })
  afterEach(() => {
    sinon.restore()
    lab.remove()
  })

  async function backUpAndShrink(free: Partial<fs.StatsFs> = {}): Promise<void> {
    expectOk(await lab.backUp())
    sinon.stub(fs, 'statfsSync').returns({bavail: 1_000_000, bsize: 1, ...free} as fs.StatsFs)
  }

  function test({autopilot = lab.open(), isScheduled = false} = {}) {
    const run = `20260131-033000-${randomBytes(2).toString('hex')}`
    return testRestore(autopilot, run, lab.service, {isScheduled, signal: autopilot.signal})
  }

  function addDatabase(name: string, bytes = 1): void {
    const sql = `PRAGMA journal_mode = WAL; CREATE TABLE notes AS SELECT randomblob(${bytes})`
    execFileSync('sqlite3', [path.join(lab.source, name), sql])
  }

  /** The video takes up nearly all of the largest stored file. */
  function damageVideo(): void {
    const files = fs.readdirSync(lab.root, {recursive: true, encoding: 'utf8'}).map((name) => path.join(lab.root, name))
    const largest = files.toSorted((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0]!
    const data = fs.readFileSync(largest)
    const middle = Math.floor(data.length / 2)
    fs.chmodSync(largest, 0o600)
    fs.writeFileSync(largest, data.fill('X', middle, middle + 10))
  }

  function useResticOverSsh(): void {
    lab.backup = {backend: 'restic'}
    lab.service = {...lab.service, host: {destination: 'root@apps'}}
    lab.wrap('ssh', LOCAL_SSH)
  }

  const formats: Record<string, () => void> = {
    'a compressed archive'() {},
    'an uncompressed archive'() {
      lab.backup = {compression: 'none'}
    },
    'a restic snapshot of local files'() {
      lab.backup = {backend: 'restic'}
    },
    'a restic snapshot of a mirror'() {
      useResticOverSsh()
      lab.cacheFolder = lab.at('cache')
    },
    'a tar stream in restic': useResticOverSsh,
  }
  for (const [format, setUp] of Object.entries(formats)) {
    it(`${format} passes, and fails once a file that is only streamed is damaged`, async () => {
      setUp()
      addDatabase('library/index')
      const oddFiles = String.raw`ln library/video favorite; ln settings library/same; ln -s /etc link; mkfifo pipe
        truncate -s 2M sparse; touch empty $'\xff\xfe' $'\xfe\xff' $'caf\xc3\xa9\n'`
      execFileSync('bash', ['-ec', oddFiles], {cwd: lab.source})
      await backUpAndShrink()

      const {checks, partial, readBytes, writtenBytes} = expectOk(await test())
      expect(checks.join(', ')).to.match(/^\d+ files, read .* and wrote .*, 1 SQLite database$/)
      expect(partial).to.equal(undefined)
      expect(readBytes).to.be.above(VIDEO_BYTES)
      expect(writtenBytes).to.be.within(1, 100_000)

      damageVideo()
      const failure = expectErr(await test())
      expect(verdictOfFailure(failure), failure.message).to.equal('failed')
    })
  }

  it('a stream that differs from its file list fails', async () => {
    function withVideoListedAs(change: (video: FileEntry) => FileEntry | undefined): Autopilot {
      const autopilot = lab.open()
      const open = autopilot.drivers.destination.bind(autopilot.drivers)
      const select = (entry: FileEntry) => (entry.path.endsWith('/video') ? change(entry) : entry)
      sinon.stub(autopilot.drivers, 'destination').callsFake((target) =>
        open(target).map((destination) => ({
          ...destination,
          files: (receipt) => destination.files(receipt, {select}),
        })),
      )
      return autopilot
    }

    await backUpAndShrink()
    const smaller = expectErr(await test({autopilot: withVideoListedAs((video) => ({...video, sizeBytes: 1}))}))
    expect(smaller.message).to.match(/^restore: .*video is missing or different/)
    const unlisted = expectErr(await test({autopilot: withVideoListedAs(() => undefined)}))
    expect(unlisted.message).to.match(/^restore: .*video is not in the file list/)
  })

  it('all SQLite databases are checked when inodes are short, even more than a receipt names', async () => {
    for (let index = 0; index < 22; index++) addDatabase(`library/index-${index}`)

    for (let index = 0; index < 100; index++) lab.write(`note-${index}`, 'note')

    await backUpAndShrink({bavail: 2 ** 30, files: 1000, ffree: 100})
    const {checks, writtenBytes} = expectOk(await test())
    expect(checks).to.include('22 SQLite databases')
    expect(writtenBytes).to.be.below(VIDEO_BYTES)
  })

  it('a test is partial if not even the databases fit', async () => {
    addDatabase('index', 600_000)
    await backUpAndShrink()
    const result = expectOk(await test())
    expect(result).to.include({partial: true, writtenBytes: 0})
    expect(String(result.warnings)).to.contain('backup.work_folder')
  })

  it('the files of a killed process are deleted first, because they take the space of the test', async () => {
    await backUpAndShrink()
    const autopilot = lab.open()
    const impossiblePid = String(2 ** 23)
    const leftover = processFolder({holder: autopilot.state.holder.replace(/^\d+/, impossiblePid)})
    expectOk(await test({autopilot}))
    expect(fs.existsSync(leftover)).to.equal(false)
  })

  it('a lowered read_back skips only a scheduled test of a backup that does not fit', async () => {
    await backUpAndShrink()
    expectOk(await test({isScheduled: true}))

    lab.backup = {readBack: {share: 0.25}}
    expect(expectErr(await test({isScheduled: true})).message).to.match(/^skipped: .*read_back/)
    expectOk(await test())
    sinon.restore()
    expectOk(await test({isScheduled: true}))
  })
})
