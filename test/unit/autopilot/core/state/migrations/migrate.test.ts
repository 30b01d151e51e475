import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {expect} from 'chai'
import sinon from 'sinon'
import {takeDaemonLock} from '../../../../../../src/autopilot/core/state/daemon-lock.js'
import {Database} from '../../../../../../src/autopilot/core/state/database.js'
import {SCHEMA_VERSION} from '../../../../../../src/autopilot/core/state/schema.js'
import {tablesOf, versionOf, type Row, type Sqlite} from '../../../../../../src/autopilot/core/state/sqlite.js'
import {bootId, processIdentity} from '../../../../../../src/config/process/identity.js'
import {whileOvertaken} from '../../../../../helpers/autopilot/overtaken.js'
import {copyReleasedDatabase, RELEASES, withSqlite} from '../../../../../helpers/autopilot/released-state.js'
import {expectErr, expectOk} from '../../../../../helpers/result.js'

/** Tables whose rows may take another form. test/integration/autopilot/migration.test.ts checks their meaning. */
const CONVERTED = new Set(['subjects'])

const rowsOf = (sqlite: Sqlite, sql: string): Row[] => (sqlite.prepare(sql).all() as Row[]).map((row) => ({...row}))

function contentsOf(sqlite: Sqlite): Record<string, Row[]> {
  return Object.fromEntries(tablesOf(sqlite).map((table) => [table, rowsOf(sqlite, `select * from ${table}`)]))
}

/** Returns the statements that define a database, without their comments, quotes and layout. */
function schemaOf(sqlite: Sqlite): string[] {
  const rows = rowsOf(sqlite, 'select sql from sqlite_schema where sql is not null order by name')
  return rows.map(({sql}) =>
    String(sql)
      .toLowerCase()
      .replaceAll(/--.*|["\s]/g, ''),
  )
}

describe('the migration of the state database', () => {
  let folder: string
  let file: string

  beforeEach(() => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-migration-'))
    file = path.join(folder, 'autopilot.db')
    copyReleasedDatabase('0.13.0', file)
  })
  afterEach(() => {
    sinon.restore()
    fs.rmSync(folder, {recursive: true, maxRetries: 10})
  })

  /** Opens and closes the database, and returns the path of the copy if that has migrated it. */
  function migrate(): string | undefined {
    const database = expectOk(Database.open(file))
    database.close()
    return database.migrated
  }

  const change = (sql: string) => withSqlite(file, (sqlite) => sqlite.exec(sql))
  const snapshot = (of = file) =>
    withSqlite(of, (sqlite) => ({version: versionOf(sqlite), schema: schemaOf(sqlite), rows: contentsOf(sqlite)}))

  for (const release of RELEASES) {
    it(`keeps every row of ${release}, and saves a copy first`, async () => {
      copyReleasedDatabase(release, file)
      const before = await snapshot()
      const copy = migrate()
      const after = await snapshot()

      expect(after.version).to.equal(SCHEMA_VERSION)
      if (before.version < SCHEMA_VERSION) expect(await snapshot(copy ?? 'no copy')).to.deep.equal(before)

      for (const [table, rows] of Object.entries(before.rows).filter(([name]) => !CONVERTED.has(name))) {
        const columns = Object.keys(rows[0]!).join()
        const kept = await withSqlite(file, (sqlite) => rowsOf(sqlite, `select ${columns} from ${table}`))
        expect(kept, table).to.include.deep.members(rows)
      }
    })

    it(`gives the database of ${release} the schema of a new one`, async () => {
      copyReleasedDatabase(release, file)
      migrate()
      const fresh = path.join(folder, 'new.db')
      expectOk(Database.open(fresh)).close()
      expect((await snapshot()).schema).to.deep.equal((await snapshot(fresh)).schema)
    })
  }

  it('happens once, and replaces the partial copy of an interrupted attempt', async () => {
    fs.writeFileSync(`${file}.v24`, 'partial')
    expect([migrate(), migrate()]).to.deep.equal([`${file}.v24`, undefined])
    expect((await snapshot(`${file}.v24`)).version).to.equal(24)
  })

  it('is left to another process that gets the lock first', () => {
    let copyOfOther: string | undefined
    const copy = whileOvertaken(() => (copyOfOther = migrate()), migrate)
    expect([copy, copyOfOther]).to.deep.equal([undefined, `${file}.v24`])
  })

  it('leaves the database as it was if it fails at the end', async () => {
    const before = await snapshot()
    const {exec} = DatabaseSync.prototype
    sinon.stub(DatabaseSync.prototype, 'exec').callsFake(function (this: DatabaseSync, sql) {
      exec.call(this, sql)
      if (!sql.startsWith('pragma user_version =')) return

      exec.call(this, 'delete from mutes; drop table hours')
      throw new Error('disk I/O error')
    })
    expect(expectErr(Database.open(file)).message).to.match(/cannot migrate.*disk I\/O error/)
    expect(await snapshot()).to.deep.equal(before)
  })

  it('does not begin without a copy', async () => {
    const before = await snapshot()
    fs.mkdirSync(`${file}.v24`)
    expect(expectErr(Database.open(file)).message).to.contain('cannot migrate')
    expect(await snapshot()).to.deep.equal(before)
  })

  const alive = processIdentity(process.ppid)
  for (const [program, sql, reason] of [
    ['daemon runs', `update daemons set holder = '${alive}'`, 'older-daemon'],
    ['job holds a lock', `update locks set holder = '${alive}'`, undefined],
    ['command sends an alert', `update outbox set holder = '${alive}' where sent_at is null`, undefined],
  ] as const) {
    it(`waits while an older ${program}`, async () => {
      await change(sql)
      const before = await snapshot()
      const {details, kind} = expectErr(Database.open(file))
      expect([kind, details?.reason, details?.processId]).to.deep.equal(['locked', reason, process.ppid])
      expect([await snapshot(), fs.existsSync(`${file}.v24`)]).to.deep.equal([before, false])
    })
  }

  describe('while a daemon holds the lock on the state folder', () => {
    let lock: Sqlite
    beforeEach(() => {
      lock = takeDaemonLock(folder) as Sqlite
    })
    afterEach(() => lock.close())

    const recordHiddenDaemon = () => change(`update daemons set holder = '7 another-container ${bootId()}'`)

    it('waits for an older daemon in another container', async () => {
      await recordHiddenDaemon()
      expect(expectErr(Database.open(file)).details).to.deep.equal({reason: 'older-daemon'})
    })

    it('does not wait for the daemon of another config file', () => {
      expect(migrate()).to.equal(`${file}.v24`)
    })

    it('is done by a daemon that started before an older job had ended', async () => {
      await recordHiddenDaemon()
      await change(`update locks set holder = '${alive}'`)
      const database = expectOk(Database.open(file, () => {}))
      database.reconnect()
      const whileWorking = database.isTemporary

      await change('delete from locks')
      database.reconnect()
      const mutes = database.all('select name from mutes')
      database.close()
      expect([whileWorking, database.isTemporary, mutes.length]).to.deep.equal([true, false, 1])
    })
  })
})
