import assert from 'node:assert/strict'
import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import * as fc from 'fast-check'
import {err, ok, ResultAsync} from 'neverthrow'
import {sinkFailure, unreadable, type Stream} from '../../src/autopilot/core/drivers/payload.js'
import type {Chunks} from '../../src/autopilot/core/programs/streams.js'
import {withoutAccessTimes, withoutProcessIds} from '../../src/autopilot/core/programs/tar-format.js'
import {failure} from '../../src/domain/failure.js'
import {MIB} from '../../src/domain/units.js'
import {ResticLab} from '../helpers/autopilot/restic-lab.js'
import {QUICK_PASSWORD} from '../helpers/backup/copy-lab.js'
import {positionsOf, readVma, writeVma} from '../helpers/backup/vma.js'
import {expectErr, expectOk} from '../helpers/result.js'

/** The options of vzdump and `pct restore` that affect the format. */
const TAR = 'tar --sparse --numeric-owner --acls --xattrs --xattrs-include=* -p'

const ODD_TREE = String.raw`mkdir -p root/etc "root/$(printf '%0120d' 1)"; cd root
  echo text >etc/file; ln etc/file hard-link; ln -s "$(printf '%0200d' 2)" long-link; mkfifo fifo
  echo text >"$(printf 'not-utf8-\377\n-%0150d' 3)"
  for name in sparse "$(printf '%0120d/%0120d' 1 4)"; do truncate -s 3M "$name"; echo end >>"$name"; done
  setfacl -m u:4242:r etc/file; setfacl -d -m g:4242:rx etc
  setfattr -n user.note -v "$(printf 'a\n30 atime=1700000000.123456789\nb')" etc/file
  tar --format=posix -cf etc/inner.tar etc/file; touch -d @1700000000 whole-seconds`

const DESCRIBE_TREE = String.raw`cd "$0"; export LC_ALL=C
  find . -printf '%p %y %m %U %G %T@ %n %l\n' -type f -printf '%p %s %b\n' -exec cksum {} ';' | sort
  find . ! -type l -print0 | sort -z | xargs -0 getfattr --dump --match=- --encoding=hex`

async function* inChunks(bytes: Buffer, size = 65_536): Chunks {
  for (let start = 0; start < bytes.length; start += size) yield bytes.subarray(start, start + size)
}

