import type {Result, ResultAsync} from 'neverthrow'
import type {IgnoreRule} from '../../domain/audit/ignore.js'
import type {GuestAudit} from '../../domain/audit/report.js'
import type {Failure} from '../../domain/failure.js'
import type {TestRecord} from '../../domain/restore-test/recorded.js'
import type {BackupTest} from '../../domain/restore-test/result.js'
import type {NodeTarget, SshSettings} from '../../domain/shell/ssh-command.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Pve, Timing} from '../../repositories/pve.js'
import type {WaitOptions} from '../../services/operation/wait-options.js'
import type {Ledger} from '../problems/ledger.js'
import type {Problem} from '../problems/problem.js'
import type {Announcement} from './alert.js'
import type {CheckKind} from './drivers/check.js'
import type {Activity} from './drivers/hypervisor.js'
import type {BundleContent, Drivers} from './drivers/source.js'
import type {Programs} from './programs/program.js'
import type {HealthCheck} from './settings/health-check.js'
import type {AutopilotSettings, DestinationSettings, ServiceSettings} from './settings/settings.js'
import type {TransferStatus} from './settings/transfer.js'
import type {Updater} from './settings/update.js'
import type {FindingDraft} from './state/catalog-records.js'
import type {Catalog} from './state/catalog.js'
import type {HealthRecords} from './state/health-records.js'
import type {AutopilotState} from './state/state.js'

/** `create` lets a command create missing backup folders and the backup signing key. `read` only uses existing ones. */
export type FolderUse = 'create' | 'read'

/** Returns how to reach a node over SSH from where the autopilot runs. Fails like `NodeRoutes.target`. */
export type NodeRoute = (pve: Pve, node: string) => ResultAsync<NodeTarget, Failure>

/** The dependencies that the import order forbids importing directly. `wiring.ts` has the implementations. */
export interface Wiring {
  /** True if the autopilot runs in its own container, with the login that `autopilot deploy` gave it. */
  readonly isDeployed: (autopilot: Autopilot) => Promise<boolean>
  /** The class that creates backup sources and destinations. Each `Autopilot` has its own instance. */
  readonly drivers: new (autopilot: Autopilot) => Drivers
  readonly outbox: new (autopilot: Autopilot) => AlertQueue
  readonly updaters: new (autopilot: Autopilot) => UpdaterSource
  readonly checkKind: (check: HealthCheck) => CheckKind
  readonly readActivity: (service: ServiceSettings, autopilot: Autopilot) => Promise<Activity | undefined>
  /**
   * Reports each Proxmox privilege that the deployed autopilot needs but lacks. Returns undefined if the autopilot is
   * not deployed or the cluster is unreachable.
   */
  readonly missingGrants?: (autopilot: Autopilot) => Promise<readonly FindingDraft[] | undefined>
}

interface AlertQueue {
  announce(announcement: Announcement, ended?: Problem): void
}

interface UpdaterSource {
  /** Returns the updater of a service. Fails with `refused` if the service has no update strategy. */
  of(service: ServiceSettings): Promise<Result<Updater, Failure>>
}

/** The settings, databases, programs and connections that an `Autopilot` instance depends on. */
export interface Installation extends Wiring {
  readonly settings: AutopilotSettings
  readonly state: AutopilotState
  readonly health: HealthRecords
  readonly catalog: Catalog
  /** Folder for data that can be computed again, such as file lists. Absent if nothing may be cached. */
  readonly cacheFolder?: string
  /** Folder that holds the state database and the records needed to undo a restore. */
  readonly stateFolder?: string
  /** True if the state folder also has the database of another config file. */
  readonly sharesStateFolder?: boolean
  /** Folder in which processes share the progress of their transfers. */
  readonly progressFolder?: string
  /** Called once per second while transfers are running, and with an empty list after the last one. */
  readonly onProgress?: (transfers: readonly TransferStatus[]) => void
  /** Told about failures that do not fail a run, such as a snapshot that could not be deleted. */
  readonly onWarning?: (text: Prose) => void
  /** Adds the context and the config file to the commands that alerts and the dashboard suggest. */
  readonly adaptAdvice?: (text: Prose) => Prose
  readonly programs: Programs
  /** Environment variables that only restic receives, such as cloud storage credentials. */
  readonly storageVariables?: Readonly<Record<string, string>>
  /** Path of the key that signs file backups. Absent if backups are not signed. */
  readonly keyFile?: string
  /** Returns the files and folders with the other secrets of this installation, such as its saved logins. */
  readonly ownSecrets?: () => Promise<readonly string[]>
  /** Path of the file that keeps the IDs of destinations and bypassed backups in case the state database is lost. */
  readonly destinationsFile?: string
  readonly timing: Timing
  readonly signal: AbortSignal
  readonly folderUse: FolderUse
  /**
   * Collects the recovery bundle (the configuration needed to rebuild the cluster) to store at a destination. Absent if
   * no bundles are stored.
   */
  readonly bundle?: (autopilot: Autopilot, destination: DestinationSettings) => Promise<Result<BundleContent, Failure>>
  /** The tests of Proxmox guests, shared with `backup test` on this machine. Absent if there is no cluster. */
  readonly testRecord?: TestRecord
  /** Returns the HTML report of `backup test`. */
  renderTestReport?(tests: readonly BackupTest[], audit: {readonly guests?: readonly GuestAudit[]}): Promise<string>
  /** Opens a new connection to the cluster named in the config file. */
  connect(): Promise<Result<Pve, Failure>>
  /** Returns the name of the user or API token that logs in to the cluster. */
  login(): Promise<string>
  /** Returns the context's SSH settings, for suggested commands. Connections use `nodeRoute`. */
  ssh(): Promise<SshSettings | undefined>
  readonly nodeRoute: NodeRoute
  /** Looks up the addresses of a host name. Never fails. Absent if no names are looked up. */
  addressesOf?(name: string): Promise<readonly string[]>
  /** Returns `audit.ignore` of the cluster's context. */
  auditIgnore?(): Promise<readonly IgnoreRule[] | undefined>
  waitOptions(timeoutMs: number): WaitOptions
}

