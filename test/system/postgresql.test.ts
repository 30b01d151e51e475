import assert from 'node:assert/strict'
import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {okAsync, type Result} from 'neverthrow'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {DeclaredDatabase} from '../../src/autopilot/core/settings/database.js'
import type {Database, DumpContents, LoadedDump} from '../../src/autopilot/platforms/databases/engine.js'
import {postgresql} from '../../src/autopilot/platforms/databases/engines/postgresql.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import type {Failure} from '../../src/domain/failure.js'
import {Secret} from '../../src/domain/text/secret.js'
import {removeFolder} from '../helpers/files/remove-folder.js'
import {freePort} from '../helpers/network/free-port.js'
import {postgresPrograms} from '../helpers/programs/database-images.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr} from '../helpers/result.js'

const NOBODY = 65_534
const AS_NOBODY = ['setpriv', `--reuid=${NOBODY}`, `--regid=${NOBODY}`, '--clear-groups']
const SUPERUSER = 'The Admin'
const PASSWORD = `it's $ecret`
const ODD_DATABASE = `-a=b/c 'd"`

const SCHEMA = String.raw`
CREATE ROLE app LOGIN PASSWORD 'app-password';
CREATE TABLESPACE fast LOCATION :'tablespace';
ALTER DATABASE postgres SET work_mem = '7MB';
CREATE TABLE private (id int);
CREATE DATABASE :"odd" ENCODING 'LATIN1' TEMPLATE template0;
CREATE DATABASE app OWNER app;
ALTER DATABASE app SET default_transaction_read_only = on;
\connect app
SET default_transaction_read_only = off;
CREATE EXTENSION earthdistance CASCADE;
CREATE SUBSCRIPTION upstream CONNECTION 'host=192.0.2.1' PUBLICATION everything WITH (connect = false);
CREATE TABLE "odd.""name
here" (line text) TABLESPACE fast;
ALTER TABLE "odd.""name
here" OWNER TO app;
INSERT INTO "odd.""name
here" VALUES ('\.'), ('-- PostgreSQL database dump complete'), ('COPY a FROM stdin;'), ('-- Name: a; Type: INDEX; Schema: a'), (E'two\nlines'),
  ($$SELECT pg_catalog.set_config('search_path', '', false);$$);
SET ROLE app;
CREATE FUNCTION locate(float8) RETURNS earth IMMUTABLE LANGUAGE sql AS 'SELECT ll_to_earth($1, $1)::earth';
CREATE TABLE places (id serial PRIMARY KEY, latitude float8);
CREATE INDEX ON places USING gist (locate(latitude));
INSERT INTO places (latitude) VALUES (1), (2), (3);
CREATE TABLE events (year int) PARTITION BY LIST (year);
CREATE TABLE events_old PARTITION OF events DEFAULT;
INSERT INTO events VALUES (1), (2);
CREATE MATERIALIZED VIEW totals AS SELECT count(*) FROM events;
CREATE MATERIALIZED VIEW computed AS SELECT to_timestamp(0)::date AS day, to_tsvector('cats') AS words;
SELECT lo_from_bytea(4711, 'large object');
`

const APP_TABLES = {'app.public.events_old': 2, 'app.public.odd."name here': 6, 'app.public.places': 3}

