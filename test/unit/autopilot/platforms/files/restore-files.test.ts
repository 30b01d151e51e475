import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Readable} from 'node:stream'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {pack, type Header} from 'tar-stream'
import type {Payload} from '../../../../../src/autopilot/core/drivers/payload.js'
import type {RestoreFailure, RestoreRequest} from '../../../../../src/autopilot/core/drivers/restorer.js'
import {Programs} from '../../../../../src/autopilot/core/programs/program.js'
import type {ServiceSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import type {Backup} from '../../../../../src/autopilot/core/state/catalog-records.js'
import type {ServiceFiles} from '../../../../../src/autopilot/platforms/files/kind.js'
import {fileRestorer} from '../../../../../src/autopilot/platforms/files/restore-files.js'
import {failure, type Failure} from '../../../../../src/domain/failure.js'
import {pathWithLocalSsh} from '../../../../helpers/autopilot/local-ssh.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

type Entry = Partial<Header> & Pick<Header, 'name'>

const BACKUP: Backup = {id: 'b1', run: 'r1', time: 0, sizeBytes: 1, service: 'photos', state: 'ok'}
const DAMAGE = failure('check-failed', 'b1 has changed since it was written')
const CONTEXT = {isScheduled: false, progress: {}, onProgress() {}, onTask() {}}

/** A payload whose nth read fails with `failures[n]`, after it has delivered all bytes. */
function payloadOf(archive: Buffer, failures: readonly (Failure | undefined)[] = []): Payload {
  let reads = 0
  return {
    stream: {
      format: 'tar',
      read(sink) {
        const failed = failures[reads++]
        const sunk = ResultAsync.fromPromise(sink(Readable.from([archive])), (error) =>
          failure('task-failed', String(error)),
        )
        return sunk.andThen(() => (failed === undefined ? ok([]) : err(failed)))
      },
    },
  }
}

function forgedArchive(entries: readonly Entry[]): Promise<Buffer> {
  const tar = pack()
  for (const header of entries) tar.entry(header, header.type === undefined ? 'forged' : '')

  tar.finalize()
  return buffer(tar)
}

describe('file restorer', () => {
  let home: string
  let photos: string
  let cat: string
  let archive: Buffer

  beforeEach(() => {
    home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-restorer-')))
    photos = path.join(home, 'photos')
    cat = path.join(photos, 'cat.jpg')
    fs.mkdirSync(photos)
    fs.writeFileSync(cat, 'old')
    archive = execFileSync('tar', ['--create', '--directory=/', `.${photos}`])
    fs.writeFileSync(cat, 'new')
  })

  afterEach(() => fs.rmSync(home, {recursive: true, force: true}))

  function setUp(payload: Payload, more: Partial<RestoreRequest> = {}, files: Partial<ServiceFiles> = {}) {
    const remote = more.target?.startsWith('nas:') && {host: {destination: 'nas'}}
    const service: ServiceSettings = {
      name: 'photos',
      type: 'generic',
      backup: true,
      paths: [photos],
      exclude: [],
      ...remote,
    }
    const env = remote ? {...process.env, PATH: pathWithLocalSsh(path.join(home, 'bin'))} : process.env
    const catalog = {comparisonHolds: () => [], history: () => undefined, openFindings: () => [], replicas: () => []}
    const autopilot = new StubAutopilot({catalog, programs: new Programs(env), state: {readValue: () => undefined}})
    const restorer = fileRestorer(service, {paths: async () => ok([photos]), ...files}, autopilot)
    const request = {
      backup: BACKUP,
      open: () => okAsync(payload),
      inPlace: more.target === undefined,
      isNamed: false,
      isResumed: false,
      ...more,
    }
    const restore = () => restorer.restore(request, CONTEXT)
    return {
      plan: () => restorer.planRestore(request),
      restore,
      failure: async (): Promise<RestoreFailure> => expectErr(await restore()),
    }
  }

  it('restores files to a new folder and leaves the originals alone', async () => {
    const target = path.join(home, 'out')
    const restored = expectOk(await setUp(payloadOf(archive), {target}).restore())
    expect(restored).to.include({backup: 'b1', target, summary: `photos: restored b1 to ${target}${photos}`})
    expect([fs.readFileSync(target + cat, 'utf8'), fs.readFileSync(cat, 'utf8')]).to.deep.equal(['old', 'new'])
  })

  it('refuses a target folder with files, unless an interrupted restore left them', async () => {
    expect(await setUp(payloadOf(archive), {target: photos}).failure()).to.include({kind: 'already-exists'})
    expect((await setUp(payloadOf(archive), {target: photos, isResumed: true}).restore()).isOk()).to.equal(true)
  })

  it('discards the files from a stream that turns out to be damaged', async () => {
    const target = path.join(home, 'out')
    expect(await setUp(payloadOf(archive, [DAMAGE]), {target}).failure()).to.deep.equal(DAMAGE)
    expect(fs.readdirSync(target)).to.deep.equal([])
  })

  it('keeps what a snapshot could extract from damaged data, and says where it is', async () => {
    const target = path.join(home, 'out')
    const extract = (folder: string) => {
      fs.writeFileSync(path.join(folder, 'half.jpg'), '')
      return errAsync(DAMAGE)
    }

    const failed = await setUp({...payloadOf(archive), snapshot: {files: {extract}} as never}, {target}).failure()
    expect(failed.hint).to.contain(`The readable data was restored to ${target}`)
    expect(fs.readdirSync(target)).to.deep.equal(['half.jpg'])
  })

  it('overwrites the originals between the steps of the service, and asks first', async () => {
    const seen: string[] = []
    const step = async () => (seen.push(fs.readFileSync(cat, 'utf8')), ok())
    const {plan, restore} = setUp(payloadOf(archive), {}, {beforeRestore: step, afterRestore: step})
    expect(expectOk(await plan()).confirmation?.question).to.contain('Overwrite the files of photos')
    expect(expectOk(await restore())).to.include({target: '/'})
    expect(seen).to.deep.equal(['new', 'new', 'old'])
  })

  it('overwrites nothing if damage shows only at the end of the backup', async () => {
    expect(await setUp(payloadOf(archive, [DAMAGE])).failure()).to.deep.equal(DAMAGE)
    expect(fs.readFileSync(cat, 'utf8')).to.equal('new')
  })

  it('changes nothing and leaves nothing behind if the read fails while the changed files are extracted', async () => {
    expect(await setUp(payloadOf(archive, [undefined, DAMAGE])).failure()).to.deep.equal(DAMAGE)
    expect([fs.readFileSync(cat, 'utf8'), fs.readdirSync(home)]).to.deep.equal(['new', ['photos']])
  })

  it('refuses to overwrite anything if an archive reaches outside of the folders of the service', async () => {
    const outside = path.join(home, 'outside')
    const escapes: Entry[] = [
      {name: `.${outside}`},
      {name: `.${photos}/../outside`},
      {name: `.${photos}/link`, type: 'link', linkname: `.${outside}`},
    ]
    for (const escape of escapes) {
      const failed = await setUp(payloadOf(await forgedArchive([{name: `.${cat}`}, escape]))).failure()
      expect(failed.kind, escape.name).to.equal('refused')
      expect(failed.message).to.contain('outside of the folders of photos')
      expect([failed.isPartial, fs.readFileSync(cat, 'utf8')]).to.deep.equal([undefined, 'new'])
    }
  })

  const ESCAPES: Record<string, () => Entry[]> = {
    'a parent folder': () => [{name: './../../../photos/cat.jpg'}],
    'a symbolic link': () => [{name: './a', type: 'symlink', linkname: photos}, {name: './a/cat.jpg'}],
    'a hard link': () => [{name: './a', type: 'link', linkname: '../../../photos/cat.jpg'}, {name: './a'}],
    'a hard link to a symbolic link': () => [
      {name: './a', type: 'symlink', linkname: photos},
      {name: './b', type: 'link', linkname: './a'},
      {name: './b/cat.jpg'},
    ],
    'a replaced folder': () => [
      {name: './a', type: 'directory', mode: 0o777},
      {name: './a', type: 'symlink', linkname: photos},
    ],
  }
  for (const [route, entries] of Object.entries(ESCAPES)) {
    it(`a hostile backup cannot write outside HOST:DIR through ${route}`, async () => {
      const failed = await setUp(payloadOf(await forgedArchive(entries())), {target: `nas:${home}/out`}).failure()
      expect(failed.kind, failed.message).to.equal('refused')
      expect([fs.readFileSync(cat, 'utf8'), fs.readdirSync(`${home}/out`)]).to.deep.equal(['new', []])
    })
  }

  it('an unsigned backup puts absolute paths below HOST:DIR, and cannot open it or add setuid programs', async () => {
    const forged = await forgedArchive([
      {name: './', type: 'directory', mode: 0o777},
      {name: cat, mode: 0o4755},
    ])
    const request = {backup: {...BACKUP, isUnauthenticated: true}, target: `nas:${home}/out`} as const
    expect((await setUp(payloadOf(forged), request).restore()).isOk()).to.equal(true)
    const modes = [`${home}/out`, `${home}/out${cat}`].map((file) => fs.statSync(file).mode & 0o7777)
    expect([fs.readFileSync(cat, 'utf8'), ...modes]).to.deep.equal(['new', 0o700, 0o755])
  })

  it('a damaged backup leaves nothing in HOST:DIR', async () => {
    expect(await setUp(payloadOf(archive, [DAMAGE]), {target: `nas:${home}/out`}).failure()).to.deep.equal(DAMAGE)
    expect(fs.readdirSync(`${home}/out`)).to.deep.equal([])
  })

  it('overwrites files with an unsigned or foreign backup only if the user named it', async () => {
    for (const backup of [
      {...BACKUP, state: 'unverified', isUnauthenticated: true} as const,
      {...BACKUP, from: 'another computer (attic)'},
    ]) {
      expect(expectErr(await setUp({}, {backup}).plan()).kind).to.equal('refused')
      expect((await setUp({}, {backup, isNamed: true}).plan()).isOk()).to.equal(true)
    }
  })

  it('hands the files of a plugin back in a temporary folder, but never those of a damaged backup', async () => {
    const received: {folder: string; text: string}[] = []
    const putBack: ServiceFiles['putBack'] = async (_service, folder) => {
      received.push({folder, text: fs.readFileSync(folder + cat, 'utf8')})
      return ok()
    }

    const backup = {...BACKUP, run: randomBytes(4).toString('hex')}
    expect(await setUp(payloadOf(archive, [DAMAGE]), {backup}, {putBack}).failure()).to.deep.equal(DAMAGE)
    expect((await setUp(payloadOf(archive), {backup}, {putBack}).restore()).isOk()).to.equal(true)
    expect(received.map(({folder, text}) => [text, fs.existsSync(folder)])).to.deep.equal([['old', false]])
  })
})
