import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {expect} from 'chai'
import {Database} from '../../../../../src/autopilot/core/state/database.js'
import {AutopilotState} from '../../../../../src/autopilot/core/state/state.js'
import {StoredValue} from '../../../../../src/autopilot/core/state/stored-value.js'
import type {Failure} from '../../../../../src/domain/failure.js'
import {memoryDatabase} from '../../../../helpers/autopilot/memory-database.js'
import {whileOvertaken} from '../../../../helpers/autopilot/overtaken.js'
import {expectErr, expectOk} from '../../../../helpers/result.js'

const DISK = new StoredValue<string>('disk')

describe('the state database', () => {
  it('keeps stored values apart by name and key', async () => {
    const state = new AutopilotState(await memoryDatabase(), Date.now, process.pid)
    const size = new StoredValue<number>('size')
    for (const folder of ['/mnt', '/usb']) DISK.set(state, folder, 'a')

    size.set(state, '/mnt', 0)
    DISK.delete(state, '/mnt')
    expect([DISK.get(state, '/mnt'), DISK.get(state, '/usb'), size.get(state, '/mnt')]).to.deep.equal([
      undefined,
      'a',
      0,
    ])
  })

  it('says why a transaction failed that SQLite has rolled back itself, as on a full disk', async () => {
    const database = await memoryDatabase()
    const add = (): number => database.run("insert or rollback into schedules values ('backup', 1)")
    expect(() => database.transaction(() => [add(), add()])).to.throw('UNIQUE constraint failed')
    expect(database.transaction(add)).to.equal(1)
  })
})

