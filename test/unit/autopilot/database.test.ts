import {expect} from 'chai'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {monitored} from '../../../src/autopilot/settings/monitored.js'
import {HealthRecords} from '../../../src/autopilot/state/health-records.js'
import {loadSqlite} from '../../../src/autopilot/state/sqlite.js'
import {Database} from '../../../src/autopilot/state/database.js'
import {memoryDatabase} from '../../helpers/memory-database.js'

describe('the state database', () => {
  it('says why a transaction failed that SQLite has rolled back itself, as on a full disk', async () => {
    const database = await memoryDatabase()
    const add = (): number => database.run("insert or rollback into roots values ('/mnt', 'a')")
    expect(() => database.transaction(() => [add(), add()])).to.throw('UNIQUE constraint failed')
    expect(database.transaction(add)).to.equal(1)
  })

  it('is upgraded again after that was interrupted', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-database-'))
    const sqlite = await loadSqlite()
    try {
      for (let start = 0; start < 3; start++) {
        const database = Database.open(folder, sqlite)._unsafeUnwrap()
        // As before the upgrade that adds these.
        database.run('drop table looks')
        for (const name of ['parts', 'trace', 'problem', 'checksum'])
          database.run(`alter table backups drop column ${name}`)
        database.run('alter table steps drop column phases')
        for (const what of [
          'index outbox_by_subject',
          'table subjects',
          'table mutes',
          'table guests',
          'table daemons',
          'table trials',
          'table templates',
        ])
          database.run(`drop ${what}`)
        for (const name of ['phase', 'cause', 'subject', 'seen', 'is_doubtful'])
          database.run(`alter table outbox drop column ${name}`)
        database.run('drop table health')
        database.run('create table health (id, name, state, since, checked_at, count, problem, cause, response_ms)')
        database.get('pragma user_version = 7')
        database.close()
      }
    } finally {
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
    }
  })

  it('keeps the histories of what older versions have identified by its name', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-database-'))
    const sqlite = (await loadSqlite())!
    try {
      const old = new sqlite.DatabaseSync(path.join(folder, 'autopilot.db'))
      old.exec(fs.readFileSync('test/fixtures/state-version-8.sql', 'utf8'))
      const names = old.prepare('select name from health order by id').all() as {name: string}[]
      old.close()
      const database = Database.open(folder, sqlite)._unsafeUnwrap()
      const health = new HealthRecords(database)
      const known = [...health.last().values()]
      expect(known.map(({name}) => name)).to.deep.equal(names.map(({name}) => name))
      expect(known.map(({key, kind}) => `${kind}:${key}`)).to.deep.equal([
        ...['service:db', 'service:web', 'service:dns', 'external:web', 'internet:', 'api:', 'quorum:', 'node:pve1'],
        ...['node:pve2', 'capacity:pve1', 'capacity:pve2', 'storage:pve1/local', 'storage:nas'],
      ])
      expect(health.last().get('web')).to.deep.include({state: 'unreachable', cause: monitored('node', 'pve2')})
      // A new result continues the history.
      const [nas] = known.slice(-1)
      database.transaction(() => health.add([{...nas!, state: 'up'}], nas!.checkedAt))
      expect([...health.recentHours(0)].map(([name, hours]) => [name, hours.length])).to.deep.include.members([
        ...[
          ['dns', 3],
          ['storage local on pve1', 3],
          ['storage nas', 3],
        ],
      ])
      expect([health.uptime(0).get('db'), health.uptime(0).get('storage nas')]).to.deep.equal([1, 0.25])
      expect([health.hours('web', 0).length, health.responses('web', 0, 1).length]).to.deep.equal([2, 2])
      database.close()
    } finally {
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
    }
  })

  it('goes on in memory when the disk is full, with all that was recorded before', async () => {
    const folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-database-'))
    const sqlite = await loadSqlite()
    const open = (onUnwritable?: (problem: string) => void) =>
      Database.open(folder, sqlite, onUnwritable)._unsafeUnwrap()
    const add = (database: Database, name: string): number =>
      database.run('insert into roots values (?, ?)', name, name.repeat(9000))
    const waiting = (database: Database) => database.get('select count(*) as messages from outbox')?.['messages']
    const roots = (database: Database) => database.all('select path from roots').map((row) => row['path'])
    try {
      const problems: string[] = []
      const database = open((problem) => problems.push(problem))
      add(database, 'a')
      database.run(
        "insert into outbox (id, channel, event, service, text, created_at, not_before) values ('', '', '', '', '', 0, 0)",
      )
      database.get('pragma max_page_count = 1')
      database.transaction(() => [add(database, 'b'), add(database, 'c')])
      expect([roots(database), database.isTemporary]).to.deep.equal([['a', 'b', 'c'], true])
      // It would be sent again from the disk.
      expect(waiting(database)).to.equal(0)
      expect(problems).to.deep.equal(['database or disk is full'])
      database.close()
      const later = open()
      expect([roots(later), waiting(later), later.isTemporary]).to.deep.equal([['a'], 1, false])
      later.get('pragma max_page_count = 1')
      expect(() => add(later, 'b')).to.throw('full')
      later.close()
    } finally {
      fs.rmSync(folder, {recursive: true, maxRetries: 10})
    }
  })
})
