import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import path from 'node:path'
import {Readable} from 'node:stream'
import {expect} from 'chai'
import {err, ok, ResultAsync} from 'neverthrow'
import type {Destination} from '../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../src/autopilot/core/drivers/payload.js'
import {isUnreachableFailure} from '../../src/autopilot/core/settings/run.js'
import type {Damage, Receipt} from '../../src/autopilot/core/state/catalog-records.js'
import {failure, type Failure} from '../../src/domain/failure.js'
import {contentsOf, describeDestinationContract} from '../helpers/autopilot/destination-contract.js'
import {ResticLab} from '../helpers/autopilot/restic-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

function streamOf(data: Buffer, failed?: Failure): Payload {
  const read: NonNullable<Payload['stream']>['read'] = (sink) =>
    ResultAsync.fromPromise(sink(Readable.from([data])), () => failure('task-failed', 'the sink failed')).andThen(() =>
      failed === undefined ? ok([]) : err(failed),
    )
  return {stream: {format: 'tar', read}}
}

for (const [location, form] of [
  ['local', 'tree'],
  ['remote', 'stream'],
] as const) {
  describeDestinationContract(
    `${location} restic repository with a ${form}`,
    () => {
      const lab = new ResticLab()
      const folder = lab.create('main')
      const repository = location === 'local' ? folder : `local:${folder}`
      return {
        open: () => lab.open(repository),
        payload(variant) {
          lab.write('variant', `variant ${variant}`)
          return form === 'tree' ? lab.tree : streamOf(lab.tar())
        },
        async expectContents(payload, variant) {
          expect(expectOk(await contentsOf(payload)).includes(`variant ${variant}`)).to.equal(true)
        },
        listedPath: path.join(lab.source, 'cat.jpg'),
        damage: (fault) => void lab.damage(folder, fault),
        remove: ({id}) => fs.rmSync(path.join(folder, 'snapshots', id)),
        disconnect() {
          fs.renameSync(folder, lab.at('unplugged'))
          fs.mkdirSync(folder)
          // This fails if anything was written to the empty mount point.
          return () => fs.renameSync(lab.at('unplugged'), folder)
        },
        cleanUp: () => lab.remove(),
      }
    },
    // restic retries the read of a truncated pack for about a minute. A test below covers that fault without such a read.
    {faults: ['flip']},
  )
}

