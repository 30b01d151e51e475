import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {buildImage} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'

/** Each schema calls a function of the sqlite3 program while it is checked or counted, in some versions of SQLite. */
function hostileSchemas(canary: string): Record<string, string> {
  const call = `edit('''', ''touch ${canary}'')`
  return {
    'view.db': `create table t(a); pragma writable_schema = on;
      insert into sqlite_master values ('view', 'v', 'v', 0, 'CREATE VIEW v AS SELECT 1 WHERE ${call} IS NOT 1');
      insert into sqlite_master values ('table', 'v', 'v', 2, 'CREATE TABLE IF NOT EXISTS v(a)');`,
    'check.db': `pragma journal_mode = wal; create table t(a); insert into t values (1); pragma writable_schema = on;
      update sqlite_master set sql = 'CREATE TABLE t(a CHECK(${call} IS NOT 1))';`,
    'text.db': `create virtual table f using fts4(a, compress=trim, uncompress=trim); insert into f values ('${canary}');
      pragma writable_schema = on;
      update sqlite_master set sql = replace(sql, 'uncompress=trim', 'uncompress=load_extension');`,
  }
}

describeAsRoot('SQLite files of a compromised application', () => {
  const docker = new TestDocker()
  let site: FolderSite

  before(() => docker.start())
  after(() => docker.stop())
  beforeEach(() => {
    site = new FolderSite()
    site.write('statements', '')
    sqlite('photos/app.db', 'create table t as select value from generate_series(1, 50);')
    for (const [name, schema] of Object.entries(hostileSchemas(site.at('canary')))) sqlite(`photos/${name}`, schema)
  })
  afterEach(() => {
    docker.run('sh', '-c', 'docker ps -aq | xargs -r docker rm --force')
    site.remove()
  })

  /** Leaves the WAL file unmerged, because a CHECK constraint runs only if the database is opened for writing. */
  function sqlite(name: string, input: string): void {
    const settings = ['-cmd', '.dbconfig defensive off', '-cmd', '.dbconfig no_ckpt_on_close on']
    execFileSync('sqlite3', [...settings, '-bail', site.at(name)], {input})
  }

  /** The host's sqlite3 logs its statements, because no version of it obeys all three schemas. */
  function useHost({hasPython}: {readonly hasPython: boolean}): void {
    const scripts = {
      sqlite3: `tee -a '${site.at('statements')}' | /usr/bin/sqlite3 "$@"`,
      python3: hasPython ? 'exec /usr/bin/python3 "$@"' : 'exit 127',
    }
    for (const [name, script] of Object.entries(scripts)) {
      site.write(`bin/${name}`, `#!/bin/sh\n${script}\n`)
      fs.chmodSync(site.at(`bin/${name}`), 0o755)
    }

    Object.assign(site.env, docker.environment, {PATH: `${site.at('bin')}:${docker.environment.PATH}`})
  }

  async function autopilot(line: string, expectedCode = 0): Promise<string> {
    const {exitCode, stderr, stdout} = await site.homelab('autopilot', ...line.split(' '))
    expect(exitCode, `${line}\n${stdout}${stderr}`).to.equal(expectedCode)
    return stdout + stderr
  }

  /** Empties the healthy database, and returns whether the next backup misses its rows. */
  async function countsRows(): Promise<boolean> {
    sqlite('photos/app.db', 'delete from t;')
    await autopilot('backup run')
    return (await autopilot('status photos --json')).includes('0 rows, down from 50')
  }

  function startApplication(): void {
    const image = buildImage(docker, 'test-sqlite', {
      programs: ['/usr/bin/sqlite3'],
      files: ['/etc/os-release'],
      user: 'app',
      folders: [],
      entrypoint: 'exec sleep 86400',
      changes: ['ENV PATH=/usr/bin:/bin'],
    })
    docker.run('docker', 'run', '--detach', '--network=none', `--volume=${site.at('photos')}:/data`, image)
  }

  function expectNothingRan(): void {
    expect(fs.existsSync(site.at('canary')), 'a command of the application ran').to.equal(false)
    expect(fs.readFileSync(site.at('statements'), 'utf8')).not.to.match(/_check|count\(\*\) from "/)
  }

  for (const hasPython of [true, false]) {
    const host = `a host ${hasPython ? 'with' : 'without'} Python`
    it(`no schema runs a command in a backup, a restore or a restore test, on ${host}`, async () => {
      useHost({hasPython})

      await autopilot('backup run')
      // The hostile schemas cannot be checked.
      await autopilot('backup test', 9)
      fs.rmSync(site.at('photos/check.db'))
      await autopilot('restore photos --in-place --yes')

      expect(fs.existsSync(site.at('photos/check.db'))).to.equal(true)
      expect(await countsRows()).to.equal(hasPython)
      expectNothingRan()
    })
  }

  it("without Python, a container of the application's image counts the rows", async () => {
    startApplication()
    // The command would leave its canary in the application's folder, if the container had that folder.
    sqlite('photos/own.db', hostileSchemas(site.at('photos/canary'))['view.db']!)
    useHost({hasPython: false})

    await autopilot('backup run')

    expect(await countsRows()).to.equal(true)
    expect(fs.existsSync(site.at('photos/canary'))).to.equal(false)
    expectNothingRan()
  })

  it("without any tool on the host, the application's image copies a database from a read-only mount", async () => {
    startApplication()
    sqlite('photos/log.db', 'pragma journal_mode = wal; create table t as select 1;')
    useHost({hasPython: false})
    site.write('bin/sqlite3', '#!/bin/sh\nexit 127\n')
    site.write('bin/dd', '#!/bin/sh\necho "a plain copy was tried" >&2\nexit 1\n')
    fs.chmodSync(site.at('bin/dd'), 0o755)
    const changedAt = fs.statSync(site.at('photos/log.db-shm')).ctimeMs

    await autopilot('backup run')
    await autopilot('restore photos --to out')

    const restored = fs.readdirSync(site.at('out'), {recursive: true}).join()
    expect(restored).to.contain('log.db').and.not.contain('log.db-wal')
    expect(fs.statSync(site.at('photos/log.db-shm')).ctimeMs).to.equal(changedAt)
  })

  it('rows that can no longer be counted are reported as unknown, and are no loss at night or in a recovery', async () => {
    useHost({hasPython: true})
    await autopilot('backup run')
    await autopilot('recovery-kit --yes --to kit.yaml')
    useHost({hasPython: false})

    const report = await autopilot('recover --kit kit.yaml --yes')
    expect(report).to.contain('Kept, not restored').and.contain('Python is not installed')
    await autopilot('backup run')
    const status = await autopilot('status photos --json')
    expect(status).to.contain('are unknown, and the copy was not checked: Python is not installed')
    expect(status).to.contain('apt install python3')
    expect(status).not.to.contain('down from')
  })
})
