import {expect} from 'chai'
import {err, errAsync, ok, okAsync, type Result} from 'neverthrow'
import sinon from 'sinon'
import {CHUNKINGS, chunksOf} from '../../../src/autopilot/estimate/chunks.js'
import type {Listing} from '../../../src/autopilot/catalog/destination.js'
import {markOf} from '../../../src/domain/backup/autopilot-mark.js'
import type {ServiceSettings} from '../../../src/autopilot/settings/settings.js'
import {failure, type Failure} from '../../../src/domain/failure.js'
import {
  FileMeasurer,
  MOST_READ,
  type CurrentFiles,
  type ListedFile,
} from '../../../src/autopilot/estimate/measure-files.js'
import {BackupInventoryService} from '../../../src/services/backup/find.js'
import {StorageEstimates} from '../../../src/autopilot/estimate/storage.js'
import {Inventory} from '../../../src/services/lookup/inventory.js'
import {memoryDatabase} from '../../helpers/memory-database.js'
import {StubAutopilot} from '../../helpers/stub-autopilot.js'
import {DEFAULTS} from '../../helpers/autopilot-settings.js'
import {StubPve} from '../../helpers/stub-pve.js'

const MIB = 1024 * 1024
const DAY = 86_400_000
const NOW = Date.UTC(2026, 0, 31, 12)
const photos: ServiceSettings = {name: 'photos', type: 'generic', backup: true, paths: ['/srv'], exclude: []}
const db: ServiceSettings = {...photos, name: 'db', type: 'vm', paths: []}

/** Each letter is a MiB that is stored as one chunk. */
const data = (letters: string, files: readonly ListedFile[] = []): CurrentFiles => ({
  ...{sizeBytes: letters.length * MIB, archiveBytes: letters.length * MIB, files},
  chunks: chunksOf([[...letters].map((id) => ({id, bytes: MIB, ends: (1 << CHUNKINGS) - 1}))], () => MIB),
})
const file = (daysAgo: number, sizeMib: number): ListedFile => ({
  ...{name: `${daysAgo}`, sizeBytes: sizeMib * MIB, changedAt: NOW - daysAgo * DAY},
})

