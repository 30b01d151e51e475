import fs from 'node:fs'
import path from 'node:path'
import {err, ok, type Result} from 'neverthrow'
import type {BaseCommand} from '../../cli/base-command.js'
import {deploymentOf} from '../../config/deployments.js'
import {stateFolder, type AppEnvironment} from '../../config/locations.js'
import type {Failure} from '../../domain/failure.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {databaseName, DEFAULT_DATABASE} from '../config/database-file.js'
import {checkNotEmptied} from '../config/emptied.js'
import {destinationsFile, findAutopilotFile, isDefaultFile, isRecoveryFile} from '../config/load.js'
import type {AutopilotSettings} from '../core/settings/settings.js'
import {Database} from '../core/state/database.js'
import {HealthRecords} from '../core/state/health-records.js'
import {AutopilotState} from '../core/state/state.js'
import {isDeployedLogin} from '../platforms/proxmox/deployed.js'
import {loadDaemonRestart} from '../wiring.js'
import {contextWithoutSecrets} from './cluster-context.js'

interface StateOptions {
  /** Returns the value of `--file`. */
  file(): string | undefined
  /** If set, a database that fails is replaced by one in memory, and this text is part of the warning. */
  readonly memoryFallbackNote: string | undefined
}

/** Returns the folder that has the state databases of a config file. */
export function stateFolderOf({stateDir}: AutopilotSettings, environment: AppEnvironment): string {
  return stateDir ?? path.join(stateFolder(environment), 'autopilot')
}

/** Opens each state database once for a command, and tells the user if one was migrated, replaced or unusable. */
export class StateDatabases {
  readonly #databases = new Map<string, Database>()
  #outage: Prose | undefined
  #isRebuilding = false

  constructor(
    private readonly command: BaseCommand,
    private readonly options: StateOptions,
  ) {}

  /** The warning that was shown when a database fell back to memory. */
  get outage(): Prose | undefined {
    return this.#outage
  }

  /** Returns true once after a damaged or older database was replaced by an empty one. */
  takeRebuild(): boolean {
    const isRebuilding = this.#isRebuilding
    this.#isRebuilding = false
    return isRebuilding
  }

  /**
   * Opens the database of a config file. A recovery gets two. Its runs and locks go to the database of the real config
   * file, so that a half-restored service is not backed up. Its catalog is separate, because it may describe other
   * destinations.
   */
  async of(settings: AutopilotSettings): Promise<Result<{database: Database; catalogDatabase: Database}, Failure>> {
    const {environment} = this.command
    const folder = stateFolderOf(settings, environment)
    const open = (...names: string[]) => this.#database(path.join(folder, ...names), settings)
    const ownName = databaseName(environment, settings.file)
    if (!isRecoveryFile(environment, settings.file)) {
      return (await open(ownName)).map((database) => ({database, catalogDatabase: database}))
    }

    const real = findAutopilotFile(environment, {file: this.options.file(), onUnapproved() {}}).unwrapOr(settings.file)
    const database = await open(isRecoveryFile(environment, real) ? DEFAULT_DATABASE : databaseName(environment, real))
    if (database.isErr()) return err(database.error)

    const catalog = await open('recovery-catalogs', ownName)
    return catalog.map((catalogDatabase) => ({database: database.value, catalogDatabase}))
  }

  /** Fails with `config-invalid` if the config file has lost its contents or its services since it was last used. */
  async checkNotEmptied(settings: AutopilotSettings): Promise<Result<void, Failure>> {
    const {environment} = this.command
    const {file, omits} = settings
    // `add` loads the settings of a file that it is about to create.
    if (omits === undefined || !fs.existsSync(file)) return ok()

    // The state may be elsewhere: in a deployed container, or in the `state_dir` that the file has lost.
    const hasDestinations = isDefaultFile(environment, file) && fs.existsSync(destinationsFile(environment, file))
    const wasUsed = hasDestinations || deploymentOf(environment, file).unwrapOr(undefined) !== undefined
    const stateFile = path.join(stateFolderOf(settings, environment), databaseName(environment, file))
    if (!fs.existsSync(stateFile)) return checkNotEmptied(settings, undefined, wasUsed)

    const database = (await this.#database(stateFile, settings)).unwrapOr(undefined)
    if (database === undefined || database.isTemporary) return checkNotEmptied(settings, undefined, true)

    const state = new AutopilotState(database, () => this.command.runtime.now(), process.pid)
    const hasHistory = state.runs(1).length > 0 || new HealthRecords(database).last().size > 0
    return checkNotEmptied(settings, state, wasUsed || hasHistory)
  }

  async #database(file: string, settings: AutopilotSettings): Promise<Result<Database, Failure>> {
    const known = this.#databases.get(file)
    if (known !== undefined) return ok(known)

    let announced: Promise<void> | undefined
    const onFallback = (problem: Failure): void => void (announced = this.#announceOutage(problem, settings))
    const opened = Database.open(file, this.options.memoryFallbackNote ? onFallback : undefined)
    if (opened.isErr()) return err(await this.#withRestartHint(opened.error, settings))

    const database = opened.value
    this.command.onClose(() => database.close())
    await announced
    if (database.damaged !== undefined) {
      await this.command.warning(
        `the state database was damaged and has been moved to ${database.damaged}; a new database was created`,
      )
    }

    if (database.outdated !== undefined) {
      this.command.note(
        `this version starts a new state database and rebuilds it from your backups; the old one is kept as ${database.outdated}`,
      )
    }

    if (database.migrated !== undefined) {
      this.command.note(
        `migrated the state database to this version; a copy of the old one is kept as ${database.migrated}`,
      )
    }

    this.#isRebuilding ||= database.damaged !== undefined || database.outdated !== undefined
    this.#databases.set(file, database)
    return ok(database)
  }

  async #announceOutage(problem: Failure, settings: AutopilotSettings): Promise<void> {
    const advice =
      problem.kind === 'locked'
        ? (await this.#withRestartHint(problem, settings)).hint
        : 'Check the free space and permissions, or rename the database file to start a new state database'
    this.#outage = prose`${problem.message}; ${this.options.memoryFallbackNote ?? ''}. ${advice ?? ''}`
    await this.command.warning(this.#outage)
  }

  /** If an older daemon keeps the state database from being migrated, adds the command that restarts that daemon. */
  async #withRestartHint(problem: Failure, settings: AutopilotSettings): Promise<Failure> {
    if (problem.details?.reason !== 'older-daemon') return problem

    const {restartAdvice} = await loadDaemonRestart()
    const login = (
      await contextWithoutSecrets(this.command.environment, settings, this.command.globals.context)
    ).unwrapOr(undefined)?.login
    const daemon = {
      file: settings.file,
      isDeployed: login?.kind === 'token' && isDeployedLogin(login.id),
      processId: problem.details.processId as number | undefined,
    }
    return {...problem, hint: restartAdvice(daemon, this.command.environment)}
  }
}
