import {execFileSync} from 'node:child_process'
import {randomBytes} from 'node:crypto'
import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {Autopilot, type Installation} from '../../../src/autopilot/core/autopilot.js'
import type {Destination, Listed, UploadOptions} from '../../../src/autopilot/core/drivers/destination.js'
import type {Payload} from '../../../src/autopilot/core/drivers/payload.js'
import {Programs} from '../../../src/autopilot/core/programs/program.js'
import type {BackupTarget} from '../../../src/autopilot/core/settings/target.js'
import type {Summary} from '../../../src/autopilot/core/state/catalog-records.js'
import {resticRepository} from '../../../src/autopilot/destinations/restic/destination.js'
import type {Failure} from '../../../src/domain/failure.js'
import {Secret} from '../../../src/domain/text/secret.js'
import {systemClock} from '../../../src/domain/time/clock.js'
import {DAY_MS} from '../../../src/domain/time/duration.js'
import {putQuickRepository, QUICK_PASSWORD} from '../backup/copy-lab.js'
import {expectOk} from '../result.js'
import {type DataFault} from './destination-contract.js'
import {repairRepository} from './restic-repair.js'

/** Where `scripts/test/install-programs.mjs` installs conda-forge's restic. */
const CURRENT_RESTIC = path.resolve('node_modules/.cache/restic/bin/restic')

const resticOnPath = (): string => execFileSync('sh', ['-c', 'command -v restic'], {encoding: 'utf8'}).trim()

/** Returns the restic on the PATH, and a current one if that is installed and has another version. */
export function resticVersions(): {readonly program: string; readonly minor: number}[] {
  const programs = [resticOnPath(), CURRENT_RESTIC].filter((program) => fs.existsSync(program))
  const versions = programs.map((program) => {
    const minor = Number(execFileSync(program, ['version'], {encoding: 'utf8'}).split('.')[1])
    return {program, minor}
  })
  return versions.filter(({minor}, index) => index === 0 || minor !== versions[0]!.minor)
}

/** A folder with photos, and restic repositories that share one signing key and one state. */
export class ResticLab {
  readonly home = fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-restic-'))
  readonly source = this.at('photos')
  readonly tree: Payload = {tree: {paths: [this.source], exclude: [], excludedPaths: []}}
  /** The number of days that have passed. */
  days = 0
  /** The value of `backup.work_folder`. */
  workFolder: string | undefined
  isDeployed = false
  /** The warnings of the last payload that was written. */
  warnings: readonly string[] = []
  readonly #env = {PATH: `${this.at('bin')}:${process.env['PATH']}`, HOME: this.home}
  readonly #startedAt = Date.now()
  readonly #values = new Map<string, unknown>()
  readonly #locks = new Map<string, string>()
  #runs = 0

  constructor(program = resticOnPath()) {
    fs.mkdirSync(this.at('bin'))
    // Collecting garbage costs restic a third of its CPU time in a tiny repository.
    const script = `#!/bin/sh\necho "$*" >>'${this.at('commands')}'\nGOGC=off GOMEMLIMIT=256MiB exec '${program}' "$@"\n`
    fs.writeFileSync(this.at('bin/restic'), script, {mode: 0o755})
    fs.mkdirSync(this.source)
    this.write('cat.jpg', randomBytes(400_000))
  }

  at(name: string): string {
    return path.join(this.home, name)
  }

  write(name: string, data: Buffer | string): void {
    fs.writeFileSync(path.join(this.source, name), data)
  }

  /** Returns the arguments of the restic processes that were started since the last call. */
  commands(): string[] {
    const lines = fs.readFileSync(this.at('commands'), 'utf8').split('\n').slice(0, -1)
    fs.truncateSync(this.at('commands'))
    return lines
  }

  tar(): Buffer {
    return execFileSync('tar', ['-cf', '-', '-C', '/', `.${this.source}`])
  }

  /** Creates an empty repository, and returns its folder. */
  create(name: string): string {
    putQuickRepository(this.at(name))
    return this.at(name)
  }

  /**
   * Opens a repository with a new `Autopilot` instance, as a new run does.
   * @param options the settings of the destination, as opposed to those of its storage
   */
  async open(repository: string, settings: object = {}, options: object = {}): Promise<Destination> {
    const state = {
      readValue: (name: string, key: string) => this.#values.get(`${name} ${key}`),
      writeValue: (name: string, key: string, value: unknown) => this.#values.set(`${name} ${key}`, value),
      runs: () => [],
      transaction: (work: () => unknown) => work(),
      lock: (run: string, name: string) => ok(this.#locks.set(name, run)),
      unlock: (_run: string, name: string) => this.#locks.delete(name),
      busy: () => this.#locks,
    }
    const installation = {
      state,
      settings: {backup: {workFolder: this.workFolder}, copies: [], services: []},
      isDeployed: async () => this.isDeployed,
      programs: new Programs(this.#env),
      timing: {...systemClock, now: () => this.#startedAt + this.days * DAY_MS},
      folderUse: 'create',
      keyFile: this.at('key'),
      cacheFolder: this.at('cache'),
    }
    const repositoryPassword = () => okAsync(new Secret(QUICK_PASSWORD))
    const backup = {backend: 'restic', repository, repositoryPassword, ...settings}
    const target = {
      name: 'photos',
      service: {name: 'photos'},
      destination: {name: 'attic', backup, prune: true, ...options},
    }
    const autopilot = new Autopilot(installation as unknown as Installation)
    return expectOk(await resticRepository.open(target as unknown as BackupTarget, autopilot))
  }

  /** Stores a payload in a new run. */
  store(
    destination: Destination,
    payload: Payload,
    options: Partial<UploadOptions> = {},
    summary: Summary = {},
  ): ResultAsync<Listed, Failure> {
    const label = options.original ?? {run: `run-${++this.#runs}`, time: Date.now(), computer: os.hostname()}
    return destination.begin(label, {isResumed: false, ...options}).andThen((upload) =>
      upload
        .write(payload)
        .andTee(({warnings}) => (this.warnings = warnings))
        .andThen(() => upload.commit(summary))
        .map(async (listed) => upload.close().then(() => listed))
        .mapErr(async (failed) => upload.close().then(() => failed)),
    )
  }

  async list(repository: string): Promise<readonly Listed[]> {
    return expectOk(await (await this.open(repository)).list({known: []})).replicas
  }

  /** Runs restic as someone who knows the password. */
  restic(repository: string, ...args: readonly string[]): string {
    const env = {...this.#env, RESTIC_REPOSITORY: repository, RESTIC_PASSWORD: QUICK_PASSWORD}
    return execFileSync('restic', args, {env, encoding: 'utf8', stdio: 'pipe', maxBuffer: 2 ** 24})
  }

  /** Damages the largest pack, and returns a function that undoes it. */
  damage(folder: string, fault: DataFault = 'flip'): () => void {
    const data = path.join(folder, 'data')
    const files = fs.readdirSync(data, {recursive: true, encoding: 'utf8'}).map((name) => path.join(data, name))
    const pack = files.toSorted((a, b) => fs.statSync(b).size - fs.statSync(a).size)[0]!
    const intact = fs.readFileSync(pack)
    fs.chmodSync(pack, 0o600)
    fs.writeFileSync(pack, fault === 'flip' ? Buffer.from(intact).fill('X', 1000, 1010) : intact.subarray(0, 1000))
    return () => fs.writeFileSync(pack, intact)
  }

  repair(folder: string): void {
    repairRepository(folder, this.#env['PATH'])
  }

  remove(): void {
    fs.rmSync(this.home, {recursive: true, force: true, maxRetries: 10})
  }
}