describe('the storage that backups need', () => {
  /** What is in the backups, by the number of days ago. */
  let stored: Record<number, Result<CurrentFiles, Failure>>
  let current: CurrentFiles
  let read: string[]
  let destinationFailure: Failure | undefined
  let guestBackups: readonly object[]

  beforeEach(() => {
    ;[stored, current, read] = [{}, data('abcd'), []]
    guestBackups = []
    destinationFailure = undefined
    sinon.stub(FileMeasurer.prototype, 'current').callsFake(async () => ok(current))
    sinon.stub(FileMeasurer.prototype, 'stored').callsFake(async ({id}, {archive}) => {
      read.push(`${id}${archive ? ' with its archive' : ''}`)
      return stored[Number(id)]!
    })
  })
  afterEach(() => sinon.restore())

  const listing = (): Listing => ({
    address: '/mnt/backups/photos',
    replicas: Object.entries(stored).map(([days, found]) => {
      const sizeBytes = found.map((files) => files.sizeBytes).unwrapOr(0)
      return {receipt: {id: days, run: days, time: NOW - Number(days) * DAY, sizeBytes}, isAuthentic: true}
    }),
  })

  class ListingDrivers {
    destination() {
      return destinationFailure === undefined ? okAsync({list: () => okAsync(listing())}) : errAsync(destinationFailure)
    }
  }

  const estimates = async (): Promise<StorageEstimates> => {
    const pve = new StubPve()
    const guest = {vmid: 1, name: 'db', type: 'qemu', node: 'a', diskBytes: 100 * MIB}
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [guest], storages: []} as never))
    pve.stub(BackupInventoryService).list.callsFake(() => okAsync({backups: guestBackups} as never))
    return new StorageEstimates(
      new StubAutopilot({
        settings: {...DEFAULTS, backup: {...DEFAULTS.backup, storage: 'nas', schedule: '03:30', retention: {last: 4}}},
        connect: async () => ok(pve),
        timing: {now: () => NOW, random: () => 0},
        database: await memoryDatabase(),
        drivers: ListingDrivers,
      }),
    )
  }

  /** In MiB: archives and chunks, now and with all backups that are kept. */
  const estimate = async (service = photos) => {
    const found = await (await estimates()).estimate(service)
    if (found.isErr()) return found.error.message
    const {backups, changes, files, pbs, restic, vzdump} = found.value
    const needs = [files ?? vzdump, restic ?? pbs].flatMap((use) => [use!.nowBytes, use!.fullBytes])
    return [changes, backups.now, backups.full, ...needs.map((bytes) => Math.round((bytes / MIB) * 10) / 10)].join(' ')
  }

  it('is known from earlier backups', async () => {
    stored = {3: ok(data('ab')), 2: ok(data('abc')), 1: ok(data('abcd'))}
    expect(await estimate()).to.equal('backups 3 4 9 14 4 5')
    expect(read).to.deep.equal(['1 with its archive', '2', '3 with its archive'])
    stored = {2: ok(data('ab')), 1: ok(data('abc'))}
    expect(await estimate()).to.equal('backups 2 4 5 14 3 5')
    read = []
    stored = Object.fromEntries(Array.from({length: 12}, (_, at) => [at + 1, ok(data('abcd'))]))
    await estimate()
    expect(read).to.have.length(10)
  })

  it('is known from the data as they are when a backup is overdue', async () => {
    stored = {4: ok(data('ab')), 3: ok(data('ax'))}
    expect(await estimate()).to.equal('backups 2 4 4.5 11 3.5 6.5')
  })

  it('is known from what else can be read when a backup is damaged', async () => {
    const damaged = err(failure('check-failed', 'damaged'))
    stored = {3: ok(data('ab')), 2: damaged, 1: ok(data('abcd'))}
    expect(await estimate()).to.equal('backups 3 4 9 14 4 5')
    stored = {...stored, 2: err(failure('unreachable', 'no disk'))}
    expect(await estimate()).to.equal('no disk')
  })

  it('follows from the times of files without earlier backups', async () => {
    current = data('abcd', [file(0.5, 1), file(1.5, 1), file(99, 2)])
    expect(await estimate()).to.equal('times 0 4 4 16 4 7')
    stored = {1: ok(data('abc'))}
    expect(await estimate()).to.equal('backups 1 4 3 18 3 6')
    stored = {1: ok(data('abcd'))}
    expect(await estimate()).to.equal('times 1 4 4 16 4 7')
    destinationFailure = failure('config-invalid', 'no folder')
    expect(await estimate()).to.equal('times 0 4 4 16 4 7')
    destinationFailure = failure('unreachable', 'no disk')
    expect(await estimate()).to.equal('no disk')
  })

  it('is assumed for new data, and follows the sizes of backups that are too large to read', async () => {
    expect(await estimate()).to.equal('assumed 0 4 4 16 4 4.2')
    current = {...data('abcd'), sizeBytes: MOST_READ + 1}
    stored = {2: ok({...data(''), sizeBytes: MOST_READ / 2}), 1: ok(current)}
    expect(await estimate()).to.equal('assumed 2 4 5 14 3.1 5.2')
    expect(read).to.deep.equal([])
  })

  it('is known for plugins and virtual machines only from their newest backup', async () => {
    const plugin: ServiceSettings = {...photos, type: 'plugin'}
    expect(await estimate(plugin)).to.equal('photos has no backup yet')
    stored = {1: ok(data('abcdefgh'))}
    expect(await estimate(plugin)).to.equal('assumed 1 4 8 32 8 8.5')
  })

  it('is that of the archives of guests, and half of their disks without any', async () => {
    const archive = (days: number, sizeMib: number, more: object = {}) => ({
      ...{time: new Date(NOW - days * DAY).toISOString(), sizeBytes: sizeMib * MIB, format: 'vma.zst'},
      ...{vmid: 1, notes: markOf('20260101-033000-abcd', 'db'), ...more},
    })
    guestBackups = [
      ...[archive(1, 30), archive(2, 20, {notes: 'by hand'}), archive(3, 10)],
      ...[archive(4, 99, {format: 'pbs-vm'}), archive(5, 1 / MIB)],
    ]
    expect(await estimate(db)).to.equal('assumed 4 4 40 40 32.4 32.4')
    guestBackups = []
    expect(await estimate(db)).to.equal('assumed 0 4 50 200 50 53')
  })

  it('is added up over all services, and compared', async () => {
    const started: string[] = []
    const {recommendation, results, total} = await (
      await estimates()
    ).all([photos, {...photos, name: 'music'}, db], {
      signal: new AbortController().signal,
      onStart: (service) => started.push(service),
    })
    expect(started).to.deep.equal(['photos', 'music', 'db'])
    expect(results.map((one) => one.ok && one.value.service)).to.deep.equal(started)
    expect(total.files).to.deep.equal({nowBytes: 2 * 4 * MIB, fullBytes: 2 * 16 * MIB})
    expect(total.vzdump).to.deep.equal({nowBytes: 50 * MIB, fullBytes: 200 * MIB})
    expect(recommendation).to.include({files: 'restic', guests: 'pbs'})
  })
})
