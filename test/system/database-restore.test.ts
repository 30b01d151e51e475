import assert from 'node:assert/strict'
import {execFileSync, spawn} from 'node:child_process'
import {once} from 'node:events'
import fs from 'node:fs'
import path from 'node:path'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {loadInto, moveLoaded} from '../../src/autopilot/platforms/databases/load.js'
import {waitForServer} from '../../src/autopilot/platforms/databases/ready.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {FileLab} from '../helpers/autopilot/file-lab.js'
import {postgresPrograms} from '../helpers/programs/database-images.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectErr, expectOk} from '../helpers/result.js'

const NOBODY = 65_534
/** Its rows violate the CHECK constraint once the function has been replaced, so its dump does not load. */
const UNLOADABLE = `CREATE FUNCTION allowed() RETURNS bool LANGUAGE sql AS 'SELECT true';
  ALTER TABLE notes ADD CHECK (allowed());
  CREATE OR REPLACE FUNCTION allowed() RETURNS bool LANGUAGE sql AS 'SELECT false'`

describeAsRoot('restores in place of a database on a host', () => {
  let lab: FileLab
  let data: string

  function run(program: string, ...args: readonly string[]): string {
    const env = {PGHOST: lab.at('run'), PGDATA: data, PGDATABASE: 'postgres'}
    const options = {cwd: '/', env, uid: NOBODY, gid: NOBODY, stdio: 'pipe'} as const
    return execFileSync(path.join(postgresPrograms(), program), args, options).toString().trim()
  }

  const sql = (text: string): string => run('psql', '-Atc', text)
  const start = (): string => run('pg_ctl', 'start', '-l', lab.at('run/log'))
  const stop = (): string => run('pg_ctl', 'stop')

  async function backUp(): Promise<string> {
    const made = await lab.backUp()
    assert.ok(made.isOk(), JSON.stringify(made))
    return expectOk(await lab.list())[0]!.id
  }

  beforeEach(async () => {
    lab = await FileLab.create()
    data = path.join(lab.source, 'db')
    lab.service = {...lab.service, databases: [{engine: 'postgresql', path: data, runAs: 'nobody'}]}
    fs.chmodSync(lab.home, 0o755)
    for (const folder of [data, lab.at('run')]) {
      fs.mkdirSync(folder)
      fs.chownSync(folder, NOBODY, NOBODY)
    }

    run('initdb', '--no-sync')
    const settings = `listen_addresses = ''\nunix_socket_directories = '${lab.at('run')}'\nfsync = off\n`
    fs.appendFileSync(path.join(data, 'postgresql.conf'), settings)
    start()
    sql('CREATE TABLE notes AS SELECT 1 AS id')
  })

  afterEach(() => {
    if (fs.existsSync(path.join(data, 'postmaster.pid'))) stop()

    lab.remove()
  })

  it('swaps in the loaded database, and can undo that', async () => {
    const id = await backUp()
    sql('INSERT INTO notes VALUES (2)')
    stop()
    const restored = await lab.restore(id)
    assert.ok(restored.isOk(), JSON.stringify(restored))
    assert.doesNotMatch(fs.readdirSync(lab.home).join(' '), /loading/)
    start()
    assert.equal(sql('SELECT count(*) FROM notes'), '1')

    stop()
    assert.ok((await lab.undo()).isOk())
    start()
    assert.equal(sql('SELECT count(*) FROM notes'), '2')
  })

  it('changes nothing if the dump does not load', async () => {
    sql(UNLOADABLE)
    lab.write('settings', 'old')
    const id = await backUp()
    lab.write('settings', 'new')
    stop()
    const failed = expectErr(await lab.restore(id))
    assert.match(failed.message, /violates check constraint/)
    assert.equal(fs.readFileSync(path.join(lab.source, 'settings'), 'utf8'), 'new')
    assert.doesNotMatch(fs.readdirSync(lab.home).join(' '), /loading|displaced/)
    start()
    assert.equal(sql('SELECT count(*) FROM notes'), '1')
  })

  it('the owner of a parent folder cannot redirect a load or a move through a link', async () => {
    const victim = lab.at('victim')
    fs.mkdirSync(`${victim}/0`, {recursive: true})
    fs.symlinkSync(victim, lab.at('swapped'))
    const host = new Shell(lab.programs, undefined, undefined)
    const dump = {engine: 'postgresql', name: 'db', folder: 'db', contents: {tables: {}, settings: {}}} as const
    const loaded = await loadInto({dump, folder: lab.at('run')}, lab.at('swapped/0'), host)
    assert.equal(fs.statSync(`${victim}/0`).uid, 0)
    assert.match(expectErr(loaded).message, /behind a symbolic link/)

    assert.ok((await moveLoaded(data, lab.at('swapped/0'), host)).isErr())
    assert.deepEqual(fs.readdirSync(`${victim}/0`), [])
    fs.writeFileSync(`${victim}/0/secret`, '')
    assert.ok((await moveLoaded(lab.at('swapped/0'), lab.at('stolen'), host)).isErr())
    assert.deepEqual(fs.readdirSync(`${victim}/0`), ['secret'])
  })

  it('a restore moves no file through a folder that became a link just before the move', async () => {
    const id = await backUp()
    stop()
    const store = lab.at('.homelab-displaced')
    fs.mkdirSync(lab.at('victim'))
    fs.mkdirSync(lab.at('bin'))
    const attack = `[ -L ${store} ] || [ -z "$(find ${store} -path '*/${path.basename(lab.source)}/db')" ] || {
      cp -a ${store}/. ${lab.at('victim')}; mv ${store} ${store}-real; ln -s victim ${store}; }`
    const script = `#!/bin/sh\nPATH='${process.env['PATH']}'\n${attack}\nexec mv "$@"\n`
    fs.writeFileSync(lab.at('bin/mv'), script, {mode: 0o755})
    lab.programs = new Programs({PATH: `${lab.at('bin')}:${process.env['PATH']}`})
    await lab.restore(id)
    assert.ok(fs.lstatSync(store).isSymbolicLink())
    assert.doesNotMatch(fs.readdirSync(lab.at('victim'), {recursive: true}).join(' '), /PG_VERSION/)
  })

  it('reports a server that was started but accepts no connections', async () => {
    const database = {engine: 'postgresql', name: data, path: data} as const
    const wait = () => waitForServer(database, undefined, new Shell(lab.programs, undefined, undefined), 1)
    assert.ok((await wait()).isOk())
    stop()
    assert.ok((await wait()).isOk())

    const stuck = spawn('cat', {cwd: data})
    await once(stuck, 'spawn')
    const waited = await wait()
    stuck.kill()
    assert.match(expectErr(waited).message, /accepts no connections: the server is not running/)
  })
})
