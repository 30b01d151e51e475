import {execFileSync, spawn, type ChildProcess} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {testDatabases} from '../../src/autopilot/platforms/databases/restore.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {expectErr, expectOk} from '../helpers/result.js'

const ROWS = `create table t (n, filler);
with recursive c(i) as (select 1 union all select i + 1 from c where i < 3000) insert into t select 0, randomblob(900) from c;`
const TRANSFER = 'begin; update t set n = n - 1 where rowid = 1; update t set n = n + 1 where rowid = 3000; commit;'
/** The programs that a backup and a restore need, without any that can open a database. */
const BASE_PROGRAMS =
  'sh tar find awk sed tr sort xargs head grep cp cmp od mkdir mv rm cat date id stat readlink chmod gzip dd touch timeout sleep'

describe('SQLite databases', () => {
  let lab: FileLab
  let file: string
  let writer: ChildProcess | undefined
  beforeEach(async () => {
    lab = await FileLab.create()
    lab.backup = {backend: 'files', compression: 'none'}
    file = `${lab.source}/it's 100% data?`
    lab.write('notes.txt', 'notes')
  })
  afterEach(async () => {
    if (writer?.exitCode === null) {
      writer.stdin!.destroy()
      writer.kill('SIGKILL')
      await once(writer, 'close')
    }

    writer = undefined
    lab.remove()
  })

  const sql = (database: string, statements: string): string =>
    execFileSync('sqlite3', [database, statements], {encoding: 'utf8'}).trim()
  const problems = (): string[] =>
    lab
      .open()
      .catalog.openFindings(lab.service.name)
      .map(({message}) => message.replace(file, 'FILE'))
  const backUpAndExtract = async (): Promise<string> => expectOk(await lab.extract(expectOk(await lab.backUp()).backup))
  const test = (root: string) => testDatabases(root, fs.mkdtempSync(lab.at('scratch-')), {}, lab.programs)

  /** Opens the database, runs the statements, and then repeats `repeated` until the test ends. */
  async function open(statements: string, repeated = ''): Promise<void> {
    const child = spawn('sqlite3', ['-cmd', '.timeout 60000', file])
    writer = child
    child.stdin.on('error', () => {}).write(`${statements}\n.print next\n`)
    await once(child.stdout, 'data')
    const next = (): void => void child.stdin.write(`${repeated}\n.print next\n`)
    if (repeated === '') return

    child.stdout.on('data', () => setTimeout(next, 2))
    next()
  }

  function useOnly(programs: string): void {
    fs.mkdirSync(lab.at('bin'))
    const links =
      'for name; do ln -s "$(PATH=/usr/bin:/bin command -v "$name")" "$0/$name"; done; ln -s /usr/bin/printf "$0"'
    execFileSync('sh', ['-c', links, lab.at('bin'), ...programs.split(' ')])
    lab.programs = new Programs({PATH: lab.at('bin')})
  }

  for (const mode of ['delete', 'memory', 'wal']) {
    it(`a database in ${mode} mode comes back consistent while it is written to`, async () => {
      sql(file, ROWS)
      await open(`pragma journal_mode = ${mode}; pragma synchronous = off; pragma wal_autocheckpoint = 4;`, TRANSFER)
      const root = await backUpAndExtract()
      expect(problems()).to.deep.equal([])
      expect(fs.readdirSync(root + lab.source)).to.have.length(2)
      expect(expectOk(await test(root))).to.deep.include({passed: ['1 SQLite database'], warnings: []})
      expect(sql(root + file, 'select sum(n), count(*) from t')).to.equal('0|3000')
    })
  }

  it('a closed database comes back byte for byte, and nothing is left beside the original @smoke', async () => {
    sql(file, `pragma journal_mode = wal; ${ROWS}`)
    const root = await backUpAndExtract()
    expect(fs.readFileSync(root + file).equals(fs.readFileSync(file))).to.equal(true)
    expect(fs.readdirSync(lab.source)).to.have.length(2)
  })

  it('Python copies a busy database on a host without sqlite3', async () => {
    await open(`pragma journal_mode = wal; ${ROWS}`, TRANSFER)
    useOnly(`${BASE_PROGRAMS} python3`)
    const root = await backUpAndExtract()
    expect(problems()).to.deep.equal([])
    expect(expectOk(await test(root))).to.deep.include({passed: ['1 SQLite database'], warnings: []})
    expect(sql(root + file, 'select sum(n), count(*) from t')).to.equal('0|3000')
  })

  it('without any tool, an open database is copied with its log, and a restore test says that it cannot check it', async () => {
    await open(`pragma journal_mode = wal; pragma wal_autocheckpoint = 0; ${ROWS}`)
    useOnly(BASE_PROGRAMS)
    const root = await backUpAndExtract()
    expect(problems()).to.deep.equal([
      'The backup finished with a warning: the rows of FILE are unknown, and the copy was not checked: Python is not installed',
    ])
    expect(expectOk(await test(root)).warnings).to.deep.equal([
      `SQLite in ${file} was not checked: Python is not installed`,
    ])
    expect(sql(root + file, 'select count(*) from t')).to.equal('3000')
  })

  it('a link in place of the log does not bring its target into the backup', async () => {
    sql(file, ROWS)
    fs.writeFileSync(lab.at('secret'), 'secret')
    fs.symlinkSync(lab.at('secret'), `${file}-wal`)
    useOnly(BASE_PROGRAMS)
    const root = await backUpAndExtract()
    expect(fs.lstatSync(`${root}${file}-wal`).isSymbolicLink()).to.equal(true)
  })

  for (const [damage, offset] of [
    ['a damaged page', 4096],
    ['a destroyed header', 0],
  ] as const) {
    it(`${damage} is a problem`, async () => {
      sql(file, ROWS)
      expectOk(await lab.backUp())
      const handle = fs.openSync(file, 'r+')
      fs.writeSync(handle, Buffer.alloc(4096, 1), 0, 4096, offset)
      fs.closeSync(handle)
      await lab.backUp()
      expect(problems().join()).to.contain('FILE is not protected: the SQLite database is damaged')
    })
  }

  it('a collation that only the application has is no damage, and does not hide the rows', async () => {
    const schema = "update sqlite_master set sql = replace(sql, 'nocase', 'icu_root')"
    sql(file, `create table t (a collate nocase, b); create index i on t (a); pragma writable_schema = on; ${schema}`)
    expectOk(await test(await backUpAndExtract()))
    expect(problems()).to.deep.equal([])
  })

  it('a restore test fails if rows are missing @smoke', async () => {
    sql(file, ROWS)
    const root = await backUpAndExtract()
    sql(root + file, 'delete from t where rowid > 10')
    expect(expectErr(await test(root))).to.include({
      kind: 'check-failed',
      message: `SQLite in ${file}: the restored table t has 10 rows instead of 3000`,
    })
  })
})
