import {execFileSync} from 'node:child_process'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {errAsync, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {BackupRuns, type ServiceResult} from '../../../src/autopilot/backup/backup.js'
import {chooseBackup, listBackups} from '../../../src/autopilot/backup/lookup.js'
import {runRestore} from '../../../src/autopilot/backup/restore.js'
import {verifyTarget} from '../../../src/autopilot/backup/verify.js'
import type {Autopilot} from '../../../src/autopilot/core/autopilot.js'
import type {MissingFiles, RestoreResult} from '../../../src/autopilot/core/drivers/restorer.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import type {BackupSettings, ServiceSettings} from '../../../src/autopilot/core/settings/settings.js'
import {primaryTarget} from '../../../src/autopilot/core/settings/target.js'
import type {Backup} from '../../../src/autopilot/core/state/catalog-records.js'
import type {Database} from '../../../src/autopilot/core/state/database.js'
import {BuiltInDrivers} from '../../../src/autopilot/destinations/drivers.js'
import {planPathRestore} from '../../../src/autopilot/restore/browse/chosen-files.js'
import {findPart} from '../../../src/autopilot/restore/browse/listing.js'
import type {Failure} from '../../../src/domain/failure.js'
import {systemClock} from '../../../src/domain/time/clock.js'
import type {Timing} from '../../../src/repositories/pve.js'
import {DEFAULTS} from './autopilot-settings.js'
import {memoryDatabase} from './memory-database.js'
import {StubAutopilot} from './stub-autopilot.js'

/** Runs the backup jobs with the real drivers in a temporary folder. Each job gets a new `Autopilot`, as a command does. */
export class FileLab {
  readonly home = fs.realpathSync(fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-files-')))
  readonly source = this.at('source')
  readonly root = this.at('backups')
  service: ServiceSettings = {name: 'photos', type: 'generic', backup: true, paths: [this.source], exclude: []}
  backup: Partial<BackupSettings> = {}
  programs = new Programs({...process.env, HOME: this.home})
  timing: Timing = {...systemClock, random: Math.random}
  /** Without it, restic stores the files of another host as a tar stream. */
  cacheFolder: string | undefined
  private restores = 0

  private constructor(private database: Database) {
    fs.mkdirSync(this.source)
  }

  static async create(): Promise<FileLab> {
    return new FileLab(await memoryDatabase())
  }

  at(...names: readonly string[]): string {
    return path.join(this.home, ...names)
  }

  write(name: string, data: Buffer | string): void {
    const file = path.join(this.source, name)
    fs.mkdirSync(path.dirname(file), {recursive: true})
    fs.writeFileSync(file, data)
  }

  open(services: readonly ServiceSettings[] = [this.service], database = this.database): Autopilot {
    const backup = {...DEFAULTS.backup, root: this.root, ...this.backup}
    return new StubAutopilot({
      settings: {...DEFAULTS, file: this.at('autopilot.yaml'), backup, services},
      database,
      drivers: BuiltInDrivers,
      folderUse: 'create',
      keyFile: this.at('key'),
      stateFolder: this.at('state'),
      cacheFolder: this.cacheFolder,
      programs: this.programs,
      timing: this.timing,
    })
  }

  /** Loses the state database, but keeps the signing key. */
  async loseState(): Promise<void> {
    this.database.close()
    this.database = await memoryDatabase()
  }

  backUp(service = this.service, autopilot = this.open([service])): ResultAsync<ServiceResult, Failure> {
    const run = autopilot.part(BackupRuns).start([service], {parallel: 1, signal: autopilot.signal})
    return ResultAsync.fromSafePromise(run).andThen(({results: [result]}) =>
      result!.ok ? okAsync(result!.value) : errAsync(result!.error),
    )
  }

  /** Returns the backups, newest first. */
  list(): ResultAsync<Backup[], Failure> {
    const autopilot = this.open()
    return listBackups(autopilot, primaryTarget(autopilot.settings, this.service))
  }

  /** Reads every byte of the newest backup. */
  verify(): ResultAsync<unknown, Failure> {
    const autopilot = this.open()
    return verifyTarget(autopilot, primaryTarget(autopilot.settings, this.service), false)
  }

  /** Restores a backup to a folder, or in place if there is none. */
  restore(id: string, target?: string): ResultAsync<RestoreResult, Failure> {
    const autopilot = this.open()
    const place = target === undefined ? {inPlace: true} : {inPlace: false, target}
    return chooseBackup(autopilot, this.service, {id}).andThen(
      (from) => new ResultAsync(runRestore(autopilot, this.service, {from, ...place})),
    )
  }

  /** Puts back the missing files of the newest backup. The paths are relative to the source folder. */
  putBack(...names: readonly string[]): ResultAsync<MissingFiles, Failure> {
    const autopilot = this.open()
    const missing = names.length === 0 ? ['/'] : names.map((name) => path.join(this.source, name))
    return chooseBackup(autopilot, this.service)
      .andThen((from) => new ResultAsync(runRestore(autopilot, this.service, {from, inPlace: false, missing})))
      .map((restored) => restored.missing!)
  }

  /** Undoes the latest restore in place. */
  undo(): ResultAsync<RestoreResult, Failure> {
    const autopilot = this.open()
    return autopilot.drivers.source(this.service).lastRestore!().andThen(
      ({backup: from, id, part}) =>
        new ResultAsync(runRestore(autopilot, this.service, {from, inPlace: true, undo: id, ...(part && {part})})),
    )
  }

  /** Restores one file or folder from the newest backup to a folder, or in place if there is none. */
  restorePath(wanted: string, folder?: string): ResultAsync<object, Failure> {
    const {service} = this
    const autopilot = this.open()
    return safeTry<object, Failure>(async function* () {
      const from = yield* chooseBackup(autopilot, service)
      if (folder !== undefined) return (yield* planPathRestore(autopilot, service, from, {folder, wanted})).apply()

      const part = yield* findPart(autopilot, service, from, {wanted})
      return runRestore(autopilot, service, {from, inPlace: true, part})
    })
  }

  /** Restores a backup to a new folder, and returns that folder. */
  extract(id: string): ResultAsync<string, Failure> {
    const target = this.at(`restored-${++this.restores}`)
    return this.restore(id, target).map(() => target)
  }

  /** Replaces a program with a shell script, in which `$real` is the original, if that is installed. */
  wrap(program: string, script: string): void {
    const real = execFileSync('sh', ['-c', `command -v ${program} || true`], {encoding: 'utf8'}).trim()
    fs.mkdirSync(this.at('bin'), {recursive: true})
    fs.writeFileSync(this.at('bin', program), `#!/bin/sh\nreal=${real}\n${script}\n`, {mode: 0o755})
    this.programs = new Programs({...process.env, HOME: this.home, PATH: `${this.at('bin')}:${process.env['PATH']}`})
  }

  /** Makes Docker report one running container, `gallery`, with these mounts. They are read-only if they end in `:ro`. */
  runContainer(...sources: readonly string[]): void {
    const container = {
      id: 'abc',
      name: '/gallery',
      image: 'box',
      user: '',
      isPaused: false,
      isDisposable: false,
      mounts: sources.map((source) => ({
        Source: path.resolve(this.home, source.replace(/:ro$/, '')),
        Destination: '/data',
        RW: !source.endsWith(':ro'),
      })),
    }
    this.wrap('docker', `if [ "$1" = ps ]; then echo abc; else echo '${JSON.stringify(container)}'; fi`)
  }

  remove(): void {
    this.database.close()
    fs.rmSync(this.home, {recursive: true, force: true, maxRetries: 10})
  }
}
