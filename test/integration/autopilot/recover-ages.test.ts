import fs from 'node:fs'
import {DatabaseSync} from 'node:sqlite'
import {expect} from 'chai'
import {FolderSite} from '../../helpers/autopilot/folder-site.js'
import {runCommand} from '../../helpers/cli/run-command.js'

const LAST_YEAR = new Date(Date.now() - 365 * 86_400_000)
const TOMORROW = new Date(Date.now() + 86_400_000)

describe('a recovery of plain folders whose SQLite database survived with newer rows', () => {
  let site: FolderSite
  let database: {exec(sql: string): void; close(): void}
  const run = (...argv: string[]) =>
    runCommand(['autopilot', ...argv], {configDir: site.at('new'), cwd: site.home, env: site.env})
  const recover = () => run('recover', '--kit', 'kit.yaml', '--yes')

  beforeEach(async () => {
    site = new FolderSite()
    fs.mkdirSync(site.at('db'))
    database = new DatabaseSync(site.at('db/app.db'))
    database.exec('pragma journal_mode = wal; create table photos (name); insert into photos values (1)')
    fs.utimesSync(site.at('db/app.db'), LAST_YEAR, LAST_YEAR)
    site.configure({}, {backup_paths: [site.at('photos'), site.at('db')]})
    for (const line of ['backup run', 'recovery-kit --yes --to kit.yaml']) {
      expect((await site.homelab('autopilot', ...line.split(' '))).exitCode).to.equal(0)
    }

    fs.rmSync(site.at('homelab-autopilot.yaml'))
    database.exec('insert into photos values (2)')
    fs.utimesSync(site.at('db/app.db-wal'), TOMORROW, TOMORROW)
  })
  afterEach(() => {
    database.close()
    site.remove()
  })

  it('does not call the database older, although only its write-ahead log has changed', async () => {
    const {exitCode, stderr, stdout} = await recover()
    expect(exitCode, stdout).to.equal(0)
    expect(stdout + stderr).not.to.contain('older than the backup')
  })

  it('stays incomplete beside restored files, until a backup confirms the decision', async () => {
    fs.rmSync(site.at('photos'), {recursive: true})
    expect((await recover()).exitCode).to.equal(9)
    const second = await recover()
    expect(second.exitCode, second.stdout).to.equal(9)
    expect(second.stdout).to.contain('homelab autopilot backup run photos')

    expect((await run('backup', 'run', 'photos')).exitCode).to.equal(0)
    expect((await recover()).exitCode).to.equal(0)
  })
})
