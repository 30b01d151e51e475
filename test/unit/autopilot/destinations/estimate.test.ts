import {expect} from 'chai'
import {estimateStorageNeed, storageUse, type StorageNeed} from '../../../../src/autopilot/backup/catalog/forecast.js'
import {shortageText, storageCapacities} from '../../../../src/autopilot/destinations/estimate/capacity.js'
import {recommend} from '../../../../src/autopilot/destinations/estimate/recommendation.js'
import type {Retention} from '../../../../src/domain/backup/retention.js'
import type {NodeStorage} from '../../../../src/domain/storage/storage.js'

const DAY = 86_400_000
const GIB = 1024 ** 3

describe('storage estimates', () => {
  const need: StorageNeed = {sizeBytes: 2000, backupBytes: 1000, changedBytes: 100, changes: 'backups'}
  const forecast = (retention: Retention, existing = 0) => storageUse(need, existing, {intervalMs: DAY, retention})

  it('counts as many backups as the retention policy keeps, or those of a year without one', () => {
    expect(forecast({daily: 7, weekly: 4}).backups.full).to.equal(11)
    expect(forecast({}, 5).backups.full).to.equal(370)
  })

  it('counts each archive in full, but only the changes of deduplicated backups', () => {
    expect(forecast({last: 4}, 3)).to.deep.equal({
      backups: {now: 3, full: 4},
      archives: {nowBytes: 3000, fullBytes: 4000},
      chunks: {nowBytes: 1200, fullBytes: 1300},
    })
  })

  it('expects more changes between backups that are further apart, up to a full backup', () => {
    expect(forecast({weekly: 2}).chunks.fullBytes).to.equal(1265)
    expect(forecast({yearly: 2}).chunks.fullBytes).to.equal(2000)
  })

  it('does not expect a single import to happen every night', () => {
    const after = (...added: number[]) =>
      estimateStorageNeed(added.map((addedBytes) => ({sizeBytes: 9000, addedBytes})))
    expect(after(500, 8000)).to.include({changes: 'assumed', changedBytes: 18})
    expect(after(500, 8000, 10, 30)).to.include({changes: 'backups', changedBytes: 20})
  })

  it('takes the compression from the newest archive', () => {
    expect(estimateStorageNeed([{sizeBytes: 100, storedBytes: 25}], 200)).to.include({backupBytes: 50})
    expect(estimateStorageNeed([], 200)).to.include({backupBytes: 200})
    expect(estimateStorageNeed([])).to.equal(undefined)
  })

  it('recommends deduplication only if it saves much space', () => {
    const use = (gib: number) => ({nowBytes: 0, fullBytes: gib * GIB})
    expect(recommend({files: use(10), restic: use(2), vzdump: use(10), pbs: use(9)})).to.deep.equal([
      'For files, restic is the better choice: backups need about 2 GiB, compared with 10 GiB as archives.',
      'For guests, archives are enough: a Proxmox Backup Server would save little space.',
    ])
    expect(recommend({})).to.deep.equal([])
  })
})

describe('free space for guest backups', () => {
  const storage = (name: string, node: string, totalGib: number, more: Partial<NodeStorage> = {}): NodeStorage => ({
    storage: name,
    node,
    available: true,
    shared: true,
    content: ['backup'],
    totalBytes: totalGib * GIB,
    usedBytes: 10 * GIB,
    ...more,
  })
  const need = (name: string, node: string, fullGib: number, now = 0) => ({
    place: {storage: name, node},
    backups: {now},
    vzdump: {nowBytes: 5 * GIB, fullBytes: fullGib * GIB},
    pbs: {nowBytes: GIB, fullBytes: 2 * GIB},
  })

  it('the available space is computed per storage, and includes the size of the existing backups', () => {
    const storages = [
      ...[storage('nas', 'a', 100), storage('nas', 'b', 100), storage('pbs', 'a', 13, {type: 'pbs'})],
      ...[storage('local', 'a', 50, {shared: false}), storage('local', 'b', 500, {shared: false})],
    ]
    const needs = [need('nas', 'a', 60, 1), need('nas', 'b', 40), need('local', 'a', 45), need('local', 'b', 45)]
    const rooms = storageCapacities(storages, [...needs, need('pbs', 'a', 500), need('gone', 'a', 1)])
    const [nas, local, other, server] = rooms
    expect(nas).to.deep.equal({
      storage: 'nas',
      neededBytes: 100 * GIB,
      availableBytes: 95 * GIB,
      missingBytes: 5 * GIB,
    })
    expect(local).to.include({node: 'a', missingBytes: 5 * GIB})
    expect(other).to.deep.include({node: 'b'}).and.not.to.have.property('missingBytes')
    expect(server).to.deep.equal({storage: 'pbs', neededBytes: 2 * GIB, availableBytes: 3 * GIB})
    expect(shortageText(local!)).to.contain('local on a').and.to.contain('(5 GiB short)')
  })
})
