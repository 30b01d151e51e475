import {buffer} from 'node:stream/consumers'
import {expect} from 'chai'
import {err, ok, ResultAsync} from 'neverthrow'
import {archiveDamage, clearRefutedDamage} from '../../../../src/autopilot/backup/archive-damage.js'
import {assess} from '../../../../src/autopilot/backup/catalog/verdict.js'
import {recordDamage} from '../../../../src/autopilot/backup/lookup.js'
import {sinkFailure, type Stream} from '../../../../src/autopilot/core/drivers/payload.js'
import type {Chunks} from '../../../../src/autopilot/core/programs/streams.js'
import {ARCHIVE_END, encodeHeader} from '../../../../src/autopilot/core/programs/tar-entries.js'
import {writeGuestArchive} from '../../../../src/autopilot/destinations/guest-archives/incremental.js'
import {damageInZstdOutput} from '../../../../src/domain/backup/damage.js'
import {failure} from '../../../../src/domain/failure.js'
import type {BackupTest} from '../../../../src/domain/restore-test/result.js'
import {JobLab} from '../../../helpers/autopilot/job-lab.js'
import {backupTest} from '../../../helpers/backup/backup-tests.js'
import {CLUSTER, HEADER_BYTES, writeVma} from '../../../helpers/backup/vma.js'

const vma = () => writeVma([Buffer.alloc(3 * CLUSTER, 'data')])
const ENTRY = encodeHeader({path: '/etc', type: 'directory', mode: 0o755, uid: 0, gid: 0, mtime: '0', size: 0})
const GARBAGE = Buffer.alloc(512, 'X')

async function copy(format: string, bytes: Buffer, {isCut = false, isRestorable = false} = {}): Promise<string> {
  async function* chunks(): Chunks {
    yield bytes
  }

  const read: Stream['read'] = (sink) =>
    ResultAsync.fromThrowable(
      sink,
      sinkFailure,
    )(chunks()).andThen(() => (isCut ? err(failure('unreachable', 'lost')) : ok([])))
  const write = (stream: Stream) =>
    stream.read(async (data) => void (await buffer(data))).map((warnings) => ({warnings}))
  return writeGuestArchive({format, read}, write, isRestorable).match(
    ({warnings}) => (warnings.length > 0 ? 'unchanged' : 'rewritten'),
    ({details, kind}) => details?.reason ?? kind,
  )
}

describe("damage in a guest's archive", () => {
  const archives: [title: string, format: string, bytes: () => Buffer, outcome: string][] = [
    ['an intact VMA', 'vma', vma, 'rewritten'],
    ['an incomplete VMA', 'vma', () => vma().subarray(0, -1), 'original-damaged'],
    ['a VMA with a corrupt extent', 'vma', () => vma().fill('X', HEADER_BYTES, HEADER_BYTES + 9), 'original-damaged'],
    ['a VMA with an invalid first header', 'vma', () => vma().fill('X', 100, 110), 'unchanged'],
    ['a short file that is no VMA', 'vma', () => GARBAGE, 'unchanged'],
    ['an incomplete tar', 'tar', () => ENTRY, 'original-damaged'],
    ['a tar with an invalid second header', 'tar', () => Buffer.concat([ENTRY, GARBAGE]), 'original-damaged'],
    ['a tar with an invalid first header', 'tar', () => GARBAGE, 'unchanged'],
    ['a tar with data after its end', 'tar', () => Buffer.concat([ENTRY, ARCHIVE_END, GARBAGE]), 'unchanged'],
  ]
  for (const [title, format, bytes, outcome] of archives) {
    it(`the copy of ${title} ends as ${outcome}`, async () => expect(await copy(format, bytes())).to.equal(outcome))
  }

  it('a cut connection proves no damage', async () => {
    expect(await copy('vma', vma().subarray(0, -1), {isCut: true})).to.equal('unreachable')
  })

  it('an archive that our reader rejects is copied unchanged after it has passed a test', async () => {
    expect(await copy('vma', vma().subarray(0, -1), {isRestorable: true})).to.equal('unchanged')
  })

  it("only zstd's complaints about the data prove damage", () => {
    const proves = (text: string, hasWholeInput = true) => damageInZstdOutput(text, hasWholeInput) !== undefined
    expect(proves('stdin : Decoding error (36) : Data corruption detected', false)).to.equal(true)
    expect(proves("stdin : Decoding error (36) : Restored data doesn't match checksum")).to.equal(true)
    expect(proves('stdin : Read error (39) : premature end')).to.equal(true)
    expect(proves('stdin : Read error (39) : premature end', false)).to.equal(false)
    expect(proves('stdin : Decoding error (36) : Frame requires too much memory for decoding')).to.equal(false)
    expect(proves('zstd: stdin: unsupported format')).to.equal(false)
    expect(proves('Corrupted MAC on input.')).to.equal(false)
  })

  it('a damaged archive stays damaged until it passes a later full restore test', async () => {
    const lab = await JobLab.create()
    await lab.nights(1)
    const {autopilot} = lab
    const {catalog} = autopilot
    const target = lab.target()
    const {receipt} = catalog.replicas(target)[0]!
    const at = lab.clock.now()
    const conditionAfter = (test: Partial<BackupTest>, testedAt = at + 1) => {
      const backup = {volume: receipt.id, time: ''}
      const list = () => [backupTest({result: 'booted', backup, testedAt: new Date(testedAt).toISOString(), ...test})]
      Object.defineProperty(autopilot, 'testRecord', {value: {list}, configurable: true})
      clearRefutedDamage(autopilot, target.service)
      return assess(catalog.replicas(target)[0]!).condition
    }

    recordDamage(autopilot, target, receipt, archiveDamage(receipt, 'it is incomplete'))
    catalog.observe(target, receipt.id, {kind: 'damaged', at, message: 'it is gone'})
    catalog.observe(target, receipt.id, {kind: 'read', at, checksum: receipt.checksum, sizeBytes: receipt.sizeBytes})
    expect(catalog.openFindings('db').map(({code}) => code)).to.include('replica-damaged')

    expect(conditionAfter({}, at - 1)).to.equal('damaged')
    expect(conditionAfter({result: 'unconfirmed'})).to.equal('damaged')
    expect(conditionAfter({restore: 'live'})).to.equal('damaged')
    expect(conditionAfter({restore: 'full'})).to.equal('ok')
    expect(catalog.openFindings('db')).to.deep.equal([])
  })
})