describe('the fallback of the state database', () => {
  let folder: string
  let file: string
  let problems: string[]
  let opened: {close(): void}[]

  beforeEach(async () => {
    folder = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-database-'))
    file = path.join(folder, 'autopilot.db')
    problems = []
    opened = []
    const database = expectOk(Database.open(file))
    DISK.set(stateOf(database), '/mnt', 'disk')
    database.close()
  })
  afterEach(() => {
    for (const connection of opened) connection.close()

    fs.rmSync(folder, {recursive: true, maxRetries: 10})
  })

  const stateOf = (database: Database): AutopilotState => new AutopilotState(database, Date.now, process.pid)

  async function open(hasFallback = true): Promise<Database> {
    const onFallback = hasFallback ? ({message}: Failure) => void problems.push(message) : undefined
    const database = expectOk(Database.open(file, onFallback))
    opened.push(database)
    return database
  }

  async function tamper(sql: string): Promise<void> {
    const sqlite = new DatabaseSync(file)
    sqlite.exec(sql)
    sqlite.close()
  }

  function recordRun(state: AutopilotState): void {
    state.addRun('run', 'backup', ['photos'])
    expect(state.startStep('run', 'photos').isOk()).to.equal(true)
    state.endStep('run', 'photos', 'ok', {})
    expect(state.runs(1)[0]).to.include({id: 'run', ok: 1})
  }

  for (const [fault, sql] of Object.entries({
    'a newer version': 'alter table runs add column future text; pragma user_version = 999',
    'a missing table': 'drop table steps',
    'a missing column': 'alter table runs drop column started_at',
    'a write that is refused': "create trigger refuse before insert on steps begin select raise(abort, 'no'); end",
  })) {
    it(`records a run in an empty database after ${fault}, with one warning`, async () => {
      await tamper(sql)
      const state = stateOf(await open())
      recordRun(state)
      expect([state.isTemporary, DISK.get(state, '/mnt'), problems.length]).to.deep.equal([true, undefined, 1])
    })
  }

  it('moves an older database aside once, also after an interrupted attempt', async () => {
    recordRun(stateOf(await open()))
    await tamper('pragma user_version = 23')
    fs.writeFileSync(`${file}.v23`, 'partial')
    const [first, second] = [await open(), await open()]
    expect([first.outdated, second.outdated]).to.deep.equal([`${file}.v23`, undefined])
    expect([stateOf(first).runs(1), problems]).to.deep.equal([[], []])
    const old = new DatabaseSync(`${file}.v23`)
    opened.push(old)
    expect(old.prepare('select * from runs').all()).to.have.length(1)
  })

  it('keeps the database that another process rebuilt while this one waited for the lock', async () => {
    await tamper('pragma user_version = 23')
    const overtake = () => {
      const other = expectOk(Database.open(file))
      recordRun(stateOf(other))
      other.close()
    }

    const database = expectOk(whileOvertaken(overtake, () => Database.open(file)))
    opened.push(database)
    expect([database.outdated, stateOf(database).runs(1).length]).to.deep.equal([undefined, 1])
  })

  it('never changes the file of a newer version', async () => {
    for (const name of fs.readdirSync(folder)) fs.rmSync(path.join(folder, name))

    await tamper('create table future (id); pragma user_version = 999')
    const before = fs.readFileSync(file)
    const state = stateOf(await open())
    recordRun(state)
    state.reconnect()
    expect(state.outage).to.contain('newer version')
    expect(expectErr(Database.open(file)).kind).to.equal('not-supported')
    expect([fs.readFileSync(file).equals(before), fs.readdirSync(folder)]).to.deep.equal([true, ['autopilot.db']])
  })

  it('starts with an empty database if the file cannot be read', async () => {
    fs.rmSync(file)
    fs.mkdirSync(file)
    recordRun(stateOf(await open()))
    expect(problems).to.have.length(1)
  })

  it('repeats a transaction in the temporary database if the disk is full', async () => {
    const database = await open()
    database.get('pragma max_page_count = 1')
    stateOf(database).addRun('run', 'backup', ['web', 'x'.repeat(200_000)])
    expect(stateOf(database).steps('run')).to.have.length(2)
    expect(problems).to.deep.equal([`cannot use ${file}: database or disk is full`])
    expect(() => database.get('select * from nowhere')).to.throw('no such table')
  })

  it('returns to the file without the temporary runs, and releases only its own locks', async () => {
    const database = await open()
    const state = stateOf(database)
    const other = new AutopilotState(await open(false), Date.now, process.ppid)
    expectOk(state.lock('first', 'web'))
    expectOk(other.lock('second', 'dns'))
    database.get('pragma query_only = on')
    recordRun(state)
    expectOk(state.daemons.register({version: '0.1.0'}))

    other.transaction(() => state.reconnect())
    expect(state.isTemporary, 'while the file is locked').to.equal(true)
    state.reconnect()
    expect([state.isTemporary, state.runs(1)]).to.deep.equal([false, []])
    expect(Object.fromEntries(state.busy())).to.deep.equal({dns: 'second'})
    expect(other.daemons.find()?.processId).to.equal(process.pid)
  })

  it('stops using a database that another connection keeps locked', async () => {
    const [database, other] = [await open(), await open(false)]
    database.get('pragma busy_timeout = 0')
    other.transaction(() => recordRun(stateOf(database)))
    expect(problems).to.deep.equal([`cannot use ${file}: database is locked`])
  })

  it('stays on disk if the code in a transaction throws', async () => {
    const database = await open()
    expect(() => database.transaction(() => JSON.parse('{'))).to.throw(SyntaxError)
    expect(database.isTemporary).to.equal(false)
  })

  it('skips JSON that cannot be parsed, without leaving the file', async () => {
    const state = stateOf(await open())
    state.addRun('run', 'restore', ['photos'])
    expectOk(state.startStep('run', 'photos'))
    await tamper(`update steps set result = '{x', phases = '{x';
      insert into updates values ('photos', '{x'); insert into guests values ('db', '{x');
      insert into problems values (1, 'service', 'db', 'thread', null, 1, '{x')`)
    state.addPhase('run', 'photos', 'reading')
    expect(state.steps('run')[0]?.phases).to.have.length(1)
    const lists = [state.updates().get('photos'), state.guests(), [...state.updating()]]
    expect([...lists, state.ledger.open(), problems].flat()).to.deep.equal([])
  })

  it('a service may be down during its backup only if the backup may interrupt it', async () => {
    const state = stateOf(await open())
    state.addRun('run', 'backup', ['photos', 'unifi'])
    for (const name of ['photos', 'unifi']) expectOk(state.startStep('run', name))

    expect([...state.updating(['unifi', 'wiki'])]).to.deep.equal(['unifi'])
  })
})
