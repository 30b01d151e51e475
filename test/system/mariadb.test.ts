import assert from 'node:assert/strict'
import fs from 'node:fs'
import {okAsync} from 'neverthrow'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import type {DeclaredDatabase} from '../../src/autopilot/core/settings/database.js'
import type {DumpContents} from '../../src/autopilot/platforms/databases/engine.js'
import {mysql} from '../../src/autopilot/platforms/databases/engines/mysql.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {Secret} from '../../src/domain/text/secret.js'
import {
  buildMariadbImage,
  DATABASE_UID,
  MARIADB_DATA,
  MARIADB_READY,
  waitInContainer,
} from '../helpers/programs/database-images.js'
import {describeAsRoot, TestDocker} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const SCHEMA = `
CREATE DATABASE \`other-äpp\`;
CREATE TABLE \`other-äpp\`.\`odd\`\` name\` (id INT) ENGINE=MyISAM;
INSERT INTO \`other-äpp\`.\`odd\`\` name\` VALUES (1);
CREATE TABLE notes (id INT PRIMARY KEY, body TEXT CHARSET utf8mb4, old TEXT CHARSET latin1, data BLOB);
INSERT INTO notes VALUES (1, '🐘\\nINSERT INTO \`notes\` VALUES (9);', 'Käse', 0x00ff0d0a27), (2, '),(', '', NULL);
CREATE TABLE orphans (note INT CHECK (note < 5), FOREIGN KEY (note) REFERENCES notes (id));
SET foreign_key_checks = OFF, check_constraint_checks = OFF;
INSERT INTO orphans VALUES (7);
CREATE TABLE places (name TEXT CHARSET utf8mb4, latitude FLOAT, \`odd\`\` size\` FLOAT, kind ENUM('a', 'b'), seen TIMESTAMP NULL);
INSERT INTO places VALUES ('it''s 🐘', 151.2093456, -1.2345678e-20, 'a', NOW()), ('', 1.0000001, NULL, NULL, NULL),
  ('', 1.0000002, NULL, NULL, NULL), (NULL, 3.402823466e38, -2.0870938e-9, 'b', NULL);
CREATE TABLE words (text TEXT, FULLTEXT (text));
INSERT INTO words VALUES ('go about');
CREATE TABLE log (id INT);
CREATE TABLE cache (id INT) ENGINE=MEMORY;
INSERT INTO cache VALUES (1);
CREATE TABLE prices (price INT) WITH SYSTEM VERSIONING;
INSERT INTO prices VALUES (1);
UPDATE prices SET price = 2;
CREATE DEFINER=root VIEW a_view AS SELECT id FROM notes;
CREATE VIEW b_view AS SELECT id FROM a_view;
CREATE DEFINER=app FUNCTION answer() RETURNS INT DETERMINISTIC RETURN 42;
CREATE TRIGGER logged AFTER INSERT ON notes FOR EACH ROW
INSERT INTO \`log\` VALUES (NEW.id);
CREATE EVENT tick ON SCHEDULE EVERY 1 SECOND DO INSERT INTO log VALUES (0);`

/** Shows everything of `SCHEMA` that the application's user can see. */
const STATE = `SELECT id, body, old, HEX(data) FROM notes; SELECT * FROM b_view; SELECT answer();
SELECT *, latitude + 0e0, \`odd\`\` size\` + 0e0 FROM places;
SELECT * FROM words WHERE MATCH (text) AGAINST ('go'); SELECT * FROM words WHERE MATCH (text) AGAINST ('about');
SELECT price FROM prices FOR SYSTEM_TIME ALL ORDER BY 1; SELECT trigger_name FROM information_schema.triggers;
SELECT event_name, status FROM information_schema.events; SHOW CREATE TABLE orphans; SHOW GRANTS`

const APP_TABLES = {'app.log': 0, 'app.notes': 2, 'app.orphans': 1, 'app.places': 4, 'app.prices': 2, 'app.words': 1}
const SERVER_OPTIONS = [
  '--innodb-page-size=8k',
  '--lower-case-table-names=1',
  '--innodb-ft-min-token-size=2',
  '--innodb-ft-enable-stopword=OFF',
]

