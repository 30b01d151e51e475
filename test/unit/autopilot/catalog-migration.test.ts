import {expect} from 'chai'
import {CATALOG_MIGRATION} from '../../../src/autopilot/state/catalog-migration.js'
import {DAY_MS, JobLab, MIB} from '../../helpers/autopilot/job-lab.js'

/** Replaces the catalog by the tables of the version before it. */
const OLD_TABLES = `
  drop table replicas; drop table scans; drop table findings; drop table histories;
  create table backups (
    service text not null, id text not null, run text not null, time integer not null, size_bytes integer not null,
    state text not null, checked_at integer not null, parts text, trace text, problem text, checksum text,
    primary key (service, id)) strict;
  create table places (service text not null, place text not null, newest integer not null, primary key (service, place)) strict;
  create table looks (service text primary key, at integer not null, problem text) strict`

interface OldBackup {
  readonly state: 'damaged' | 'unknown' | 'unverified' | 'verified'
  readonly target?: 'db' | 'db@usb'
  readonly trace?: string
  readonly parts?: string
  readonly isSigned?: boolean
}

describe('the migration to the catalog', () => {
  let lab: JobLab
  beforeEach(async () => {
    lab = await JobLab.create()
    lab.addCopies()
  })

  function execute(script: string): void {
    // The migration has no semicolon inside a statement.
    for (const statement of script.split(';')) if (statement.trim() !== '') lab.database.run(statement)
  }

  /** Stores and records one backup a day, newest first, and migrates the records. */
  function migrate(...backups: readonly OldBackup[]): void {
    execute(OLD_TABLES)
    for (const [
      age,
      {isSigned = true, parts = null, state, target = 'db', trace = 'as written'},
    ] of backups.entries()) {
      const time = lab.clock.now() - age * DAY_MS
      const receipt = {id: `old-${age}`, run: `202601${31 - age}-033000-aaaa`, time, sizeBytes: 100 * MIB}
      const storage = target === 'db' ? lab.primary : lab.usb
      storage.plant('db', receipt, {fingerprint: 'as written', isAuthentic: isSigned})
      const values = [target, receipt.id, receipt.run, time, receipt.sizeBytes, state, time, parts, trace]
      lab.database.run('insert into backups values (?, ?, ?, ?, ?, ?, ?, ?, ?, null, null)', ...values)
    }

    execute(CATALOG_MIGRATION)
    lab.autopilot.catalog.claim(['db'], () => true)
  }

  it('migrated backups and copies keep their state, and are not read again', async () => {
    migrate({state: 'verified'}, {state: 'verified', target: 'db@usb'}, {state: 'damaged'}, {state: 'unknown'})
    await lab.scan(1000 * MIB)
    expect([lab.states(), lab.states('db@usb')]).to.deep.equal([['verified', 'damaged', 'unverified'], ['verified']])
    expect([lab.primary.reads, lab.usb.reads]).to.deep.equal([[], []])
  })

  it('a backup that was rejected before the migration never becomes ok, but a changed one does after a read', async () => {
    migrate({state: 'unverified'}, {state: 'unverified', trace: ''})
    expect(await lab.scan()).to.include({state: 'problem', backup: 'unverified'})
    expect(lab.states()).to.deep.equal(['unverified', 'verified'])
  })

  it('migrated components are compared with the next backup, and an unreadable list of them is ignored', async () => {
    migrate({state: 'verified', parts: '[{"name":"scsi1"}]'}, {state: 'verified', parts: '[{"na'})
    await lab.night()
    expect(lab.findingKinds()).to.deep.equal(['component-missing'])
  })

  it('recorded backups from before there were signatures stay trusted after the migration, and expire', async () => {
    migrate({state: 'verified', isSigned: false}, {state: 'verified', isSigned: false})
    expect(await lab.scan()).to.include({backup: 'ok'})
    const runs = await lab.nights(2)
    expect(lab.primary.runs('db')).to.deep.equal(runs)
  })

  it('a backup that was deleted before the first scan after the migration is reported', async () => {
    migrate({state: 'verified'}, {state: 'verified'})
    lab.primary.replicas.shift()
    await lab.scan()
    expect(lab.findingKinds()).to.deep.equal(['history-deleted'])
  })
})
