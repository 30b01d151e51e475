import {expect} from 'chai'
import type {FileEntry, StoredFinding} from '../../../../../src/autopilot/core/state/catalog-records.js'
import {InspectedService, seededRandom} from '../../../../helpers/autopilot/inspected-service.js'
import {scaled} from '../../../../helpers/rounds/scale.js'

const HOUR_MS = 3_600_000
const DAY_MS = 24 * HOUR_MS
const DATABASE = '/srv/shop.db'
const LOSSES = ['none', 'deleted', 'overwritten', 'imported', 'diluted', 'rows', 'size'] as const

/** One application with an hourly and a nightly backup, neither of which retains more than its last backup. */
class Twins {
  readonly hourly: InspectedService
  readonly nightly: InspectedService
  rows = 10_000
  sizeBytes = 1e9
  hour = 0
  private writes = 0

  constructor(
    private readonly isGuest = false,
    hasChecksums = true,
  ) {
    this.hourly = new InspectedService({hasChecksums, intervalHours: 1, isGuest})
    this.nightly = new InspectedService({hasChecksums, isGuest})
  }

  write(path: string, ageDays = 0): void {
    const modifiedAt = Math.floor((this.hourly.nextBackupAt - ageDays * DAY_MS) / 1000) - 1800 + (this.writes % 1000)
    const file = {path, type: 'file', sizeBytes: 4000 + this.writes, modifiedAt, sha256: `contents ${++this.writes}`}
    for (const {files} of [this.hourly, this.nightly]) files.set(path, file)
  }

  fill(folder: string, count: number, ageDays: number): void {
    for (let index = 0; index < count; index++) this.write(`${folder}/${this.writes}.pdf`, ageDays)
  }

  remove(paths: readonly string[]): void {
    for (const service of [this.hourly, this.nightly]) service.remove(paths)
  }

  /** Ends an hour. Returns true if the nightly backup has run too. */
  backUp(): boolean {
    const isNight = this.hour++ % 24 === 0
    for (const service of isNight ? [this.hourly, this.nightly] : [this.hourly]) {
      const database = {engine: 'sqlite', method: 'snapshot', rows: Math.round(this.rows)} as const
      service.sizeBytes = Math.round(this.sizeBytes)
      if (!this.isGuest) {
        service.components = [
          {name: '/srv', identity: 'disk'},
          {name: DATABASE, mayBeEmpty: true, database},
        ]
      }

      service.backUp()
    }

    return isNight
  }
}

function heldBackups(service: InspectedService, notices: readonly StoredFinding[]) {
  const runs = new Set(notices.flatMap(({holds = []}) => holds.map(({run}) => run)))
  return service.backups.filter(({receipt}) => runs.has(receipt.run))
}

function hourlyShop(): InspectedService {
  const service = new InspectedService({intervalHours: 1})
  for (let index = 0; index < 200; index++) service.write(`/srv/orders/${index}.pdf`, 4000, 10)

  service.backUp()
  return service
}

function deleteShare(service: InspectedService, folder: string, share: number): void {
  const paths = service.below(folder)
  service.remove(paths.slice(0, Math.round(paths.length * share)))
  service.backUp()
}