describeAsRoot('MariaDB dumps', () => {
  const dumper = mysql.dumper!
  let docker: TestDocker
  let image: string
  let programs: Programs

  before(async () => {
    docker = new TestDocker()
    await docker.start()
    programs = new Programs(docker.environment)
    image = buildMariadbImage(docker)
    const variables = [
      'MYSQL_ROOT_PASSWORD=root secret',
      'MYSQL_USER=app',
      'MYSQL_PASSWORD=app$ecret',
      'MYSQL_DATABASE=app',
    ]
    // Applications often share their env file with the database.
    const environment = [...variables, 'MYSQL_HOST=db'].map((variable) => `--env=${variable}`)
    startContainer('source', ...environment, image, 'mariadbd', ...SERVER_OPTIONS)
    await waitInContainer(docker, 'source', ...MARIADB_READY, '--host=localhost')
    query('source', 'root', 'root secret', SCHEMA)
    // The container only provides the programs, as for a restore.
    startContainer('target', '--entrypoint=sleep', '--cap-drop=ALL', `--user=${DATABASE_UID}`, image, '9999')
  })

  after(() => docker.stop())

  function startContainer(name: string, ...args: readonly string[]): void {
    docker.run('docker', 'run', '--detach', '--network=none', `--name=${name}`, ...args)
  }

  function query(container: string, user: string, password: string, sql: string): string {
    const options = ['--host=localhost', '--default-character-set=utf8mb4', `--user=${user}`, `--password=${password}`]
    return docker.run('docker', 'exec', container, 'mariadb', ...options, '--database=app', `--execute=${sql}`)
  }

  function shellIn(container: string, dataPath: string, ...variables: readonly string[]): Shell {
    const options = [`--user=${DATABASE_UID}`, ...variables.map((variable) => `--env=${variable}`)]
    return new Shell(programs, undefined, dataPath, ['docker', 'exec', '--interactive', ...options, container])
  }

  function connect(shell: Shell, declared?: DeclaredDatabase) {
    return dumper.connect({engine: 'mysql', name: 'db', ...(declared && {declared})}, shell)
  }

  async function dump(...variables: readonly string[]): Promise<{folder: string; contents: DumpContents}> {
    const folder = fs.mkdtempSync(docker.at('dump-'))
    const dumped = await connect(shellIn('source', MARIADB_DATA, ...variables)).andThen((server) => server.dump(folder))
    if (dumped.isErr()) assert.fail(dumped.error.message)
    return {folder, contents: dumped.value}
  }

  async function load(folder: string, contents: DumpContents) {
    const shell = shellIn('target', MARIADB_DATA)
    return shell
      .run('rm -rf "$1"/* "$1"/.my-healthcheck.cnf', {args: [MARIADB_DATA]})
      .andThen(() => dumper.load(folder, contents, shell))
  }

  /** Loads a dump, and runs a server on the new data directory during `use`. */
  async function withLoaded(folder: string, contents: DumpContents, use: () => void): Promise<void> {
    const loaded = await load(folder, contents)
    if (loaded.isErr()) assert.fail(loaded.error.message)

    assert.deepEqual(loaded.value, {tables: contents.tables, warnings: []})
    const shell = shellIn('target', MARIADB_DATA)
    const args = [`--datadir=${MARIADB_DATA}`, '--pid-file=/tmp/server.pid', ...SERVER_OPTIONS]
    const server = shell.run('mariadbd "$@"', {args})
    try {
      await waitInContainer(docker, 'target', 'test', '-S', '/run/mysqld/mysqld.sock')
      docker.run('docker', 'exec', 'target', ...MARIADB_READY)
      use()
    } finally {
      await shell.run('kill "$(cat /tmp/server.pid)"')
      await server
    }
  }

  it('restores the data, stored programs and accounts of a MariaDB server from a repeatable dump @smoke', async () => {
    const {contents, folder} = await dump()
    assert.deepEqual(contents.tables, {...APP_TABLES, 'other-äpp.odd` name': 1})
    assert.ok(contents.liveBytes! > 10 * 2 ** 20, 'the size includes the files of the data directory')
    assert.equal(contents.skipped, undefined)
    const again = await dump()
    assert.ok(fs.readFileSync(`${folder}/dump.sql`).equals(fs.readFileSync(`${again.folder}/dump.sql`)))

    await withLoaded(folder, contents, () => {
      assert.equal(query('target', 'app', 'app$ecret', STATE), query('source', 'app', 'app$ecret', STATE))
      assert.match(query('target', 'root', 'root secret', 'SELECT COUNT(*) FROM log'), /^0$/m)
      assert.throws(() => query('target', 'root', '', 'DO 1'), /Access denied/)
    })
  })

  it("dumps MariaDB as the application's user if the root password is unknown, and names the other databases", async () => {
    const {contents, folder} = await dump('MYSQL_ROOT_PASSWORD=')
    assert.deepEqual(contents.tables, APP_TABLES)
    assert.deepEqual(contents.skipped, ['other-?pp'])

    await withLoaded(folder, contents, () => {
      assert.equal(query('target', 'app', 'app$ecret', STATE), query('source', 'app', 'app$ecret', STATE))
      assert.throws(() => query('target', 'root', '', 'DO 1'), /Access denied/)
    })
  })

  it('names the FLOAT columns that stay rounded when the dump is loaded', async () => {
    const versioned = 'CREATE TABLE rates (rate FLOAT) WITH SYSTEM VERSIONING; INSERT INTO rates VALUES (1.2345678)'
    query('source', 'root', 'root secret', versioned)
    const {contents, folder} = await dump()
    query('source', 'root', 'root secret', 'DROP TABLE rates')
    assert.deepEqual(
      fs.readdirSync(folder).filter((file) => file.startsWith('dump.sql')),
      ['dump.sql'],
    )
    const {warnings} = expectOk(await load(folder, contents))
    assert.deepEqual(warnings, ['some FLOAT values are rounded to six digits in app.rates.rate'])
  })

  it('logs in to MariaDB with a password file or a declared login', async () => {
    docker.run('docker', 'exec', 'source', 'sh', '-c', 'echo "root secret" >/tmp/password')
    const withoutPasswords = ['MYSQL_ROOT_PASSWORD=', 'MYSQL_USER=']
    const shell = shellIn('source', MARIADB_DATA, ...withoutPasswords)
    assert.equal(expectErr(await connect(shell)).kind, 'authentication')

    const withFile = shellIn('source', MARIADB_DATA, ...withoutPasswords, 'MARIADB_ROOT_PASSWORD_FILE=/tmp/password')
    assert.ok((await connect(withFile)).isOk())
    const password = () => okAsync(new Secret('app$ecret'))
    assert.ok((await connect(shell, {engine: 'mysql', user: 'app', password, port: 3306})).isOk())
  })

  it('refuses a MariaDB server that uses another data directory', async () => {
    const connected = await connect(shellIn('source', '/tmp'))
    assert.match(expectErr(connected).message, /another data directory/)
  })

  it('rejects a MariaDB dump that is cut off, is a link, or runs a shell command', async () => {
    const {contents, folder} = await dump()
    const file = `${folder}/dump.sql`
    const text = fs.readFileSync(file, 'utf8')
    async function assertRejected(message: RegExp): Promise<void> {
      const failed = expectErr(await load(folder, contents))
      assert.match(failed.message, message)
      assert.equal(failed.kind, 'check-failed')
    }

    fs.writeFileSync(file, text.slice(0, text.lastIndexOf('INSERT INTO')))
    await assertRejected(/cut off/)

    fs.writeFileSync(file, `\\! touch /tmp/escaped\n${text}`)
    await assertRejected(/cannot load the dump/)
    assert.equal(docker.run('docker', 'exec', 'target', 'ls', '/tmp'), '')

    fs.renameSync(file, `${folder}/elsewhere`)
    fs.symlinkSync('elsewhere', file)
    await assertRejected(/dump\.sql is missing/)
  })
})
