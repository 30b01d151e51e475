import {expect} from 'chai'
import {execFileSync} from 'node:child_process'
import {randomUUID} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {setTimeout as sleep} from 'node:timers/promises'
import {Catalog} from '../../src/autopilot/catalog/catalog.js'
import {Database} from '../../src/autopilot/state/database.js'
import {loadSqlite} from '../../src/autopilot/state/sqlite.js'
import {quickenKeys} from './quick-key.js'
import {runCommand, type RunOutcome} from './run-command.js'

const FIXTURES = 'test/fixtures/autopilot/before-catalog'
const OLD_HOME = '/tmp/homelab-old-home'
/** The backed-up folder. Signed manifests contain this path, so it cannot be rewritten. */
const DATA = '/tmp/homelab-before-catalog'
/** Names the process that is using `DATA`. */
const OWNER = 'owner.pid'
/** The morning after the fixtures were made. */
const NEXT_DAY = Date.UTC(2026, 11, 27, 3, 30)

export interface ListedBackup {
  readonly id: string
  readonly service: string
  readonly state: string
  readonly place?: string
}

/** An installation as the version before the catalog left it, unpacked into a temporary folder. */
export class OldInstallation {
  readonly #home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-upgrade-'))
  readonly #configFile = path.join(this.#home, 'config/homelab-autopilot.yaml')
  readonly #stateFolder = path.join(this.#home, 'state/autopilot')
  readonly #clockOffset = NEXT_DAY - Date.now()