describe('hourly backups compared with those of the day before', () => {
  for (let seed = 1; seed <= scaled({small: 35, full: 420}); seed++) {
    const kind = LOSSES[seed % LOSSES.length]!
    it(`an hourly service reports and holds what a nightly one does (seed ${seed}, loss: ${kind})`, () => {
      const random = seededRandom(seed)
      const between = (low: number, high: number) => low + Math.floor(random() * (high - low + 1))
      random()
      const twins = new Twins(kind === 'size' || (kind === 'none' && seed % 3 === 0), seed % 2 === 0)
      const {hourly, nightly} = twins
      twins.fill('/srv/orders', between(80, 160), seed % 5 === 0 ? 100 : 10)
      twins.fill('/srv/settings', 4, 100)

      const [start, hours, share] = [between(26, 60), between(1, 22), between(60, 97) / 100]
      let victims: string[] = []
      let before = {files: [] as FileEntry[], rows: 0, sizeBytes: 0}
      while (twins.hour <= 96) {
        const {hour} = twins
        twins.write('/srv/app.log')
        if (random() < 0.2) twins.fill('/srv/orders', 1, 0)
        if (random() < 0.05) twins.remove(hourly.below('/srv/orders').slice(-1))

        twins.rows *= 0.998 + random() * 0.005
        twins.sizeBytes *= 0.998 + random() * 0.004

        if (kind === 'imported' && hour === start - 2) twins.fill('/srv/import', 600, 5)
        if (hour === start) {
          const all = hourly.below(kind === 'imported' ? '/srv/import' : '/srv/orders')
          victims = all.slice(0, Math.round(all.length * share))
          before = {files: victims.map((path) => hourly.files.get(path)!), rows: twins.rows, sizeBytes: twins.sizeBytes}
          if (kind === 'diluted') twins.fill('/srv/import', 300, 5)
        }

        if (hour > start && hour <= start + hours) {
          const step = victims.splice(0, Math.ceil(victims.length / (start + hours + 1 - hour)))
          if (kind === 'overwritten') for (const path of step) twins.write(path)
          else if (kind === 'rows') twins.rows *= (1 - share) ** (1 / hours)
          else if (kind === 'size') twins.sizeBytes *= (1 - share) ** (1 / hours)
          else if (kind !== 'none') twins.remove(step)
        }

        if (!twins.backUp()) continue

        for (const {code, isCritical, message} of nightly.opened) {
          const same = hourly.open.filter((notice) => notice.code === code && (notice.isCritical || !isCritical))
          expect(same, `hour ${hour}: ${message}`).not.to.be.empty
        }
      }

      if (kind === 'none') expect([...hourly.opened, ...nightly.opened]).to.deep.equal([])

      // A notice may be followed by a critical one, and a loss that goes on for a day by another.
      expect(hourly.opened.filter(({isCritical}) => isCritical).length).to.be.at.most(1)
      expect(hourly.opened.length).to.be.at.most(kind === 'rows' || kind === 'size' ? 1 : 3)
      expect(hourly.backups.length - heldBackups(hourly, hourly.open).length).to.be.at.most(7)
      if (nightly.opened.length === 0) return

      const [held, ofNight] = [heldBackups(hourly, hourly.open), heldBackups(nightly, nightly.open)]
      const rowsIn = (backups: typeof held) =>
        Math.max(...backups.map(({receipt}) => receipt.components![1]!.database!.rows!))
      const sizeOf = (backups: typeof held) => Math.max(...backups.map(({receipt}) => receipt.sizeBytes))
      if (kind === 'rows') expect(rowsIn(held)).to.be.at.least(rowsIn(ofNight) * 0.9)
      else if (kind === 'size') expect(sizeOf(held)).to.be.at.least(sizeOf(ofNight) * 0.9)
      else expect(hourly.recoverable(before.files)).to.be.at.least(nightly.recoverable(before.files) * 0.95)
    })
  }

  it('reports a loss of three hours once, with its full size and the backup from before it', () => {
    const service = hourlyShop()
    for (let hour = 0; hour < 3; hour++) deleteShare(service, '/srv/orders', 0.45)

    deleteShare(service, '/srv/orders', 0.6)
    service.nights(50)
    expect(service.opened).to.have.length(1)
    expect(service.open[0]).to.deep.include({isCritical: true, loss: {files: 187, how: 'lost'}})
    expect(service.open[0]!.holds!.map(({run}) => run)).to.deep.equal(['run0'])
  })

  it('holds a later loss of new files, although their folder had three notices on one day', () => {
    const twins = new Twins()
    twins.fill('/srv/settings', 4, 100)
    let lastBatch: FileEntry[] = []
    while (twins.hour <= 96) {
      if ([1, 4, 7, 47].includes(twins.hour)) twins.fill('/srv/scans', 40, 0)
      if ([3, 6, 9, 60].includes(twins.hour)) {
        lastBatch = twins.hourly.below('/srv/scans').map((path) => twins.hourly.files.get(path)!)
        twins.remove(lastBatch.map(({path}) => path))
      }

      twins.backUp()
    }

    expect([twins.nightly.recoverable(lastBatch), twins.hourly.recoverable(lastBatch)]).to.deep.equal([40, 40])
  })

  it('holds three backups a day, on three days, for a service that rewrites its files every hour', () => {
    const service = new InspectedService({intervalHours: 1})
    service.fill('/srv', 12)
    service.backUp()
    service.nights(120, () => service.below('/srv').forEach((path) => service.write(path)))
    expect(heldBackups(service, service.open)).to.have.length(9)
  })

  it('does not report an acknowledged loss again', () => {
    const service = hourlyShop()
    for (let hour = 0; hour < 2; hour++) deleteShare(service, '/srv/orders', 0.45)

    service.acknowledge()
    service.nights(50, () => service.write('/srv/app.log'))
    expect(service.opened).to.have.length(1)
  })

  it('ends the notice when the files are back, without reporting the repair', () => {
    const service = hourlyShop()
    const originals = new Map(service.files)
    for (let hour = 0; hour < 4; hour++) {
      for (const path of [...originals.keys()].slice(hour * 50, hour * 50 + 50)) {
        service.remove([path])
        service.write(`${path}.locked`)
      }

      service.backUp()
    }

    service.files.clear()
    for (const [path, file] of originals) service.files.set(path, file)

    service.nights(30)
    expect(service.opened).to.have.length(1)
    expect(service.open).to.deep.equal([])
  })

  it('holds nothing extra for an unchanged service, and releases its references a day after the last change', () => {
    const service = hourlyShop()
    service.nights(3)
    expect(service.backups).to.have.length(1)
    deleteShare(service, '/srv/orders', 0.1)
    expect(service.backups).to.have.length(2)
    service.nights(24)
    expect(service.backups).to.have.length(1)
  })

  it('does not report a queue that fills every morning and drains every evening', () => {
    const twins = new Twins()
    twins.fill('/srv/orders', 20, 10)
    while (twins.hour <= 96) {
      twins.rows = 200 * 1.25 ** (12 - Math.abs((twins.hour % 24) - 12))
      twins.backUp()
    }

    expect(twins.hourly.opened).to.deep.equal([])
  })

  it('holds a backup for comparison when old files disappear too slowly for any one hour to show it', () => {
    const service = new InspectedService({intervalHours: 1})
    service.fill('/srv/photos', 600)
    service.backUp()
    const photos = [...service.files.values()]
    service.nights(170, () => service.remove(service.below('/srv/photos').slice(0, 1)))
    expect(service.opened).to.have.length(1)
    expect(service.recoverable(photos)).to.equal(600)
  })
})
