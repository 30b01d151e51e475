import {execFileSync} from 'node:child_process'
import {createHash, randomBytes} from 'node:crypto'
import fs from 'node:fs'
import {Writable} from 'node:stream'
import {pipeline} from 'node:stream/promises'
import {gunzipSync, gzipSync} from 'node:zlib'
import {expect} from 'chai'
import {safeTry, type ResultAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Listed} from '../../../../src/autopilot/core/drivers/destination.js'
import type {ArchiveFile, Payload} from '../../../../src/autopilot/core/drivers/payload.js'
import {isUnreachableFailure} from '../../../../src/autopilot/core/settings/run.js'
import type {Receipt} from '../../../../src/autopilot/core/state/catalog-records.js'
import {SharedFolder} from '../../../../src/autopilot/destinations/shared-folder.js'
import {failAsync, type Failure} from '../../../../src/domain/failure.js'
import {
  contentsOf,
  describeDestinationContract,
  labelOf,
  store,
} from '../../../helpers/autopilot/destination-contract.js'
import {expectErr, expectOk} from '../../../helpers/result.js'
import {ArchiveLab, flipByte, streamOf} from './archive-lab.js'

describeDestinationContract('archive folder', () => {
  const lab = new ArchiveLab()
  const archive = ({id}: Receipt): string => lab.at('backup/photos', `${id}.tar.gz`)
  return {
    open: () => lab.open(),
    payload: (variant) => lab.payload(variant),
    listedPath: '/srv/photos/a.jpg',
    async expectContents(payload, variant) {
      expect(expectOk(await contentsOf(payload)).equals(lab.tar(variant))).to.equal(true)
    },
    damage: (fault, receipt) => (fault === 'flip' ? flipByte(archive(receipt)) : fs.truncateSync(archive(receipt), 99)),
    remove: ({id}) => fs.rmSync(lab.at('backup/photos', `${id}.json`)),
    disconnect() {
      fs.renameSync(lab.at('backup'), lab.at('unplugged'))
      fs.mkdirSync(lab.at('backup'))
      // This fails if anything was written to the empty mount point.
      return () => fs.renameSync(lab.at('unplugged'), lab.at('backup'))
    },
    cleanUp: () => lab.remove(),
  }
})

