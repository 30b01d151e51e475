import {expect} from 'chai'
import {errAsync, ok, okAsync} from 'neverthrow'
import sinon from 'sinon'
import type {Listing} from '../../../../../src/autopilot/core/drivers/destination.js'
import type {ServiceSettings} from '../../../../../src/autopilot/core/settings/settings.js'
import {StorageEstimates} from '../../../../../src/autopilot/destinations/estimate/storage.js'
import {markOf} from '../../../../../src/domain/backup/autopilot-mark.js'
import {failure, type Failure} from '../../../../../src/domain/failure.js'
import {GuestRepository} from '../../../../../src/repositories/guest/guests.js'
import {BackupRepository} from '../../../../../src/repositories/storage/backups.js'
import {BackupInventoryService} from '../../../../../src/services/backup/find.js'
import {Inventory} from '../../../../../src/services/lookup/inventory.js'
import {DEFAULTS} from '../../../../helpers/autopilot/autopilot-settings.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {StubAutopilot} from '../../../../helpers/autopilot/stub-autopilot.js'
import {StubPve} from '../../../../helpers/proxmox/stub-pve.js'
import {expectOk} from '../../../../helpers/result.js'

const MIB = 1024 * 1024
const DAY = 86_400_000
const NOW = Date.UTC(2026, 0, 31, 12)
const photos: ServiceSettings = {name: 'photos', type: 'generic', backup: true, paths: ['/srv'], exclude: []}
const db: ServiceSettings = {...photos, name: 'db', type: 'vm', paths: []}

describe('the storage needed for backups', () => {
  /** The size of each backup and the data that it added, in MiB, by the number of days ago. */
  let stored: Record<number, readonly [number, number]>
  let destinationFailure: Failure | undefined
  let guestBackups: readonly object[]

  beforeEach(() => {
    stored = {}
    guestBackups = []
    destinationFailure = undefined
  })
  afterEach(() => sinon.restore())

  const listing = (): Listing => ({
    address: '/mnt/backups/photos',
    replicas: Object.entries(stored).map(([days, [size, added]]) => ({
      receipt: {id: days, run: days, time: NOW - Number(days) * DAY, sizeBytes: size * MIB, addedBytes: added * MIB},
      isAuthentic: true,
    })),
  })

  class ListingDrivers {
    source({type}: ServiceSettings) {
      return type === 'plugin' ? {} : {survey: () => okAsync(4 * MIB)}
    }

    destination() {
      return destinationFailure === undefined ? okAsync({list: () => okAsync(listing())}) : errAsync(destinationFailure)
    }
  }

  const estimates = async (): Promise<StorageEstimates> => {
    const pve = new StubPve()
    const guest = {vmid: 1, name: 'db', type: 'qemu', node: 'a', diskBytes: 100 * MIB}
    pve.stub(Inventory).resources.callsFake(() => okAsync({nodes: [], guests: [guest], storages: []} as never))
    pve.stub(BackupInventoryService).list.callsFake(() => okAsync({backups: guestBackups} as never))
    pve.stub(GuestRepository).config.returns(okAsync({name: 'db'} as never))
    pve
      .stub(BackupRepository)
      .config.callsFake((_node, volume) => okAsync(`name: ${volume === 'foreign' ? 'old' : 'db'}`))
    return new StorageEstimates(
      new StubAutopilot({
        settings: {
          ...DEFAULTS,
          backup: {...DEFAULTS.backup, compression: 'none', storage: 'nas', schedule: '03:30', retention: {last: 4}},
        },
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

  it('the estimate uses the receipts of earlier backups', async () => {
    stored = {3: [2, 2], 2: [3, 1], 1: [4, 1]}
    expect(await estimate()).to.equal('backups 3 4 12 16 6 7')
  })

  it('the estimate uses assumptions without backups, even before a folder is configured', async () => {
    expect(await estimate()).to.equal('assumed 0 4 4 16 4 4')
    destinationFailure = failure('config-invalid', 'no folder')
    expect(await estimate()).to.equal('assumed 0 4 4 16 4 4')
    destinationFailure = failure('unreachable', 'no disk')
    expect(await estimate()).to.equal('no disk')
  })

  it('the estimate for plugins and VMs uses only their newest backup', async () => {
    const plugin: ServiceSettings = {...photos, type: 'plugin'}
    expect(await estimate(plugin)).to.equal('photos has no backup yet')
    stored = {1: [8, 8]}
    expect(await estimate(plugin)).to.equal('assumed 1 4 8 32 8 8')
  })

  it('the estimate for a guest is the size of its newest archive, or half of its disks without any', async () => {
    const archive = (days: number, sizeMib: number, more: object = {}) => ({
      time: new Date(NOW - days * DAY).toISOString(),
      sizeBytes: sizeMib * MIB,
      storage: 'nas',
      volume: `nas:backup/${days}`,
      format: 'vma.zst',
      vmid: 1,
      notes: markOf('20260101-033000-abcd', 'db'),
      ...more,
    })
    guestBackups = [
      ...[archive(1, 30), archive(2, 20, {notes: 'by hand'}), archive(3, 10)],
      ...[archive(4, 99, {format: 'pbs-vm'}), archive(5, 1 / MIB)],
    ]
    expect(await estimate(db)).to.equal('assumed 4 4 120 120 31.8 31.8')
    guestBackups = []
    expect(await estimate(db)).to.equal('assumed 0 4 50 200 50 53')
    guestBackups = [archive(1, 30, {volume: 'foreign', notes: 'old'})]
    expect(await estimate(db)).to.equal('assumed 0 4 50 200 50 53')
  })

  it('each further copy of a guest in restic adds a tenth of its archive', async () => {
    const {resticCopies} = expectOk(await (await estimates()).estimate(db))
    expect(resticCopies).to.deep.equal({nowBytes: 50 * MIB, fullBytes: (50 + 3 * 5) * MIB})
  })

  it('the estimates of all services are added up and compared with the free space', async () => {
    const started: string[] = []
    const {advice, results, total} = await (
      await estimates()
    ).all([photos, {...photos, name: 'music'}, db], {
      signal: new AbortController().signal,
      onStart: (service) => started.push(service),
    })
    expect(started).to.deep.equal(['photos', 'music', 'db'])
    expect(results.map((result) => result.ok && result.value.service)).to.deep.equal(started)
    expect(total.files).to.deep.equal({nowBytes: 2 * 4 * MIB, fullBytes: 2 * 16 * MIB})
    expect(total.vzdump).to.deep.equal({nowBytes: 50 * MIB, fullBytes: 200 * MIB})
    expect(advice.join(' ')).to.match(/restic is the better choice.*Backup Server is the better choice/)
  })
})