describe("the copy of a guest's archive", () => {
  let lab: ResticLab
  const shell = (script: string, name = 'sh', input?: Buffer): Buffer =>
    execFileSync('sh', ['-efc', script, name], {cwd: lab.home, input, maxBuffer: 256 * MIB})

  beforeEach(() => (lab = new ResticLab()))
  afterEach(() => lab.remove())

  describe('for a container', () => {
    const pack = (format = 'posix') =>
      shell(`${format === 'posix' ? TAR : 'tar --sparse'} -H ${format} -cf - -C root ./`)
    const rewrite = (tar: Buffer, size?: number) => buffer(withoutProcessIds(withoutAccessTimes(inChunks(tar, size))))
    /** tar pads its last record to 10 KiB. */
    const withoutPadding = (tar: Buffer) => tar.toString('latin1').replace(/\0+$/, '')

    beforeEach(() => shell(ODD_TREE))

    it('unpacks to the same tree, with sparse files, ACLs, attributes, links and odd names', async () => {
      const original = pack()
      const rewritten = await rewrite(original)
      shell(`mkdir back; ${TAR} -xf - -C back`, 'sh', rewritten)

      const tree = shell(DESCRIBE_TREE, 'back').toString('latin1')
      expect(tree).to.contain('user.note').and.contain('system.posix_acl_default')
      expect(tree).to.equal(shell(DESCRIBE_TREE, 'root').toString('latin1'))
      await fc.assert(
        fc.asyncProperty(fc.integer({min: 1, max: 3000}), async (size) =>
          (await rewrite(original, size)).equals(rewritten),
        ),
        {numRuns: 20},
      )
    })

    it('stays the same after its files were read', async () => {
      const first = pack()
      shell('find root -exec touch -a -h {} +')
      const second = pack()

      expect(second.equals(first)).to.equal(false)
      expect(withoutPadding(await rewrite(second))).to.equal(withoutPadding(await rewrite(first)))
    })

    it('is refused if it is cut or corrupt, or has an old sparse header', async () => {
      const tar = pack()
      const cuts = fc.nat(withoutPadding(tar).length)
      await fc.assert(fc.asyncProperty(cuts, (length) => assert.rejects(rewrite(tar.subarray(0, length)))))
      await assert.rejects(rewrite(Buffer.from(tar).fill('X', 20, 30)), /invalid tar header/)
      await assert.rejects(rewrite(pack('gnu')), /unknown type/)
    })
  })

  for (const isImmutable of [false, true]) {
    describe(`in ${isImmutable ? 'an immutable' : 'a'} restic repository`, () => {
      const disks = [randomBytes(8 * MIB)]
      let repository: string
      let reads: number
      let night: number

      beforeEach(() => {
        repository = lab.create('away')
        reads = 0
        night = 0
      })

      /** Like a node, it reports a cut connection only after its output has ended. */
      function streamOf(archive: Buffer, isCut = false): Stream {
        const cut = unreadable(failure('unreachable', 'the connection was lost'))
        const read: Stream['read'] = (sink) => {
          reads++
          const consumed = ResultAsync.fromThrowable(sink, sinkFailure)(inChunks(archive))
          return consumed.andThen(() => (isCut ? err(cut) : ok([]))).mapErr((failed) => (isCut ? cut : failed))
        }

        return {format: 'vma', isOpaque: true, read}
      }

      async function copy(stream: Stream, origin: object = {volume: 'vzdump-qemu-100-2027_01_01-03_00_00.vma.zst'}) {
        const original = {id: 'original', run: `night-${++night}`, time: Date.now(), sizeBytes: MIB, ...origin}
        return lab.store(await lab.open(repository, {}, {isImmutable}), {stream}, {original})
      }

      const snapshotCount = (): number => JSON.parse(lab.restic(repository, 'snapshots', '--json')).length
      const newestCopy = () =>
        shell(`RESTIC_PASSWORD='${QUICK_PASSWORD}' restic --no-cache -r away dump latest /photos.tar`)
      const storedBytes = (): number => Number.parseInt(shell('du -sb away').toString(), 10)

      it('stores almost nothing for an unchanged VM, and is an ordinary archive @smoke', async () => {
        expectOk(await copy(streamOf(writeVma(disks))))
        const first = storedBytes()
        expectOk(await copy(streamOf(writeVma(disks, {order: positionsOf(disks).toReversed()}))))

        expect(storedBytes() - first).to.be.below(first / 100)
        expect(lab.warnings).to.deep.equal([])
        expect(readVma(newestCopy()).disks[0]!.equals(disks[0]!)).to.equal(true)
      })

      const obstacles = {
        "it has the VM's memory": () => writeVma(disks, {names: ['vmstate']}),
        'its first header has a wrong checksum': () => writeVma(disks).fill('X', 100, 110),
      }
      for (const [reason, create] of Object.entries(obstacles)) {
        it(`is the unchanged archive, with a warning and no other snapshot, if ${reason}`, async () => {
          const archive = create()
          expectOk(await copy(streamOf(archive)))

          expect(lab.warnings.join()).to.contain('copied unchanged').and.contain(reason)
          expect(snapshotCount()).to.equal(1)
          expect(newestCopy().equals(archive)).to.equal(true)
        })
      }

      it('fails for an incomplete archive, and leaves no snapshot', async () => {
        const failed = expectErr(await copy(streamOf(writeVma(disks, {order: positionsOf(disks).slice(0, -1)}))))

        expect(failed).to.deep.include({message: 'it is incomplete', details: {reason: 'original-damaged'}})
        expect({reads, snapshots: snapshotCount()}).to.deep.equal({reads: 1, snapshots: 0})
      })

      it('fails after a cut connection, without a second read', async () => {
        const failed = expectErr(await copy(streamOf(writeVma(disks).subarray(0, 5 * MIB), true)))

        expect(failed.kind).to.equal('unreachable')
        expect({reads, snapshots: snapshotCount()}).to.deep.equal({reads: 1, snapshots: 0})
      })

      it("is unchanged for another platform's archive", async () => {
        const archive = writeVma(disks)
        expectOk(await copy(streamOf(archive), {}))
        expect(newestCopy().equals(archive)).to.equal(true)
      })
    })
  }
})