/**
 * Gives the autopilot's modules their shared dependencies: settings, state database, program runner, clock and cluster
 * connection.
 */
export class Autopilot {
  readonly #parts = new Map<unknown, unknown>()
  #lastingParts = new Map<unknown, unknown>()
  #cluster: Promise<Result<Pve, Failure>> | undefined
  #installation: Installation
  /**
   * Why the edited config file was rejected, or empty if it was loaded. Absent in commands that do not watch the file.
   */
  fileProblem: Prose | undefined
  /** Why the last heartbeat request failed, or empty if it succeeded. Absent before the first heartbeat. */
  heartbeatProblem: string | undefined

  constructor(installation: Installation) {
    this.#installation = installation
  }

  get installation(): Installation {
    return this.#installation
  }

  get settings(): AutopilotSettings {
    return this.installation.settings
  }

  get state(): AutopilotState {
    return this.installation.state
  }

  get ledger(): Ledger {
    return this.state.ledger
  }

  get health(): HealthRecords {
    return this.installation.health
  }

  get catalog(): Catalog {
    return this.installation.catalog
  }

  get testRecord(): TestRecord | undefined {
    return this.installation.testRecord
  }

  get drivers(): Drivers {
    return this.part(this.installation.drivers)
  }

  get outbox(): AlertQueue {
    return this.part(this.installation.outbox)
  }

  get updaters(): UpdaterSource {
    return this.part(this.installation.updaters)
  }

  get programs(): Programs {
    return this.installation.programs
  }

  /** See `Installation.adaptAdvice`. */
  adapt(text: Prose): Prose {
    return this.installation.adaptAdvice?.(text) ?? text
  }

  get timing(): Timing {
    return this.installation.timing
  }

  get signal(): AbortSignal {
    return this.installation.signal
  }

  /** Returns the implementation of a health check's type. */
  checkKind(check: HealthCheck): CheckKind {
    return this.installation.checkKind(check)
  }

  /** Returns the shared instance of a class, creating the instance on first use. */
  part<T>(type: new (autopilot: Autopilot) => T): T {
    const known = this.#parts.get(type) as T | undefined
    const part = known ?? new type(this)
    this.#parts.set(type, part)
    return part
  }

  /** Like `part`, but the instance survives `reload` and `fresh`, so all runs of a daemon share it. */
  lastingPart<T>(type: new () => T): T {
    if (!this.#lastingParts.has(type)) this.#lastingParts.set(type, new type())
    return this.#lastingParts.get(type) as T
  }

  /** Returns the shared connection to the cluster. If connecting fails, the next call tries again. */
  async cluster(): Promise<Result<Pve, Failure>> {
    this.#cluster ??= this.installation.connect()
    const connected = await this.#cluster
    if (connected.isErr()) this.#cluster = undefined
    return connected
  }

  /**
   * Switches to reloaded settings. Runs in progress keep the old settings, because each run has its own `Autopilot`.
   */
  reload({installation}: Autopilot): void {
    this.#installation = installation
    this.#parts.clear()
    this.#cluster = undefined
  }

  /**
   * Returns a new `Autopilot` with the same settings and nothing cached. Each run needs one, because the backup disk
   * may have been unmounted or the cluster upgraded since the previous run.
   */
  fresh(): Autopilot {
    const fresh = new Autopilot(this.installation)
    fresh.#lastingParts = this.#lastingParts
    return fresh
  }

  /** Returns this installation with another program runner. Its parts, such as destinations, keep the first runner. */
  withPrograms(programs: Programs): Autopilot {
    return new WithPrograms(this, programs)
  }
}

class WithPrograms extends Autopilot {
  constructor(
    private readonly original: Autopilot,
    programs: Programs,
  ) {
    super({...original.installation, programs})
  }

  override part<T>(type: new (autopilot: Autopilot) => T): T {
    return this.original.part(type)
  }

  override lastingPart<T>(type: new () => T): T {
    return this.original.lastingPart(type)
  }

  override cluster(): Promise<Result<Pve, Failure>> {
    return this.original.cluster()
  }

  override fresh(): Autopilot {
    return this.original.fresh()
  }
}