  static async unpack(fixture: 'archives' | 'restic', hasDatabase: boolean): Promise<OldInstallation> {
    const installation = new OldInstallation()
    const home = installation.#home
    extract(fixture, home)
    if (fixture === 'archives') separateCopies(home)
    else for (const name of ['backups', 'usb']) quickenKeys(path.join(home, name, 'restic'))
    fs.mkdirSync(path.join(home, 'data'))
    extract('data', path.join(home, 'data'))
    const config = fs.readFileSync(installation.#configFile, 'utf8')
    fs.writeFileSync(installation.#configFile, config.replaceAll(OLD_HOME, home))
    if (hasDatabase) await rewritePaths(path.join(installation.#stateFolder, 'autopilot.db'), home)
    else fs.rmSync(installation.#stateFolder, {recursive: true})
    return installation
  }

  /** Runs an autopilot command, and expects it to succeed. */
  async run(...argv: string[]): Promise<RunOutcome> {
    const outcome = await runCommand(['autopilot', ...argv, '--json'], {
      configDir: path.dirname(this.#configFile),
      env: {HOME: this.#home, HOMELAB_STATE_DIR: path.dirname(this.#stateFolder)},
      runtime: {now: () => Date.now() + this.#clockOffset},
    })
    expect(outcome.exitCode, `${argv.join(' ')}: ${outcome.stdout}${outcome.stderr}`).to.equal(0)
    return outcome
  }

  /** Runs a backup. Only this needs the files at their original path, so they exist there only meanwhile. */
  async backUp(): Promise<void> {
    const isOwner = await claimData()
    try {
      await this.run('backup', 'run')
    } finally {
      if (isOwner) removeData()
    }
  }

  originalPhotos(): Record<string, string> {
    return filesIn(path.join(this.#home, 'data/photos'))
  }

  /** Returns the backups at the primary destination, or the copies at another one, newest first. */
  async list(service: string, destination?: string): Promise<ListedBackup[]> {
    const all = (await this.run('backup', 'list', service)).json<ListedBackup[]>()
    return all.filter(({place}) => (place ?? undefined) === destination)
  }

  /** Restores a service into a new folder, and returns the path of its files there. */
  async restore(service: string, ...flags: string[]): Promise<string> {
    const folder = path.join(fs.mkdtempSync(path.join(this.#home, 'restored-')), 'files')
    await this.run('backup', 'restore', service, '--to', folder, ...flags)
    return path.join(folder, DATA, service)
  }

  /** Returns the messages of the open findings. Both destinations really share a disk, so that finding is left out. */
  async findings(): Promise<string[]> {
    const database = Database.open(this.#stateFolder, await loadSqlite())._unsafeUnwrap()
    const findings = new Catalog(database, this.#configFile, Date.now).openFindings()
    database.close()
    return findings.filter(({kind}) => kind !== 'shared-disk').map(({message}) => message)
  }

  remove(): void {
    fs.rmSync(this.#home, {recursive: true, force: true, maxRetries: 10})
  }
}

/** Returns the text of each file in a folder, by name. */
export function filesIn(folder: string): Record<string, string> {
  return Object.fromEntries(
    fs.readdirSync(folder).map((name) => [name, fs.readFileSync(path.join(folder, name), 'utf8')]),
  )
}

function extract(fixture: string, folder: string): void {
  const archive = path.join(FIXTURES, `${fixture}.tar.gz`)
  execFileSync('tar', ['-xzpf', archive, '--no-same-owner', '--warning=no-timestamp', '-C', folder])
}

/** tar may create an archive and its copy within one clock tick. They would then look like one file seen through two mounts. */
function separateCopies(home: string): void {
  for (const name of fs.readdirSync(path.join(home, 'usb/photos'))) {
    const copy = path.join(home, 'usb/photos', name)
    const {ctimeMs, mode} = fs.statSync(path.join(home, 'backups/photos', name))
    while (Math.floor(fs.statSync(copy).ctimeMs) === Math.floor(ctimeMs)) fs.chmodSync(copy, mode)
  }
}

/**
 * Puts the data at its original path. The folder is also the lock for test runs that overlap, so it appears and disappears
 * atomically. Returns false if a killed run of another user left it behind: it then has the same data, but cannot be removed.
 */
async function claimData(): Promise<boolean> {
  const unpacked = fs.mkdtempSync(`${DATA}-`)
  try {
    extract('data', unpacked)
    fs.writeFileSync(path.join(unpacked, OWNER), String(process.pid))
    execFileSync('chmod', ['-R', 'a+rX', unpacked])
    while (true) {
      if (attempt(() => fs.renameSync(unpacked, DATA)) === undefined) return true
      if (!isAbandoned()) await sleep(50)
      else if (attempt(removeData) === 'EPERM') return false
    }
  } finally {
    fs.rmSync(unpacked, {recursive: true, force: true})
  }
}

function isAbandoned(): boolean {
  const error = attempt(() => process.kill(Number(fs.readFileSync(path.join(DATA, OWNER), 'utf8')), 0))
  return error === 'ESRCH' || (error === 'ENOENT' && fs.existsSync(DATA) && !fs.existsSync(path.join(DATA, OWNER)))
}

function removeData(): void {
  const removed = `${DATA}-${randomUUID()}`
  fs.renameSync(DATA, removed)
  fs.rmSync(removed, {recursive: true})
}

/** Returns the error code if `action` throws. */
function attempt(action: () => unknown): string | undefined {
  try {
    action()
    return undefined
  } catch (error) {
    return (error as NodeJS.ErrnoException).code ?? 'unknown'
  }
}

/** Uses SQLite directly, because `Database` would migrate the file. */
async function rewritePaths(file: string, home: string): Promise<void> {
  const {DatabaseSync} = (await loadSqlite())!
  const sqlite = new DatabaseSync(file)
  const sql = `select tables.name as tableName, columns.name as columnName
    from sqlite_schema as tables, pragma_table_info(tables.name) as columns
    where tables.type = 'table' and columns.type = 'TEXT'`
  for (const {columnName, tableName} of sqlite.prepare(sql).all() as {columnName: string; tableName: string}[])
    sqlite.prepare(`update "${tableName}" set "${columnName}" = replace("${columnName}", ?, ?)`).run(OLD_HOME, home)
  sqlite.close()
}