describe('archive folders', () => {
  const ID = '2026-01-01T03-00-00Z-20260101-030000-test'
  const COMPLETE = [`${ID}.files.gz`, `${ID}.json`, `${ID}.tar.gz`]
  let lab: ArchiveLab
  beforeEach(() => (lab = new ArchiveLab()))
  afterEach(() => {
    sinon.restore()
    lab.remove()
  })

  const file = (suffix: string, name = 'backup'): string => lab.at(name, 'photos', `${ID}.${suffix}`)
  const sha256 = (data: Buffer): string => createHash('sha256').update(data).digest('hex')
  const list = async (name = 'backup') => expectOk(await (await lab.open(name)).list({known: []}))
  const verify = async (receipt: Receipt, name = 'backup') =>
    expectOk(await (await lab.open(name)).verify(receipt, 'full'))
  const get = async (receipt: Receipt, name = 'backup') => expectOk(await (await lab.open(name)).get(receipt, () => {}))

  async function backUp(variant = 1): Promise<Receipt> {
    return expectOk(await store(await lab.open(), labelOf(variant), lab.payload(variant))).receipt
  }

  function copy(original: Receipt, payload?: Payload, replaces?: Receipt): ResultAsync<Listed, Failure> {
    return safeTry(async function* () {
      const source = payload ?? (yield* (await lab.open()).get(original, () => {}))
      return store(await lab.open('usb'), original, source, {original, ...(replaces && {replaces})})
    })
  }

  async function pathsIn(receipt: Receipt, name = 'backup'): Promise<string[]> {
    const files = expectOk(await (await lab.open(name)).files(receipt))
    return files.map(({path}) => path)
  }

  /** Returns the archive form of a replica, and the offsets from which it is read. */
  async function watched(receipt: Receipt): Promise<{archive: ArchiveFile; starts: number[]}> {
    const source = (await get(receipt)).archive!
    const starts: number[] = []
    const read: ArchiveFile['read'] = (start, sink) => {
      starts.push(start)
      return source.read(start, sink)
    }

    return {archive: {...source, read}, starts}
  }

  function editManifest(change: (manifest: Record<string, unknown>) => object): void {
    fs.writeFileSync(file('json'), JSON.stringify(change(JSON.parse(fs.readFileSync(file('json'), 'utf8')))))
  }

  function plantUnfinished(data: Buffer, mode = 0o600): void {
    fs.mkdirSync(lab.at('usb/photos'), {recursive: true})
    fs.writeFileSync(file('tar.gz.part', 'usb'), data)
    fs.chmodSync(file('tar.gz.part', 'usb'), mode)
  }

  it('suggests chown for an unreadable backup folder only if its owner could read it', async () => {
    const name = 'USB disk'
    const destination = await lab.open(name)
    expectOk(await store(destination, labelOf(1), lab.payload(1)))
    const hint = async () => {
      const open = sinon.stub(SharedFolder, 'open').throws(Object.assign(new Error('denied'), {code: 'EACCES'}))
      const refused = expectErr(await destination.list({known: []}))
      open.restore()
      return String(refused.hint)
    }

    expect(await hint())
      .to.contain('belongs to another user')
      .and.contain(`sudo chown -R "$(id -u)" '${fs.realpathSync(lab.at(name))}'`)
    fs.chmodSync(lab.at(name, '.homelab-backups'), 0)
    expect(await hint()).to.contain('Check the permissions')
  })

  describe('format', () => {
    it('an archive, its file list and its manifest are readable with plain tools', async () => {
      await backUp()
      expect(lab.names()).to.deep.equal(COMPLETE)
      const manifest = JSON.parse(fs.readFileSync(file('json'), 'utf8'))
      expect(manifest).to.include({version: 1, sha256: sha256(fs.readFileSync(file('tar.gz'))), sizeBytes: 200_000})
      expect(manifest.fileList.sha256).to.equal(sha256(fs.readFileSync(file('files.gz'))))
      expect(execFileSync('tar', ['-tzf', file('tar.gz')]).toString()).to.contain('./srv/photos/a.jpg')
      expect(execFileSync('gzip', ['-dc', file('files.gz')]).toString()).to.contain('"/srv/photos/a.jpg"')
    })

    it('gzip is used if the default compressor is missing, but a chosen compressor is required', async () => {
      fs.mkdirSync(lab.at('bin'))
      fs.symlinkSync(execFileSync('sh', ['-c', 'command -v gzip']).toString().trim(), lab.at('bin/gzip'))
      lab.env = {PATH: lab.at('bin')}
      const chosen = await lab.open('backup', {backup: {compression: 'zstd'}})
      expect(expectErr(await store(chosen, labelOf(1), lab.payload(1))).message).to.equal('program zstd not found')
      expect(lab.names()).to.deep.equal([])
      const byDefault = await lab.open('backup', {backup: {compression: 'zstd', fallbackCompression: 'gzip'}})
      expectOk(await store(byDefault, labelOf(1), lab.payload(1)))
      expect(lab.names()).to.deep.equal(COMPLETE)
    })

    it("the copy of a guest's stream keeps its volume and notes, and has no file list", async () => {
      const data = randomBytes(5000)
      const facts = {volume: 'vzdump-qemu-100-2026_01_01-03_00_00.vma.lzo', notes: 'web'}
      const original = {...labelOf(1), id: `local:backup/${facts.volume}`, sizeBytes: 4000, ...facts}
      const {receipt} = expectOk(await copy(original, {stream: {...streamOf(data, 'vma'), isOpaque: true}}))
      expect(receipt).to.include({id: ID, sizeBytes: 4000, ...facts})
      expect(lab.names('usb')).to.deep.equal([`${ID}.json`, `${ID}.vma.gz`])
      const payload = await get(receipt, 'usb')
      expect(payload.stream).to.include({format: 'vma', isOpaque: true})
      expect(expectOk(await contentsOf(payload))).to.deep.equal(data)
    })

    it('a file list of several gzip members is read completely', async () => {
      const names = Array.from({length: 4000}, (_, index) => `${'ü'.repeat(100)}${index}`)
      fs.mkdirSync(lab.at('many'))
      for (const name of names) fs.writeFileSync(lab.at('many', name), '')

      const tar = execFileSync('tar', ['-cf-', '-C', lab.home, './many'], {maxBuffer: Infinity})
      const {receipt} = expectOk(await store(await lab.open(), labelOf(1), {stream: streamOf(tar)}))
      expect((await pathsIn(receipt)).sort()).to.deep.equal(['/many', ...names.map((name) => `/many/${name}`)].sort())
    })
  })

  describe('failed writes', () => {
    it('a tar stream without its end is not stored', async () => {
      const cut = {stream: streamOf(lab.tar(1).subarray(0, 100_000))}
      expect(expectErr(await store(await lab.open(), labelOf(1), cut)).message).to.contain('the archive is incomplete')
      expect(lab.names()).to.deep.equal([])
    })

    it("a copy blames the guest's original if zstd rejects the received archive", async () => {
      const whole = execFileSync('zstd', ['-q', '-c'], {input: randomBytes(300_000)})
      for (const bytes of [whole.subarray(0, 200_000), Buffer.from(whole).fill('X', 1000, 1010)]) {
        const archive: ArchiveFile = {
          format: 'vma',
          compression: 'zstd',
          storedBytes: bytes.length,
          read: (_start, sink) =>
            streamOf(bytes)
              .read(sink)
              .map(() => {}),
          prefixChecksum: () => failAsync('unexpected', 'nothing is resumed'),
        }
        const original = {...labelOf(1), id: 'original', sizeBytes: bytes.length, volume: 'vzdump.vma.zst'}
        const failed = expectErr(await store(await lab.open(), labelOf(1), {archive}, {original}))
        expect(failed.details).to.deep.equal({reason: 'original-damaged'})
        expect(lab.names()).to.deep.equal([])
      }
    })

    for (const code of ['ENOSPC', 'EFBIG']) {
      it(`${code} fails a backup and a copy with no-capacity, and leaves no files`, async () => {
        const original = await backUp()
        const handle = await fs.promises.open(file('json'))
        await handle.close()
        sinon.stub(Object.getPrototypeOf(handle), 'write').rejects(Object.assign(new Error(code), {code}))
        expect(expectErr(await store(await lab.open(), labelOf(2), lab.payload(2))).kind).to.equal('no-capacity')
        expect(expectErr(await copy(original)).kind).to.equal('no-capacity')
        expect(lab.names()).to.deep.equal(COMPLETE)
        expect(lab.names('usb')).to.deep.equal([])
      })
    }

    it('an archive that changes before the commit is not signed', async () => {
      const upload = expectOk(await (await lab.open()).begin(labelOf(1), {isResumed: false}))
      expectOk(await upload.write(lab.payload(1)))
      flipByte(file('tar.gz.part'))
      expect(expectErr(await upload.commit({})).kind).to.equal('check-failed')
      await upload.close()
      expect(lab.names()).to.deep.equal([])
    })

    it("a backup removes abandoned files, but not another machine's recent ones", async () => {
      fs.mkdirSync(lab.at('backup/photos'), {recursive: true})
      for (const run of ['ours', 'stale', 'theirs']) fs.writeFileSync(lab.at('backup/photos', `Z-${run}.tar.part`), '')

      const now = lab.clock.now() / 1000
      for (const run of ['ours', 'theirs']) fs.utimesSync(lab.at('backup/photos', `Z-${run}.tar.part`), now, now)

      fs.utimesSync(lab.at('backup/photos/Z-stale.tar.part'), 0, 0)
      lab.ownRuns.add('ours')
      await backUp()
      expect(lab.names()).to.deep.equal([...COMPLETE, 'Z-theirs.tar.part'])
    })

    it('a receiver that fails inside a pipeline does not make an uncompressed archive damaged', async () => {
      const destination = await lab.open('backup', {backup: {compression: 'none'}})
      const {receipt} = expectOk(await store(destination, labelOf(1), lab.payload(1)))
      const {stream} = expectOk(await destination.get(receipt, ({message}) => expect.fail(message)))
      const broken = new Writable({
        write: (_chunk, _encoding, done) => done(Object.assign(new Error('I/O'), {code: 'EIO'})),
      })
      expect(expectErr(await stream!.read((bytes) => pipeline(bytes, broken))).kind).to.equal('task-failed')
    })
  })

  describe('copies', () => {
    it('a copy has the ID, checksum and file list of its original, but is another object', async () => {
      const original = await backUp()
      const copied = expectOk(await copy(original))
      expect(copied.receipt).to.deep.equal(original)
      expect(gunzipSync(fs.readFileSync(file('files.gz', 'usb')))).to.deep.equal(
        gunzipSync(fs.readFileSync(file('files.gz'))),
      )
      fs.symlinkSync(lab.at('backup'), lab.at('second-mount'))
      const {objectId} = (await list()).replicas[0]!
      expect(copied.objectId).to.be.a('string').and.not.equal(objectId)
      expect((await list('second-mount')).replicas[0]!.objectId).to.equal(objectId)
    })

    it('two replicas that were finished within one tick of the clock are different objects', async () => {
      expectOk(await copy(await backUp()))
      const {lstatSync} = fs
      const stub = sinon.stub(fs, 'lstatSync').callsFake((name, options) => {
        const stats = lstatSync(name, options)
        return stats && Object.assign(stats, {ctimeMs: 1234.5})
      })
      const [original, copied] = await Promise.all([list(), list('usb')]).finally(() => stub.restore())
      expect(copied.replicas[0]!.objectId).not.to.equal(original.replicas[0]!.objectId)
    })

    it('a copy keeps to the bandwidth limit', async () => {
      const original = await backUp()
      const usb = await lab.open('usb', {bytesPerSecond: 50_000})
      expectOk(await store(usb, original, await get(original), {original}))
      const sleptMs = lab.clock.slept.reduce((sum, ms) => sum + ms, 0)
      expect(sleptMs).to.be.closeTo(fs.statSync(file('tar.gz')).size / 50, 1)
    })

    it('an interrupted copy continues where it ended, also beyond the first sealed block', async () => {
      const cut = 33 * 2 ** 20
      const plain = await lab.open('backup', {backup: {compression: 'none'}})
      const original = expectOk(await store(plain, labelOf(1), {stream: streamOf(lab.tar(1, cut + 5000))})).receipt
      const {archive, starts} = await watched(original)
      const read: ArchiveFile['read'] = (_start, sink) =>
        streamOf(lab.tar(1).subarray(0, cut))
          .read(sink)
          .andThen(() => failAsync('unreachable', 'connection lost'))
      expectErr(await copy(original, {archive: {...archive, read}}))
      expect(lab.names('usb')).to.deep.equal([`${ID}.tar.part`])
      const {receipt} = expectOk(await copy(original, {archive}))
      expect(starts).to.deep.equal([cut])
      expect(await verify(receipt, 'usb')).to.include({kind: 'read', checksum: original.checksum})
    })

    it('a damaged copy stays until its replacement is complete', async () => {
      const original = await backUp()
      const {receipt} = expectOk(await copy(original))
      flipByte(file('tar.gz', 'usb'))
      const archive = {...(await get(original)).archive!, read: () => failAsync<void>('unreachable', 'connection lost')}
      expectErr(await copy(original, {archive}, receipt))
      expect(lab.names('usb')).to.include.members(COMPLETE)
      expectOk(await copy(original, undefined, receipt))
      expect(lab.names('usb')).to.deep.equal(COMPLETE)
      expect((await verify(receipt, 'usb')).kind).to.equal('read')
    })

    it('a damaged original is not copied', async () => {
      const original = await backUp()
      flipByte(file('tar.gz'))
      expect(expectErr(await copy(original)).kind).to.equal('check-failed')
      expect(lab.names('usb')).to.deep.equal([])
    })
  })

  describe('that others can write to', () => {
    for (const [kind, link] of [
      ['symbolic', fs.symlinkSync],
      ['hard', fs.linkSync],
    ] as const) {
      it(`a copy does not write through planted ${kind} links`, async () => {
        const original = await backUp()
        // A genuine prefix, so that only the link prevents resuming.
        const victim = fs.readFileSync(file('tar.gz')).subarray(0, 10)
        fs.writeFileSync(lab.at('victim'), victim, {mode: 0o600})
        fs.writeFileSync(file('x'), 'evil')
        fs.mkdirSync(lab.at('usb/photos'), {recursive: true})
        for (const suffix of ['x.part', 'tar.gz.part', 'files.gz.part', 'json.part', 'json']) {
          link(lab.at('victim'), file(suffix, 'usb'))
        }

        expectOk(await copy(original))
        expect(fs.readFileSync(lab.at('victim'))).to.deep.equal(victim)
        expect(lab.names('usb')).to.deep.equal(COMPLETE)
      })
    }

    it('a planted beginning of a copy is discarded', async () => {
      const original = await backUp()
      plantUnfinished(gzipSync('evil'))
      const {archive, starts} = await watched(original)
      const {checksum: _, ...withoutChecksum} = original
      const {receipt} = expectOk(await copy(withoutChecksum, {archive}))
      expect(starts).to.deep.equal([0])
      expect(receipt.checksum).to.equal(original.checksum)
    })

    it('a copy is not continued in a file that others can read', async () => {
      const original = await backUp()
      plantUnfinished(fs.readFileSync(file('tar.gz')).subarray(0, 2), 0o666)
      expectOk(await copy(original))
      expect(fs.statSync(file('tar.gz', 'usb')).mode & 0o777).to.equal(0o600)
    })

    it('a link in place of the service folder is not followed', async () => {
      const receipt = await backUp()
      fs.renameSync(lab.at('backup/photos'), lab.at('outside'))
      fs.symlinkSync(lab.at('outside'), lab.at('backup/photos'))
      const destination = await lab.open()
      expectErr(await destination.list({known: []}))
      expectErr(await destination.delete([receipt]))
      expectErr(await store(destination, labelOf(2), lab.payload(2)))
      expect(fs.readdirSync(lab.at('outside')).sort()).to.deep.equal(COMPLETE)
    })

    it('a link in place of an archive is damage', async () => {
      const receipt = await backUp()
      fs.renameSync(file('tar.gz'), lab.at('outside'))
      fs.symlinkSync(lab.at('outside'), file('tar.gz'))
      expect((await list()).replicas[0]!.damage?.message).to.contain('is not a regular file')
      expect((await verify(receipt)).kind).to.equal('damaged')
    })

    it('files come from the signed list without reading the archive', async () => {
      const receipt = await backUp()
      flipByte(file('tar.gz'))
      expect(await pathsIn(receipt)).to.deep.equal(['/srv/photos', '/srv/photos/a.jpg'])
    })

    it('a forged file list is ignored', async () => {
      const receipt = await backUp()
      fs.writeFileSync(file('files.gz'), gzipSync('{"path":"/etc/shadow","type":"file"}\n'))
      expect(await pathsIn(receipt)).to.deep.equal(['/srv/photos', '/srv/photos/a.jpg'])
    })

    it('an edited manifest is damage', async () => {
      const receipt = await backUp()
      editManifest((manifest) => ({...manifest, sizeBytes: 1}))
      const [listed] = (await list()).replicas
      expect(listed!.isAuthentic).to.equal(false)
      expect(listed!.damage?.message).to.contain('has changed since it was written')
      expect((await verify(receipt)).kind).to.equal('damaged')
    })

    it("another key's or another service's backup is not authentic, and verifying does not sign it", async () => {
      const foreign = await lab.open('backup', {keyFile: 'other-key'})
      const {receipt} = expectOk(await store(foreign, labelOf(1), lab.payload(1)))
      expectOk(await store(await lab.open('backup', {service: 'mail'}), labelOf(2), lab.payload(2)))
      fs.cpSync(lab.at('backup/mail'), lab.at('backup/photos'), {recursive: true})
      expect((await verify(receipt)).kind).to.equal('read')
      expect((await list()).replicas.map(({isAuthentic}) => isAuthentic)).to.deep.equal([false, false])
    })

    it('a swapped archive is damage, whether its unsigned manifest has the new or the old checksum', async () => {
      const receipt = await backUp()
      expectOk(await store(await lab.open('backup', {keyFile: 'other-key'}), labelOf(1), lab.payload(2)))
      expect(await verify(receipt)).to.deep.equal({
        kind: 'damaged',
        message: `${ID} was replaced by another backup with the same ID`,
      })
      editManifest((manifest) => ({...manifest, sha256: receipt.checksum}))
      expect((await verify(receipt)).kind).to.equal('damaged')
    })
  })

  describe('markers', () => {
    it('listing, describing and read-only runs create nothing', async () => {
      await list()
      expectOk(await (await lab.open()).describe())
      fs.rmSync(lab.at('key'), {force: true})
      const readOnly = await lab.open('backup', {folderUse: 'read'})
      expectErr(await readOnly.begin(labelOf(1), {isResumed: false}))
      expectErr(await readOnly.adopt!())
      expect(fs.readdirSync(lab.home)).to.deep.equal([])
      expect(lab.values.size).to.equal(0)
    })

    it('another disk is refused until it is adopted, and then both disks work', async () => {
      expectOk(await copy(await backUp()))
      const first = (await list('usb')).medium
      fs.renameSync(lab.at('usb'), lab.at('first-disk'))
      const refusal = expectErr(await (await lab.open('usb')).list({known: []}))
      expect(isUnreachableFailure(refusal)).to.equal(true)
      expect(String(refusal.hint)).to.match(/homelab autopilot backup adopt usb$/)
      expectOk(await (await lab.open('usb')).adopt!())
      const second = (await list('usb')).medium
      expect(second).to.be.a('string').and.not.equal(first)
      fs.renameSync(lab.at('usb'), lab.at('second-disk'))
      fs.renameSync(lab.at('first-disk'), lab.at('usb'))
      expect((await list('usb')).medium).to.equal(first)
      fs.writeFileSync(lab.at('usb/.homelab-backups'), 'a-third-disk\n')
      expect(isUnreachableFailure(expectErr(await (await lab.open('usb')).list({known: []})))).to.equal(true)
    })

    it('an empty mount point is refused after the state is lost, and adopted disks stay known', async () => {
      await backUp()
      fs.renameSync(lab.at('backup'), lab.at('first-disk'))
      fs.mkdirSync(lab.at('backup'))
      lab.values.clear()
      const refusal = expectErr(await store(await lab.open(), labelOf(2), lab.payload(2)))
      expect(String(refusal.hint)).to.match(/homelab autopilot backup adopt$/)
      expect(fs.readdirSync(lab.at('backup'))).to.deep.equal([])

      expectOk(await (await lab.open()).adopt!())
      lab.values.clear()
      expect((await list()).replicas).to.have.length(0)
      fs.renameSync(lab.at('backup'), lab.at('second-disk'))
      fs.renameSync(lab.at('first-disk'), lab.at('backup'))
      expect((await list()).replicas).to.have.length(1)
    })

    it('a damaged file of known destinations is rewritten, and an unwritable one stops no backup', async () => {
      await backUp()
      const file = lab.at('known-destinations.json')
      const intact = fs.readFileSync(file, 'utf8')
      fs.writeFileSync(file, '{"adopted-disks": 1')
      await list()
      expect(fs.readFileSync(file, 'utf8')).to.equal(intact)
      fs.rmSync(file)
      fs.mkdirSync(file)
      expectOk(await store(await lab.open(), labelOf(2), lab.payload(2)))
    })

    it('a disk that disappears after a replica was opened does not make it damaged', async () => {
      const receipt = await backUp()
      const payload = expectOk(await (await lab.open()).get(receipt, ({message}) => expect.fail(message)))
      fs.renameSync(lab.at('backup'), lab.at('unplugged'))
      expect(isUnreachableFailure(expectErr(await contentsOf(payload)))).to.equal(true)
    })

    it('a link in place of the marker is never written through, and adopting replaces it', async () => {
      fs.mkdirSync(lab.at('backup'))
      fs.symlinkSync(lab.at('victim'), lab.at('backup/.homelab-backups'))
      expectErr(await store(await lab.open(), labelOf(1), lab.payload(1)))
      expectOk(await (await lab.open()).adopt!())
      await backUp()
      expect(fs.existsSync(lab.at('victim'))).to.equal(false)
    })
  })
})
