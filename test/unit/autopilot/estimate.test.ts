import {expect} from 'chai'
import {shortageText, storageCapacities} from '../../../src/autopilot/estimate/capacity.js'
import type {NodeStorage} from '../../../src/domain/storage/storage.js'
import {
  positionsAtFullRetention,
  estimateStorageNeed,
  schedulePositions,
  storageUse,
  type CurrentData,
} from '../../../src/autopilot/catalog/forecast.js'
import {recommend} from '../../../src/autopilot/estimate/recommendation.js'
import type {Retention} from '../../../src/domain/backup/retention.js'

const DAY = 86_400_000
const NOW = Date.UTC(2026, 0, 31, 3, 30)
const MIB = 1024 * 1024
const GIB = 1024 * MIB

const CLOCK = {intervalMs: DAY, now: NOW}

/** Returns the receipts of nightly backups, from their sizes and the bytes that they added. */
const nights = (...backups: readonly (readonly [sizeBytes: number, addedBytes?: number])[]) =>
  backups.map(([sizeBytes, addedBytes], index) => ({
    time: NOW - (backups.length - 1 - index) * DAY,
    sizeBytes,
    ...(addedBytes !== undefined && {addedBytes}),
  }))

describe('storage estimates', () => {
  it('the estimate treats backups from one day like backups from several days', () => {
    expect(schedulePositions([NOW, NOW + 5, NOW + DAY, NOW + 4 * DAY], DAY)).to.deep.equal([0, 1, 2, 5])
  })

  it('the estimate counts as many backups as the retention policy keeps', () => {
    const kept = (times: readonly number[], retention: Retention): number[] =>
      positionsAtFullRetention(times, {intervalMs: DAY, retention, timeZone: 'UTC'})
    expect(kept([NOW], {last: 3})).to.deep.equal([0, 1, 2])
    // They are full already.
    expect(kept([NOW, NOW + 1, NOW + 2], {last: 3})).to.deep.equal([0, 1, 2])
    expect(kept([NOW], {daily: 7, weekly: 4})).to.have.length(11)
    expect(kept([NOW], {})).to.have.length(366)
  })

  it('adds up the growth and the replaced data that earlier backups have recorded', () => {
    const history = nights([200, 200], [300, 150], [400, 150])
    const need = estimateStorageNeed(history, undefined, CLOCK)!
    const options = {...CLOCK, retention: {last: 4}, timeZone: 'UTC'}
    const times = history.map(({time}) => time)
    expect(need.changes).to.equal('backups')
    expect(storageUse(need, times, options)).to.deep.equal({
      backups: {now: 3, full: 4},
      archives: {nowBytes: 900, fullBytes: 1400},
      chunks: {nowBytes: 500, fullBytes: 650},
    })
  })

  it('does not expect a single import to happen every night', () => {
    expect(estimateStorageNeed(nights([10, 10], [9000, 8990]), undefined, CLOCK)).to.include({
      archiveGrowth: 0,
      changes: 'assumed',
    })
    const later = estimateStorageNeed(nights([10, 10], [9000, 8990], [9000, 0]), undefined, CLOCK)!
    expect([later.chunkGrowth, later.replaced(30)]).to.deep.equal([0, 0])
  })

  it('takes the compression from the newest archive, unless it was measured', () => {
    const history = [{time: NOW, sizeBytes: 100, storedBytes: 25}]
    expect(estimateStorageNeed(history, {sizeBytes: 200}, CLOCK)).to.include({archiveBytes: 50, chunkBytes: 50})
    const measured = {sizeBytes: 200, ratios: {archive: 0.5, chunks: 0.1}}
    expect(estimateStorageNeed(history, measured, CLOCK)).to.include({archiveBytes: 100, chunkBytes: 20})
    expect(estimateStorageNeed([], undefined, CLOCK)).to.equal(undefined)
  })

  it('uses the modification times of files, unless most files were just copied', () => {
    const changed = (...daysAgo: readonly number[]): CurrentData => ({
      sizeBytes: daysAgo.length * 10,
      files: daysAgo.map((days) => ({changedAt: NOW - days * DAY, sizeBytes: 10})),
    })
    const {changes, replaced} = estimateStorageNeed([], changed(0.5, 1.5, 99, 99, 99), CLOCK)!
    expect([changes, replaced(1), replaced(2), replaced(3)]).to.deep.equal(['times', 10, 20, 20])
    expect(estimateStorageNeed([], changed(0.1, 0.2, 9), CLOCK)?.changes).to.equal('assumed')
  })

  it('the estimate recommends the backend that saves much space or fits on the disk', () => {
    const use = (fullBytes: number): {nowBytes: number; fullBytes: number} => ({nowBytes: 0, fullBytes})
    const choose = (files: number, restic: number, bytes: number) =>
      recommend({files: use(files * GIB), restic: use(restic * GIB)}, {path: '/mnt/backups', bytes: bytes * GIB})
    expect(choose(10, 2, 100)).to.deep.equal({
      files: 'restic',
      text: 'Use restic for files: backups need 2 GiB, compared with 10 GiB as tar archives; /mnt/backups has 100 GiB available.',
    })
    expect(choose(10, 9, 100)?.files).to.equal('files')
    expect(choose(10, 9, 10)?.files).to.equal('files')
    expect(choose(10, 9, 9.5)?.files).to.equal('restic')
    expect(choose(10, 9, 5)?.text).to.match(
      /^Keep fewer backups .* need 9 GiB, but \/mnt\/backups has only 5 GiB available/,
    )
    expect(recommend({vzdump: use(10), pbs: use(2)})?.guests).to.equal('pbs')
    expect(recommend({})).to.equal(undefined)
    const both = {files: use(10), restic: use(2), vzdump: use(10), pbs: use(2)}
    expect(recommend(both, undefined, ['restic', 'pbs'])?.text).to.match(
      /^Keep restic .*\nKeep the Proxmox Backup Server /,
    )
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