describeAsRoot('PostgreSQL dumps with the programs of the host', () => {
  const dumper = postgresql.dumper!
  const running = new Set<string>()
  let home: string
  let data: string
  let port: number
  let backup: {folder: string; contents: DumpContents}

  function newFolder(): string {
    const folder = fs.mkdtempSync(path.join(home, 'folder-'))
    fs.chownSync(folder, NOBODY, NOBODY)
    return folder
  }

  function run(program: string, args: readonly string[], input = '', password = PASSWORD): string {
    const env = {PGHOST: home, PGPORT: String(port), PGUSER: SUPERUSER, PGPASSWORD: password, PGDATABASE: 'postgres'}
    const options = {cwd: home, env, input, uid: NOBODY, gid: NOBODY, stdio: 'pipe'} as const
    return execFileSync(path.join(postgresPrograms(), program), args, options).toString().trim()
  }

  function start(directory: string, serverPort: number): void {
    const options = `-F -k ${home} -p ${serverPort} -c shared_preload_libraries=pg_stat_statements`
    run('pg_ctl', ['start', '-D', directory, '-l', `${directory}.log`, '-o', options])
    running.add(directory)
  }

  function shellFor(dataPath: string | undefined, environment: Record<string, string> = {}): Shell {
    return new Shell(new Programs({PATH: process.env['PATH'], ...environment}), undefined, dataPath, AS_NOBODY)
  }

  function declaring(password: string, settings: Partial<DeclaredDatabase>): Database {
    const declared = {engine: 'postgresql', password: () => okAsync(new Secret(password)), ...settings} as const
    return {engine: 'postgresql', name: 'test', declared}
  }

  async function dump(database: Database, shell: Shell): Promise<typeof backup> {
    const folder = newFolder()
    const result = await dumper.connect(database, shell).andThen((connection) => connection.dump(folder))
    assert.ok(result.isOk(), JSON.stringify(result))
    return {folder, contents: result.value}
  }

  async function loadEdited(edit: (text: string) => string): Promise<[Result<LoadedDump, Failure>, string]> {
    const folder = newFolder()
    fs.cpSync(backup.folder, folder, {recursive: true})
    const file = path.join(folder, 'database-app.sql')
    fs.writeFileSync(file, edit(fs.readFileSync(file, 'utf8')))
    const target = newFolder()
    return [await dumper.load(folder, backup.contents, shellFor(target)), target]
  }

  before(async () => {
    home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-pg-'))
    fs.chownSync(home, NOBODY, NOBODY)
    data = newFolder()
    port = await freePort()
    const secret = path.join(home, 'secret')
    fs.writeFileSync(secret, `${PASSWORD}\n`)
    run('initdb', ['-Nk', '-E', 'UTF8', '-A', 'scram-sha-256', '-U', SUPERUSER, `--pwfile=${secret}`, data])
    fs.mkdirSync(path.join(data, 'conf.d'))
    fs.writeFileSync(path.join(data, 'conf.d/own.conf'), `archive_mode = on\narchive_command = 'true'\n`)
    fs.appendFileSync(path.join(data, 'postgresql.conf'), `include_dir = 'conf.d'\ninclude_dir = 'empty.d'\n`)
    fs.appendFileSync(
      path.join(data, 'postgresql.conf'),
      `timezone = 'America/Lima'\ndefault_text_search_config = simple\n`,
    )
    fs.mkdirSync(path.join(data, 'empty.d'))
    start(data, port)
    run('psql', ['-v', 'ON_ERROR_STOP=1', '-v', `tablespace=${newFolder()}`, '-v', `odd=${ODD_DATABASE}`], SCHEMA)
    const environment = {POSTGRES_USER: SUPERUSER, POSTGRES_PASSWORD_FILE: secret}
    backup = await dump({engine: 'postgresql', name: data, path: data}, shellFor(data, environment))
  })

  after(() => {
    for (const directory of running) run('pg_ctl', ['stop', '-m', 'immediate', '-D', directory])

    removeFolder(home)
  })

  it('recreates the databases, logins and configuration of a server', async () => {
    assert.deepEqual(backup.contents.tables, {...APP_TABLES, 'postgres.public.private': 0})
    assert.equal(backup.contents.settings['libraries'], 'pg_stat_statements')
    const target = newFolder()
    const loaded = await dumper.load(backup.folder, backup.contents, shellFor(target))
    assert.deepEqual(loaded.unwrapOr(loaded), {tables: backup.contents.tables, warnings: []})

    const restoredPort = await freePort()
    start(target, restoredPort)
    const psql = ['-At', '-p', String(restoredPort)]
    const asApp = [...psql, '-U', 'app', '-d', 'app']
    const query = `SELECT count, encode(lo_get(4711), 'escape'), current_setting('archive_mode') FROM totals`
    assert.equal(run('psql', asApp, query, 'app-password'), '2|large object|on')
    assert.equal(run('psql', asApp, 'TABLE computed', 'app-password'), `1969-12-31|'cats':1`)
    assert.equal(run('psql', asApp, `SELECT 1 FROM pg_extension WHERE extname = 'amcheck'`, 'app-password'), '')
    assert.throws(() => run('psql', asApp, query, 'wrong'), /password authentication failed/)
    assert.equal(run('psql', psql, 'SHOW work_mem; SHOW data_checksums'), '7MB\non')
    const latin = `SELECT datname FROM pg_database WHERE pg_encoding_to_char(encoding) = 'LATIN1'`
    assert.equal(run('psql', psql, latin), ODD_DATABASE)
  })

  it('writes the same bytes for unchanged data', async () => {
    const {folder} = await dump(declaring(PASSWORD, {user: SUPERUSER}), shellFor(data))
    for (const file of fs.readdirSync(backup.folder)) {
      assert.ok(fs.readFileSync(path.join(folder, file)).equals(fs.readFileSync(path.join(backup.folder, file))), file)
    }
  })

  it('dumps what an ordinary user of a remote server may read, and names the other databases', async () => {
    const {contents} = await dump(
      declaring('app-password', {server: '127.0.0.1', port, user: 'app'}),
      shellFor(undefined),
    )
    assert.deepEqual(contents.tables, APP_TABLES)
    assert.deepEqual(contents.skipped, ['postgres'])
  })

  it('refuses a wrong password without printing it', async () => {
    const refused = expectErr(await dumper.connect(declaring('hunter2', {user: SUPERUSER}), shellFor(data)))
    assert.match(refused.message, /cannot log in as The Admin: .*password authentication failed/)
    assert.doesNotMatch(JSON.stringify(refused), /hunter2/)
  })

  it('refuses a server that uses another data directory', async () => {
    const other = newFolder()
    fs.copyFileSync(path.join(data, 'PG_VERSION'), path.join(other, 'PG_VERSION'))
    const lock = fs.readFileSync(path.join(data, 'postmaster.pid'), 'utf8')
    const refusalWith = async (text: string): Promise<string> => {
      fs.writeFileSync(path.join(other, 'postmaster.pid'), text)
      execFileSync('chown', ['-R', String(NOBODY), other])
      const connected = await dumper.connect(declaring(PASSWORD, {user: SUPERUSER}), shellFor(other))
      return expectErr(connected).message
    }

    // A copy of the directory has the lock file of the original.
    assert.match(await refusalWith(lock), /the server is not running/)
    assert.match(await refusalWith(lock.replace(data, other)), /uses another data directory/)
  })

  it('rejects a dump that is cut off after a row that looks like its closing line', async () => {
    const [loaded] = await loadEdited((text) => text.slice(0, text.indexOf('COPY a FROM stdin;')))
    assert.deepEqual(expectErr(loaded), {kind: 'check-failed', message: 'the dump database-app.sql is cut off'})
  })

  it('keeps rows that violate a constraint, and warns about the constraint', async () => {
    const broken = `CREATE TABLE albums (id int PRIMARY KEY);
      CREATE TABLE photos (album int REFERENCES albums);
      CREATE TABLE years (album int REFERENCES albums) PARTITION BY LIST (album);
      CREATE TABLE all_years PARTITION OF years DEFAULT;
      CREATE TABLE tags (name text);
      INSERT INTO tags VALUES ('same'), ('same');
      CREATE INDEX tag_names ON tags (name);
      UPDATE pg_index SET indisunique = true WHERE indexrelid = 'tag_names'::regclass;
      SET session_replication_role = replica;
      INSERT INTO photos VALUES (7);
      INSERT INTO years VALUES (7);`
    run('psql', ['-v', 'ON_ERROR_STOP=1'], `CREATE DATABASE broken;\n\\connect broken\n${broken}`)
    const {contents, folder} = await dump(declaring(PASSWORD, {user: SUPERUSER}), shellFor(data))
    run('psql', [], 'DROP DATABASE broken')

    const target = newFolder()
    const loaded = await dumper.load(folder, contents, shellFor(target))
    if (loaded.isErr()) assert.fail(loaded.error.message)

    assert.deepEqual(loaded.value.tables, contents.tables)
    const [unique, foreign, partitioned, ...others] = loaded.value.warnings
    assert.match(unique!, /^database broken: .*not recreated: .*"tag_names"/)
    assert.match(foreign!, /only to new rows .*"photos_album_fkey"/)
    assert.match(partitioned!, /"years_album_fkey"/)
    assert.deepEqual(others, [])

    const restoredPort = await freePort()
    start(target, restoredPort)
    const insert = ['-p', String(restoredPort), '-d', 'broken', '-c', 'INSERT INTO photos VALUES (8)']
    assert.throws(() => run('psql', insert), /photos_album_fkey/)
  })

  it('rejects a dump with an index that fails for another reason, and stops the scratch server', async () => {
    const [loaded, target] = await loadEdited((text) => text.replace('PRIMARY KEY (id)', 'PRIMARY KEY (missing)'))
    assert.equal(expectErr(loaded).kind, 'check-failed')
    assert.match(expectErr(loaded).message, /^database app: .*column "missing"/)
    assert.ok(!fs.existsSync(path.join(target, 'postmaster.pid')))
  })
})
