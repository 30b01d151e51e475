import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {expect} from 'chai'
import type {Health} from '../../../../src/autopilot/core/settings/health.js'
import {monitored} from '../../../../src/autopilot/core/settings/monitored.js'
import {Catalog} from '../../../../src/autopilot/core/state/catalog.js'
import {Database, type Row} from '../../../../src/autopilot/core/state/database.js'
import {HealthRecords} from '../../../../src/autopilot/core/state/health-records.js'
import {currentHealth} from '../../../../src/autopilot/monitoring/current-health.js'
import {DEFAULTS} from '../../../helpers/autopilot/autopilot-settings.js'
import {DAY_MS, HOUR_MS, JobLab, MINUTE_MS, serviceNamed} from '../../../helpers/autopilot/job-lab.js'
import {expectOk} from '../../../helpers/result.js'

const START = Date.UTC(2026, 0, 31, 12, 30)
const NAMES = Array.from({length: 200}, (_, index) => `service-${index}`)
const WAL_HEADER_BYTES = 32
const WAL_FRAME_BYTES = 24 + 4096

function result(name: string, checkedAt: number, changes: Partial<Health> = {}): Health {
  return {...monitored('service', name), state: 'up', since: 0, count: 0, checkedAt, responseMs: 3, ...changes}
}

