import {createHash} from 'node:crypto'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {ok, ResultAsync} from 'neverthrow'
import {sinkFailure, type Sink} from '../../../../../../src/autopilot/core/drivers/payload.js'
import {isWithin} from '../../../../../../src/autopilot/core/programs/paths.js'
import {drain} from '../../../../../../src/autopilot/core/programs/streams.js'
import {ARCHIVE_END, encodeHeader} from '../../../../../../src/autopilot/core/programs/tar-entries.js'
import {DownloadConnection} from '../../../../../../src/autopilot/destinations/restic/download.js'
import {INDEX_FILE, type IndexEntry} from '../../../../../../src/autopilot/destinations/restic/mirror/index-file.js'
import {PiecePlanner} from '../../../../../../src/autopilot/destinations/restic/mirror/pieces.js'
import {indexedStream} from '../../../../../../src/autopilot/destinations/restic/mirror/read.js'
import {fail, failAsync} from '../../../../../../src/domain/failure.js'

const DATA = Buffer.alloc(2 ** 20, 'photo')
const sha256 = createHash('sha256').update(DATA).digest('hex')
const PATHS = ['a', 'b', 'c'].flatMap((folder) => [1, 2, 3].map((name) => `/${folder}/${name}`))

/** What one download delivers: a number of bytes before a cut, or an empty archive with or without a cut. */
type Fault = 'empty' | 'empty, then cut' | number

function library(faults: Record<string, Fault[]> = {}, changes: Partial<IndexEntry> = {}) {
  const entries = PATHS.map((path): IndexEntry => ({
    path,
    type: 'file',
    mode: 0o644,
    uid: 0,
    gid: 0,
    mtime: '1',
    size: DATA.length,
    sha256,
    ...changes,
  }))
  const seen = {downloads: [] as string[], warnings: [] as string[], waitedMs: 0}
  const connection = new DownloadConnection({
    name: 'cloud',
    clock: {now: () => seen.waitedMs, sleep: (ms) => Promise.resolve(void (seen.waitedMs += ms))},
    signal: new AbortController().signal,
    onWarning: (text) => seen.warnings.push(text),
  })

  function outputFor(path: string): Buffer {
    if (path === INDEX_FILE) return Buffer.from(entries.map((entry) => `${JSON.stringify(entry)}\n`).join(''))
    if (PATHS.includes(path)) return DATA

    const files = entries.filter((entry) => isWithin(entry.path, path))
    return Buffer.concat([...files.flatMap((entry) => [encodeHeader(entry), DATA]), ARCHIVE_END])
  }

  function download(path: string, sink: Sink) {
    seen.downloads.push(path)
    const fault = faults[path]?.shift()
    if (fault === 0) return failAsync('unreachable', 'connection refused')

    const output = typeof fault === 'string' ? ARCHIVE_END : outputFor(path).subarray(0, fault)
    return ResultAsync.fromPromise(sink(Readable.from([output])), sinkFailure).andThen(() =>
      fault === undefined || fault === 'empty' ? ok() : fail('unreachable', 'connection reset'),
    )
  }

  const stream = indexedStream({
    isRemote: true,
    dump: (path, sink) => connection.read((receiver) => download(path, receiver), sink),
    readLocalIndex: () => Promise.resolve(false),
    damaged: (reason) => failAsync('check-failed', reason),
  })
  const read = (source = stream) =>
    source.read(drain).match(
      () => 'ok',
      ({kind, message}) => `${kind}: ${message}`,
    )
  return {index: stream.index!, read, seen}
}

describe('reading an indexed snapshot from a server', () => {
  it('repeats only the piece that was cut, and says once that it waits', async () => {
    const {read, seen} = library({'/b': [1_500_000, 0]})
    expect(await read()).to.equal('ok')
    expect(seen.downloads).to.eql([INDEX_FILE, '/a', '/b', '/b', '/b', '/c'])
    expect(seen.warnings).to.eql(['the connection to cloud was lost. Waiting up to 15 minutes for it'])
  })

  it('gives up only after three downloads in a row that get no further', async () => {
    expect(await library({'/b': [50, 50, 40, 60, 60, 60]}).read()).to.equal('ok')
    expect(await library({'/b': [50, 50, 40, 50]}).read()).to.match(/^unreachable: .* got no further/)
  })

  it('waits 15 minutes for the connection', async () => {
    const {read, seen} = library({'/b': Array.from({length: 1000}, () => 0)})
    expect(await read()).to.match(/^unreachable: .* no data arrived/)
    expect(seen.waitedMs).to.equal(900_000)
  })

  it('does not wait for a server that has sent nothing', async () => {
    expect(await library({[INDEX_FILE]: [0]}).read()).to.equal('unreachable: connection refused')
  })

  it('takes an archive that ends early for damage only if that repeats', async () => {
    expect(await library({'/b': ['empty', 0]}).read()).to.equal('ok')
    expect(await library({'/b': ['empty', 'empty']}).read()).to.equal('check-failed: /b/1 is missing')
  })

  it('does not join downloads that begin differently', async () => {
    expect(await library({'/b': ['empty, then cut']}).read()).to.match(/^unreachable: .* could not be continued/)
  })

  it('reports a wrong checksum as damage', async () => {
    expect(await library({}, {sha256: '00'}).read()).to.equal('check-failed: /a/1 does not match its checksum')
  })

  it('lists checksums from the index, and downloads only the wanted files', async () => {
    const {index, read, seen} = library()
    const checksums: unknown[] = []
    const listed = await index.list((file) => Promise.resolve(void checksums.push(file.sha256)))
    expect(listed.isOk() && checksums).to.eql(PATHS.map(() => sha256))
    expect(await read(index.only((path) => ['/a/2', '/c/1'].includes(path)))).to.equal('ok')
    expect(seen.downloads).to.eql([INDEX_FILE, '/a/2', '/c/1'])
  })

  it('rejects metadata in the index that an archive could not have', async () => {
    const listed = await library({}, {mtime: '1; reboot'}).index.list(() => Promise.resolve())
    expect(listed.isErr()).to.equal(true)
  })
})

function plan(paths: readonly string[], isRemote = true): string[] {
  const planner = new PiecePlanner(paths.length * DATA.length, isRemote)
  for (const path of paths) planner.add(path, DATA.length, true)
  return planner.finish().map(({path}) => path)
}

describe('the pieces of a snapshot', () => {
  it('keep a folder with many files or small subfolders together', () => {
    const paths = Array.from({length: 500}, (_, number) => `/srv/${number}`)
    expect(plan(['/notes', ...paths])).to.eql(['/notes', '/srv'])
    expect(plan(paths.map((path) => `${path}/file`))).to.eql(['/srv'])
  })

  it('are a single one in a local repository', () => {
    expect(plan(PATHS, false)).to.eql(['/'])
  })

  it('have only paths that restic accepts', () => {
    expect(plan(['/srv/caf\u00E9/file'])).to.eql(['/srv'])
    expect(plan(['--option/file'])).to.eql(['/'])
  })
})