describe('restic repositories', () => {
  let lab: ResticLab
  beforeEach(() => {
    lab = new ResticLab()
  })
  afterEach(() => lab.remove())

  const backUp = async (repository: string, parent?: Receipt): Promise<Receipt> =>
    expectOk(await lab.store(await lab.open(repository), lab.tree, parent && {parent})).receipt
  const get = async (repository: string, receipt: Receipt, damages: Damage[] = []): Promise<Payload> =>
    expectOk(await (await lab.open(repository)).get(receipt, (damage) => damages.push(damage)))
  const damages = async (repository: string) => (await lab.list(repository)).map(({damage}) => damage)

  it('looks up the snapshots of uploads that end together with one restic process', async () => {
    const repository = lab.create('main')
    const destination = await lab.open(repository)
    const texts = ['a', 'bb', 'ccc']
    const uploads = []
    for (const run of texts) {
      uploads.push(expectOk(await destination.begin({run, time: Date.now()}, {isResumed: false})))
    }

    const payloads = texts.map((text) => {
      lab.write('variant', `variant ${text}.`)
      return streamOf(lab.tar())
    })
    lab.commands()
    for (const written of await Promise.all(uploads.map((upload, index) => upload.write(payloads[index]!)))) {
      expectOk(written)
    }

    expect(lab.commands().map((command) => command.split(' ')[0])).to.deep.equal([
      'backup',
      'backup',
      'backup',
      'snapshots',
    ])
    for (const [index, upload] of uploads.entries()) {
      const {receipt} = expectOk(await upload.commit({}))
      await upload.close()
      expect(expectOk(await contentsOf(await get(repository, receipt))).includes(`variant ${texts[index]}.`)).to.equal(
        true,
      )
    }
  })

  async function extract(repository: string, receipt: Receipt, found: Damage[] = []) {
    const folder = fs.mkdtempSync(lab.at('out-'))
    const result = await (await get(repository, receipt, found)).snapshot!.files!.extract(folder)
    return {result, folder: path.join(folder, lab.source)}
  }

  const filesOf = async (destination: Destination, receipt: Receipt) => expectOk(await destination.files(receipt))

  it('a backup never takes a planted snapshot as its parent', async () => {
    const repository = lab.create('main')
    const parents = (): (string | undefined)[] =>
      JSON.parse(lab.restic(repository, 'snapshots', '--json', '--tag=homelab')).map(
        ({parent}: {parent?: string}) => parent,
      )
    const first = await backUp(repository)
    lab.restic(repository, 'backup', '--force', '--tag=homelab,service=photos,run=planted', lab.source)
    const planted = (await lab.list(repository)).find(({isAuthentic}) => !isAuthentic)!.receipt
    await backUp(repository)
    await backUp(repository, planted)
    await backUp(repository, first)
    expect(parents()).to.deep.equal([undefined, undefined, undefined, undefined, first.id])
  })

  it('a snapshot that is swapped before the commit gets no signature', async () => {
    const repository = lab.create('main')
    const upload = expectOk(await (await lab.open(repository)).begin({run: 'a', time: Date.now()}, {isResumed: false}))
    expectOk(await upload.write(lab.tree))
    const [{id, tags}] = JSON.parse(lab.restic(repository, 'snapshots', '--json'))
    lab.write('cat.jpg', 'planted')
    lab.restic(repository, 'backup', `--tag=${tags.join(',')}`, lab.source)
    lab.restic(repository, 'forget', id)
    expect((await upload.commit({})).isErr()).to.equal(true)
    await upload.close()
    expect(await lab.list(repository)).to.deep.equal([])
  })

  it('a snapshot with changed tags is damaged and cannot be read', async () => {
    const repository = lab.create('main')
    lab.restic(repository, 'tag', '--add=counts=false', (await backUp(repository)).id)
    const [changed] = await lab.list(repository)
    expect(changed).to.include({isAuthentic: false})
    expect(changed!.damage!.message).to.contain('has changed')
    const read = await (await lab.open(repository)).get(changed!.receipt, () => {})
    expect(expectErr(read)).to.include({kind: 'check-failed', isUnreadable: true})
  })

  it('a summary that exceeds the size limit of one argument comes back complete', async () => {
    const repository = lab.create('main')
    const components = Array.from({length: 4000}, () => ({name: randomBytes(40).toString('hex')}))
    expectOk(await lab.store(await lab.open(repository), lab.tree, {}, {components}))
    const [listed] = await lab.list(repository)
    expect(listed!.isAuthentic).to.equal(true)
    expect(listed!.receipt.components).to.deep.equal(components)
  })

  it('a new snapshot lists its files, and names those whose contents have changed', async () => {
    const repository = lab.create('main')
    lab.write('touched', 'same')
    const first = await backUp(repository)
    lab.write('cat.jpg', randomBytes(400_000))
    fs.utimesSync(path.join(lab.source, 'touched'), 1000, 1000)
    const destination = await lab.open(repository)
    const upload = expectOk(await destination.begin({run: 'b', time: Date.now()}, {isResumed: false, parent: first}))
    const written = expectOk(await upload.write(lab.tree))
    expect([...expectOk(await written.modifiedSince!(first))]).to.deep.equal([path.join(lab.source, 'cat.jpg')])
    const {receipt} = expectOk(await upload.commit({}))
    await upload.close()
    const cached = await filesOf(destination, receipt)
    expect(cached.map(({type}) => type)).to.deep.equal(['directory', 'file', 'file'])
    expect(cached[2]).to.deep.equal({path: `${lab.source}/touched`, type: 'file', sizeBytes: 4, modifiedAt: 1000})
    fs.rmSync(lab.at('cache'), {recursive: true})
    expect(await filesOf(destination, receipt)).to.deep.equal(cached)
  })

  it('a file list that is derived from the parent snapshot equals the full listing after any change', async () => {
    const repository = lab.create('main')
    const at = (name: string): string => path.join(lab.source, name)
    for (const folder of ['a/deep/er', 'a b', 'b/[x]', 'c']) fs.mkdirSync(at(folder), {recursive: true})

    for (const file of ['a/1', 'a/deep/er/2', 'a b/3', 'b/[x]/4', 'c/5']) lab.write(file, file)

    const changes = {
      nothing: () => {},
      'a deep file grows': () => lab.write('a/deep/er/2', 'longer than before'),
      'a folder is renamed': () => fs.renameSync(at('a/deep'), at('b/[x]/moved')),
      'a folder becomes a link'() {
        fs.rmSync(at('c'), {recursive: true})
        fs.symlinkSync('a', at('c'))
      },
      'a name is not UTF-8': () => fs.mkdirSync(Buffer.concat([Buffer.from(at('a/')), Buffer.from([0xff])])),
    }
    let parent = await backUp(repository)
    for (const [name, change] of Object.entries(changes)) {
      change()
      const upload = expectOk(
        await (await lab.open(repository)).begin({run: name, time: Date.now()}, {isResumed: false, parent}),
      )
      const written = expectOk(await upload.write(lab.tree))
      expect(written.sameAs, name).to.equal(name === 'nothing' ? parent : undefined)
      parent = expectOk(await upload.commit({})).receipt
      await upload.close()
      fs.renameSync(lab.at('cache'), lab.at('hidden'))
      expect(expectOk(await written.files!()), name).to.deep.equal(await filesOf(await lab.open(repository), parent))
      fs.renameSync(lab.at('hidden'), lab.at('cache'))
    }
  })

  it('a snapshot that was substituted while it was signed is damaged and cannot be read', async () => {
    const repository = lab.create('main')
    const genuine = await backUp(repository)
    lab.restic(repository, 'backup', '--tag=homelab,service=photos,run=planted', lab.source)
    const {id} = (await lab.list(repository)).find(({isAuthentic}) => !isAuthentic)!.receipt
    const recorded = {...genuine, id, checksum: id}
    const destination = await lab.open(repository)
    const {replicas} = expectOk(await destination.list({known: [recorded]}))
    expect(replicas.find(({receipt}) => receipt.id === id)!.damage!.message).to.contain('has changed')
    expect(expectErr(await destination.get(recorded, () => {})).kind).to.equal('check-failed')
  })

  it('a file list stays cached as long as each backup is compared with it', async () => {
    const repository = lab.create('main')
    const held = await backUp(repository)
    let parent = held
    for (const run of ['b', 'c', 'd']) {
      const destination = await lab.open(repository)
      const upload = expectOk(await destination.begin({run, time: Date.now()}, {isResumed: false, parent}))
      expectOk(await upload.write(lab.tree))
      lab.commands()
      await filesOf(destination, held)
      expect(lab.commands()).to.deep.equal([])
      parent = expectOk(await upload.commit({})).receipt
      await upload.close()
    }

    // The held backup, the newest one and its parent.
    expect(fs.readdirSync(lab.at('cache/restic-files/photos'))).to.have.length(3)
  })

  it('the file list of the newest stream comes from the cache, and from the data without it', async () => {
    const repository = `local:${lab.create('far')}`
    const {receipt} = expectOk(await lab.store(await lab.open(repository), streamOf(lab.tar())))
    const undo = lab.damage(lab.at('far'))
    const cached = await filesOf(await lab.open(repository), receipt)
    expect(cached.map((file) => file.path)).to.deep.equal([lab.source, `${lab.source}/cat.jpg`])
    undo()
    fs.rmSync(lab.at('cache'), {recursive: true})
    expect(await filesOf(await lab.open(repository), receipt)).to.deep.equal(cached)
  })

  it('a stream that fails or is truncated leaves no snapshot', async () => {
    const repository = lab.create('main')
    const lost = failure('unreachable', 'connection lost')
    const failures = []
    for (const payload of [
      streamOf(lab.tar(), lost),
      streamOf(Buffer.alloc(0), lost),
      streamOf(lab.tar().subarray(0, 512)),
    ]) {
      failures.push(expectErr(await lab.store(await lab.open(repository), payload)).kind)
    }

    expect(failures).to.deep.equal(['unreachable', 'unreachable', 'check-failed'])
    expect(JSON.parse(lab.restic(repository, 'snapshots', '--json'))).to.deep.equal([])
  })

  it('a copy keeps single files, or falls back to a stream if the logins conflict', async () => {
    const main = lab.create('main')
    const original = await backUp(main)
    const withKey = (key: string) => ({variables: () => ok({NO_PROXY: key})})
    const payload = expectOk(await (await lab.open(main, withKey('a'))).get(original, () => {}))
    for (const key of ['a', 'b']) {
      const repository = `local:${lab.create(key)}`
      const destination = await lab.open(repository, withKey(key))
      const {isAuthentic, receipt} = expectOk(await lab.store(destination, payload, {original}))
      expect([isAuthentic, receipt.run, receipt.time]).to.deep.equal([true, original.run, original.time])
      expect((await get(repository, receipt)).snapshot!.files !== undefined).to.equal(key === 'a')
      expect((await filesOf(destination, receipt)).at(-1)).to.include({path: `${lab.source}/cat.jpg`})
    }
  })

  it('a damaged original is blamed for a failed copy', async () => {
    const main = lab.create('main')
    const original = await backUp(main)
    lab.damage(main)
    const found: Damage[] = []
    const copied = await lab.store(await lab.open(lab.create('attic')), await get(main, original, found), {original})
    expect(expectErr(copied)).to.include({kind: 'check-failed', isUnreadable: true})
    expect(found).to.have.length(1)
    expect(await lab.list(lab.at('attic'))).to.deep.equal([])
  })

  it('a copy that has lost its data is made again', async () => {
    const [main, attic] = [lab.create('main'), lab.create('attic')]
    const original = await backUp(main)
    const first = expectOk(await lab.store(await lab.open(attic), await get(main, original), {original}))
    lab.damage(attic)
    lab.repair(attic)
    const options = {original, replaces: first.receipt}
    const {receipt} = expectOk(await lab.store(await lab.open(attic), await get(main, original), options))
    expect(await damages(attic)).to.deep.equal([undefined])
    expect((await extract(attic, receipt)).result.isOk()).to.equal(true)
  })

  it('a damaged pack stays partly readable, and only its snapshots stay damaged after a repair', async () => {
    const repository = lab.create('main')
    const other = lab.at('other')
    fs.writeFileSync(other, 'other')
    lab.write('dog.jpg', randomBytes(400_000))
    const receipt = await backUp(repository)
    expectOk(await lab.store(await lab.open(repository), {tree: {paths: [other], exclude: [], excludedPaths: []}}))
    lab.damage(repository)
    const expected = [
      {message: `backup ${receipt.id.slice(0, 8)} is incomplete, because some of its data was damaged`},
      undefined,
    ]
    for (let attempt = 0; attempt < 2; attempt++) {
      expect(await damages(repository)).not.to.include(undefined)
      const {folder, result} = await extract(repository, receipt)
      expect(expectErr(result).kind).to.equal('check-failed')
      const isSalvaged = (name: string): boolean =>
        fs.existsSync(`${folder}/${name}`) &&
        fs.readFileSync(`${folder}/${name}`).equals(fs.readFileSync(`${lab.source}/${name}`))
      expect(['cat.jpg', 'dog.jpg'].filter((name) => isSalvaged(name))).to.have.length(1)
    }

    lab.repair(repository)
    expect(await damages(repository)).to.deep.equal(expected)
    await backUp(repository, receipt)
    expect(await damages(repository)).to.deep.equal([undefined, undefined, undefined])
    expect((await extract(repository, receipt)).result.isOk()).to.equal(true)
  })

  it('a truncated pack stays damaged until a backup stores its data again @smoke', async () => {
    const repository = lab.create('main')
    const receipt = await backUp(repository)
    lab.damage(repository, 'truncate')
    expect((await damages(repository))[0]!.message).to.contain('is damaged')
    execFileSync('find', [`${repository}/data`, '-size', '1000c', '-delete'])
    lab.repair(repository)
    expect((await damages(repository))[0]!.message).to.contain('is incomplete')
    expect(expectOk(await (await lab.open(repository)).verify(receipt, 'full'))).to.include({kind: 'damaged'})
    const found: Damage[] = []
    expect(expectErr(await contentsOf(await get(repository, receipt, found))).kind).to.equal('check-failed')
    expect(found).to.have.length(1)
    await backUp(repository, receipt)
    expect(await damages(repository)).to.deep.equal([undefined, undefined])
  })

  it('snapshots that one listing missed appear in the next listing', async () => {
    const repository = lab.create('main')
    await backUp(repository)
    const destination = await lab.open(repository)
    const count = async () => expectOk(await destination.list({known: []})).replicas.length
    expect(await count()).to.equal(1)
    fs.renameSync(path.join(repository, 'snapshots'), lab.at('away'))
    expect(await count()).to.equal(0)
    fs.renameSync(lab.at('away'), path.join(repository, 'snapshots'))
    expect(await count()).to.equal(1)
  })

  it('a listing notices a deleted index, its repair, and a deleted pack', async () => {
    const repository = lab.create('main')
    await backUp(repository)
    execFileSync('find', [`${repository}/index`, '-type', 'f', '-delete'])
    expect((await damages(repository))[0]!.message).to.contain('is damaged')
    lab.repair(repository)
    expect(await damages(repository)).to.deep.equal([undefined])
    execFileSync('find', [`${repository}/data`, '-size', '+300k', '-delete'])
    expect((await damages(repository))[0]!.message).to.contain('is damaged')
  })

  it('a broken index file fails a restore, but marks no backup as damaged', async () => {
    const folder = lab.create('far')
    const repository = `local:${folder}`
    const receipt = await backUp(repository)
    const broken = path.join(folder, 'index', 'ab'.repeat(32))
    fs.writeFileSync(broken, Buffer.alloc(160))

    const found: Damage[] = []
    const {result} = await extract(repository, receipt, found)
    expect(String(expectErr(result).hint)).to.contain('restic repair index')
    expect(found).to.deep.equal([])
    expect((await damages(repository))[0]).to.include({isUncertain: true})

    fs.rmSync(broken)
    expectOk((await extract(repository, receipt)).result)
  })

  it('a remote repository that is gone or unreachable is offline, and a new one needs adopting', async () => {
    const repository = `local:${lab.create('far')}`
    await backUp(repository)
    fs.rmSync(lab.at('far'), {recursive: true})
    const gone = expectErr(await lab.store(await lab.open(repository), lab.tree))
    expect(isUnreachableFailure(gone)).to.equal(true)
    expect(String(gone.hint)).to.contain('backup adopt attic')
    expectOk(await (await lab.open(repository)).adopt!())
    await backUp(repository)
    const unreachable = await (await lab.open('rest:http://bob:S3CRET@127.0.0.1:1/x')).list({known: []})
    expect(isUnreachableFailure(expectErr(unreachable))).to.equal(true)
    expect(JSON.stringify(unreachable)).not.to.contain('S3CRET')
  })

  it('a repository in the backup folder gets a generated password', async () => {
    const open = () => lab.open('', {repository: undefined, repositoryPassword: undefined, root: lab.at('nas')})
    expectOk(await (await open()).describe())
    expect(fs.existsSync(lab.at('nas'))).to.equal(false)
    expectOk(await lab.store(await open(), lab.tree))
    fs.rmSync(lab.at('nas/restic.password'))
    expect(expectErr(await (await open()).list({known: []})).message).to.contain('is missing')
  })
})
