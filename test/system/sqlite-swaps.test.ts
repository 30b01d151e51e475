import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import {expect} from 'chai'
import {Programs} from '../../src/autopilot/core/programs/program.js'
import {copySqlite} from '../../src/autopilot/platforms/databases/engines/sqlite-copy.js'
import {Shell} from '../../src/autopilot/platforms/databases/shell.js'
import {FolderSite} from '../helpers/autopilot/folder-site.js'
import {describeAsRoot} from '../helpers/programs/docker.js'
import {expectOk} from '../helpers/result.js'

const LINKS = {
  folder: 'mv photos moved; ln -s outside photos',
  database: 'ln -sf "$PWD/outside/a.db" photos/a.db',
}

describeAsRoot('SQLite files that are exchanged while they are copied', () => {
  let site: FolderSite

  beforeEach(() => {
    site = new FolderSite()
    for (const folder of ['bin', 'outside', 'work']) fs.mkdirSync(site.at(folder))
  })
  afterEach(() => site.remove())

  function sql(file: string, ...statements: readonly string[]): string {
    return execFileSync('sqlite3', [site.at(file), ...statements], {encoding: 'utf8'}).trim()
  }

  function createWithWal(): void {
    sql('photos/a.db', '.dbconfig no_ckpt_on_close on', 'pragma journal_mode = wal; create table t as select 7')
  }

  /** Copies the database on a host that has only `tool`. The script `swap` runs just before the tool opens it. */
  function copy(tool: string, swap = ':') {
    const wrapper = `case $* in *a.db*) (cd '${site.home}'; ${swap}) ;; esac\nexec /usr/bin/${tool} "$@"`
    for (const name of ['python3', 'sqlite3']) {
      fs.writeFileSync(site.at(`bin/${name}`), `#!/bin/sh\n${name === tool ? wrapper : 'exit 127'}\n`, {mode: 0o755})
    }

    const programs = new Programs({PATH: `${site.at('bin')}:/usr/bin:/bin`})
    return copySqlite(site.at('photos/a.db'), site.at('work'), new Shell(programs, undefined, undefined))
  }

  for (const tool of ['python3', 'sqlite3']) {
    it(`${tool} merges the log into the copy`, async () => {
      createWithWal()

      expectOk(await copy(tool))

      expect(fs.existsSync(site.at('work/copy-wal'))).to.equal(false)
      expect(sql('work/copy', 'select * from t')).to.equal('7')
    })

    for (const [swapped, swap] of Object.entries(LINKS)) {
      it(`${tool} writes nothing through a ${swapped} that becomes a link`, async () => {
        createWithWal()
        sql('outside/a.db', 'pragma journal_mode = wal; create table t (a)')

        const copied = await copy(tool, swap)

        expect(fs.readdirSync(site.at('outside'))).to.deep.equal(['a.db'])
        expect(copied.isOk()).to.equal(swapped === 'folder')
      })
    }
  }

  it('a link above the backed-up folder is followed', async () => {
    createWithWal()
    fs.symlinkSync(site.home, site.at('alias'))
    site.configure({}, {backup_paths: [site.at('alias/photos')]})

    await site.homelab('autopilot', 'backup', 'run')
    await site.homelab('autopilot', 'restore', 'photos', '--to', site.at('out'))

    const restored = fs.readdirSync(site.at('out'), {recursive: true}).join()
    expect(restored).to.contain('a.db').and.not.contain('a.db-wal')
  })

  for (const suffix of ['-journal', '-wal', '-shm']) {
    it(`a database is copied although its ${suffix} file is a FIFO`, async () => {
      sql('photos/a.db', 'create table t as select 7')
      execFileSync('mkfifo', [site.at(`photos/a.db${suffix}`)])

      expectOk(await copy('python3'))

      expect(sql('work/copy', 'select * from t')).to.equal('7')
    })
  }

  it('a FIFO that appears at the last moment does not hang the copy', async () => {
    sql('photos/a.db', 'create table t as select 7')

    expectOk(await copy('sqlite3', 'mkfifo photos/a.db-journal'))

    expect(sql('work/copy', 'select * from t')).to.equal('7')
  })
})