describe('disk writes of the daemon', () => {
  let folder: string
  let database: Database
  /** The connection of another process. */
  let other: Database
  let health: HealthRecords

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-writes-'))
    database = expectOk(Database.open(path.join(folder, 'autopilot.db')))
    other = expectOk(Database.open(path.join(folder, 'autopilot.db')))
    database.get('pragma synchronous = off')
    database.get('pragma wal_autocheckpoint = 0')
    health = new HealthRecords(database)
  })

  afterEach(() => {
    database.close()
    other.close()
    fs.rmSync(folder, {recursive: true})
  })

  /** Counts what `work` appends to the write-ahead log. The last page of a transaction has the size of the database. */
  async function writesOf(work: () => unknown): Promise<{pages: number; transactions: number}> {
    database.get('pragma wal_checkpoint(truncate)')
    await work()
    const log = fs.readFileSync(path.join(folder, 'autopilot.db-wal'))
    const writes = {pages: 0, transactions: 0}
    for (let offset = WAL_HEADER_BYTES; offset < log.length; offset += WAL_FRAME_BYTES) {
      writes.pages++
      if (log.readUInt32BE(offset + 4) > 0) writes.transactions++
    }

    return writes
  }

  function record(checked: Health): void {
    database.transaction(() => health.add([checked], checked.checkedAt, {mayWait: true}))
  }

  const seenByOthers = (name: string) => new HealthRecords(other).last().get(name)

  it('writes an hour of checks of 200 services with a full history in one small transaction per minute', async () => {
    for (const name of NAMES) record(result(name, START - MINUTE_MS))

    const steps = 'with recursive steps (step) as (select 2 union all select step + 1 from steps where step < ?)'
    database.run(`${steps} insert into results select ? - step * 60000, id, 3 from steps, health`, 2880, START)
    const hour = START - 30 * MINUTE_MS
    database.run(`${steps} insert into hours select ? - step * 3600000, id, 60, 0, 180 from steps, health`, 2160, hour)

    const {pages, transactions} = await writesOf(() => {
      for (let check = 0; check < 60 * NAMES.length; check++) {
        record(result(NAMES[check % NAMES.length]!, START + check * 300))
      }

      health.flush()
    })
    expect(transactions).to.be.at.most(61)
    // Even if a checkpoint copied every page, this would be 16 MB.
    expect(pages).to.be.below(2000)
    expect(health.hours('service-7', hour).map(({checks}) => checks)).to.deep.equal([31, 30])
    expect(health.checks('service-7', 60).map(({time}) => time)).to.deep.equal(
      Array.from({length: 60}, (_, minute) => START + minute * MINUTE_MS + 7 * 300),
    )
    expect(health.responses('service-7', START, 30 * MINUTE_MS)).to.have.length(2)
    expect(database.get('select min(time) as time from results')?.['time']).to.be.above(START - 2 * DAY_MS)
  })

  it('writes each step of an outage at once, together with the results that were waiting', () => {
    for (const name of ['db', 'web']) record(result(name, START))

    record(result('web', START + 1))
    expect([health.last().get('web')?.checkedAt, seenByOthers('web')?.checkedAt]).to.deep.equal([START + 1, START])
    const outage: Partial<Health>[] = [
      {state: 'failing', count: 1},
      {state: 'failing', count: 2},
      {state: 'down'},
      {state: 'unreachable', cause: monitored('node', 'pve1')},
      {state: 'unreachable', cause: monitored('api')},
      {state: 'up'},
    ]
    for (const [index, change] of outage.entries()) {
      record(result('db', START + 2 + index, change))
      expect(seenByOthers('db')).to.deep.include(change)
    }

    expect(seenByOthers('web')?.checkedAt).to.equal(START + 1)
  })

  it('never lets other processes take batched results for expired', () => {
    for (const intervalMs of [10_000, 59_000, MINUTE_MS, HOUR_MS]) {
      for (let round = 0; round < 30; round++) {
        const checkedAt = (health.last().get('db')?.checkedAt ?? START) + intervalMs
        record(result('db', checkedAt))
        const settings = {...DEFAULTS.monitoring, intervalMs}
        expect(currentHealth([seenByOthers('db')!], settings, checkedAt + intervalMs).get('db')?.state).to.equal('up')
      }
    }
  })

  it('does not overwrite an outage that another process has recorded with a batched success', () => {
    record(result('db', START))
    record(result('db', START + 2))
    other.transaction(() => new HealthRecords(other).add([result('db', START + 1, {state: 'down'})], START + 3))
    expect(health.last().get('db')?.state).to.equal('down')
    health.flush()
    expect(seenByOthers('db')?.state).to.equal('down')
  })

  it('counts new results in the uptime although the sums of earlier hours are cached', () => {
    for (const hours of [3, 2, 0]) record(result('db', START - hours * HOUR_MS))

    expect(health.uptime(0, START).get('db')).to.equal(1)
    record(result('db', START + 1, {state: 'down'}))
    expect(health.uptime(0, START + 1).get('db')).to.equal(0.75)
    expect(health.uptime(START - HOUR_MS, START + 2 * HOUR_MS).get('db')).to.equal(0.5)
  })

  it('reads a cached query again only after a change by any process, or a rollback', () => {
    let reads = 0
    const parse = (row: Row) => {
      reads++
      return row['found']
    }

    const read = () => database.cached(['updates'], parse, 'select found from updates')
    database.put('updates', {service: 'db', found: 'first'})
    read()
    record(result('db', START))
    expect([read(), reads]).to.deep.equal([['first'], 1])
    other.put('updates', {service: 'db', found: 'second'})
    expect(read()).to.deep.equal(['second'])
    const undone = (): void => {
      database.put('updates', {service: 'db', found: 'third'})
      throw new Error(`undo ${read().join()}`)
    }

    expect(() => database.transaction(undone)).to.throw('undo third')
    expect(read()).to.deep.equal(['second'])
  })

  describe('for scans', () => {
    let lab: JobLab
    const scanSeenByOthers = () => new Catalog(other, () => 0).scan(lab.target(NAMES[0]))

    beforeEach(async () => {
      lab = new JobLab(database)
      lab.configure({services: NAMES.map((name) => serviceNamed(name))})
      for (const name of NAMES) lab.primary.plant(name, {time: lab.clock.now()})

      await lab.scan()
      lab.clock.advance(MINUTE_MS)
    })

    it('writes an unchanged scan of 200 services in one transaction', async () => {
      const {pages, transactions} = await writesOf(() => lab.scan())
      expect(transactions).to.equal(1)
      expect(pages).to.be.below(20)
      expect(scanSeenByOthers()?.seenAt).to.equal(lab.clock.now())
    })

    it('writes nothing for findings and alerts that stay open, apart from the time of the scan', async () => {
      lab.primary.isOffline = true
      lab.clock.advance(7 * DAY_MS)
      await lab.scan()
      expect(await lab.alerts()).to.have.length(NAMES.length)
      lab.clock.advance(MINUTE_MS)
      expect(await writesOf(() => lab.scan())).to.include({transactions: 1})
      expect(await writesOf(() => lab.outbox.deliver())).to.include({transactions: 0})
    })

    it('writes a failed scan at once, and keeps one that another process records during a batch', async () => {
      const {catalog} = lab.autopilot
      const target = lab.target(NAMES[0])
      const listing = {address: lab.primary.name, medium: lab.primary.medium, replicas: []}
      await catalog.batchScans(async () => {
        catalog.recordScan(target, listing)
        expect(catalog.scan(target)?.seenAt).to.equal(lab.clock.now())
        new Catalog(other, () => 0).recordScan(target, {message: 'offline', isOffline: true})
        expect(catalog.scan(target)?.failure?.message).to.equal('offline')
      })
      expect(scanSeenByOthers()?.failure?.message).to.equal('offline')
      await catalog.batchScans(async () => {
        catalog.recordScan(target, {message: 'denied', isOffline: false})
        expect(scanSeenByOthers()?.failure?.message).to.equal('denied')
      })
    })
  })
})
