import type {Result, ResultAsync} from 'neverthrow'
import type {ApprovedProject} from '../../domain/access/approved-project.js'
import type {Retention} from '../../domain/backup/retention.js'
import type {Failure} from '../../domain/failure.js'
import type {Secret} from '../../domain/text/secret.js'
import type {Consistency, DeclaredDatabase} from './database.js'
import type {EsxiHost, EsxiVmSettings} from './esxi.js'
import type {Drill} from './drill.js'
import type {Programs, RemoteHost} from '../programs/program.js'
import type {HealthCheck} from './health-check.js'
import type {MaintenanceWindow} from './health.js'
import type {ListedService, SelectedGuest} from './known-guest.js'
import type {Message, NotificationEvent} from './notification.js'
import type {Platform} from './platform.js'
import type {Plugin} from '../programs/plugin.js'
import type {VmidSpan} from '../../domain/guest/vmid.js'
import type {Priority} from './test-choice.js'
import type {UpdateSchedule, UpdateSettings} from './update.js'

/** Reads a secret. It is called only when the secret is needed. */
export type ReadSecret = () => ResultAsync<Secret, Failure>

export const COMPRESSIONS = ['zstd', 'gzip', 'lz4', 'none'] as const
export type Compression = (typeof COMPRESSIONS)[number]

/** A service in the autopilot file. */
export interface ServiceSettings {
  readonly name: string
  readonly type: string
  readonly backup: boolean
  /** Only for guests. Default: the guest is found by its name. */
  readonly vmid?: number
  /** Present name of a guest that was renamed. Only with `guests: all`. */
  readonly guestName?: string
  /** True for a guest that was deleted. Its backups are kept. Only with `guests: all`. */
  readonly isGone?: true
  /** Overrides `BackupSettings.maxAgeMs`, for example for a laptop that is away for a week. */
  readonly maxAgeMs?: number
  /** Storage for the backups of this guest, instead of the one in `BackupSettings`. */
  readonly storage?: string
  /** Replaces the primary destination. Only for the export of the cluster. */
  readonly primary?: BackupSettings
  /** Host of the files. Default: this computer. Not for guests. */
  readonly host?: RemoteHost
  /** Set if another service describes the NAS system of `host`. */
  readonly platform?: Platform
  /** Absolute paths to back up. Empty if they are found automatically, as for hosts and Compose projects. */
  readonly paths: readonly string[]
  /** Additional folders that a restore in place may write to. They are not backed up. This is `backup_paths` of a libvirt VM. */
  readonly restorePaths?: readonly string[]
  readonly exclude: readonly string[]
  /** Sources of bind mounts that are not backed up. Other mounts inside them still are. Only for `docker`. */
  readonly excludedMounts?: readonly string[]
  /** Paths and name patterns of directories whose contents routinely come and go. They are backed up, but raise no notices. */
  readonly volatile?: readonly string[]
  /** File name pattern of the SQLite databases among the files. */
  readonly sqlite?: string
  readonly databases?: readonly DeclaredDatabase[]
  readonly consistency?: Consistency
  /** Folder or file of the Compose project. Only for `docker`. */
  readonly compose?: string
  /** Name of the Compose project, if several were started from `compose`. */
  readonly project?: string
  /** Name of a container that was started with `docker run`. Only for `docker`, instead of `compose`. */
  readonly container?: string
  /** Plugin that backs up and restores the service. Only for `plugin` and `plugin-guest`. */
  readonly plugin?: Plugin
  /** Name of the virtual machine in libvirt. Only for `libvirt`. */
  readonly domain?: string
  /** The VM and its host. Only for `esxi`. */
  readonly esxi?: EsxiVmSettings
  /** Name of the guest on its hypervisor. Only for `plugin-guest`. */
  readonly guest?: string
  /** Name or address of the hypervisor's host, if the autopilot does not log in to it over SSH. */
  readonly runsOn?: string
  /** Name of the systemd unit. Only for `systemd`. */
  readonly unit?: string
  /** Shell commands that run on the host before and after its files are read. Not for guests. */
  readonly pre?: string
  readonly post?: string
  /** Time limit for each of them, in ms. */
  readonly commandMs?: number
  /** Absent if the autopilot does not update the service. */
  readonly update?: UpdateSettings
  /** Absent if the restore of the service is not tested. */
  readonly restoreTest?: {
    readonly priority: Priority
    /** Checks that run inside the restored guest. Default: the health checks of the service. */
    readonly checks?: readonly HealthCheck[]
  }
}

/** The health checks of a service. */
export interface ServiceChecks {
  readonly name: string
  /** Guest that must be running. Default: found by the name of the service. */
  readonly guest?: {readonly type: string; readonly vmid?: number}
  readonly checks: readonly HealthCheck[]
  /** Check of the URL that is used from the internet. Its result is separate. */
  readonly external?: HealthCheck
  /** Names of the services that this one needs. */
  readonly dependsOn: readonly string[]
  /** The dependencies without health checks, which `dependsOn` leaves out. */
  readonly uncheckedDependencies?: readonly string[]
}

export interface RestoreTestSettings {
  /** Absent if restores are tested only on request. */
  readonly schedule?: string
  readonly perRound: number
  readonly vmids: VmidSpan
  readonly storage?: string
  readonly targetMs?: number
  /** How long a test guest is kept after its test, in ms. */
  readonly delayMs: number
  /** Keep test guests until the next test. */
  readonly keep: boolean
  readonly onSuccess: boolean
  readonly onFailure: boolean
}

export interface MonitoringSettings {
  /** Also watch the nodes and storages of the cluster, and what `doctor` finds. */
  readonly cluster: boolean
  readonly services: readonly ServiceChecks[]
  readonly intervalMs: number
  readonly failureThreshold: number
  readonly successThreshold: number
  /** Checks of the internet connection. One success is enough. */
  readonly uplink: readonly HealthCheck[]
  readonly maintenance: readonly MaintenanceWindow[]
}

/** How much old data is read again per month: a share of the stored data (1 for all of it), or a number of bytes. */
export type ReadBack = {readonly share: number} | {readonly bytes: number}

export interface BackupSettings {
  /** Cron line or calendar event of Proxmox VE. */
  readonly schedule: string
  /** Name of the Proxmox storage for backups of guests. */
  readonly storage?: string
  /** Proxmox Backup Server for backups of guests. */
  readonly server?: {readonly server: string; readonly datastore: string}
  /** Path of the storage for backups of guests. A different path can be set for each node. */
  readonly path?: string
  readonly nodePaths: Readonly<Record<string, string>>
  /** Local folder for backups of files. */
  readonly root?: string
  readonly backend: 'files' | 'restic'
  /** restic repository. Default: a folder in `root`, with its password next to it. */
  readonly repository?: string
  readonly repositoryPassword?: ReadSecret
  readonly retention: Retention
  /** Age of the newest backup at which it becomes a problem, in ms. Default: two intervals of the schedule. */
  readonly maxAgeMs?: number
  /** Default: all data every 28 days. */
  readonly readBack?: ReadBack
  readonly compression: Compression
  readonly compressionLevel?: number
  /** Used for archives on a machine that lacks the program for `compression`. Absent if the user chose the algorithm. */
  readonly fallbackCompression?: Compression
  /** Reads variables for restic, e.g. the login of a storage in the cloud. */
  readonly variables?: () => Result<Readonly<Record<string, string>>, Failure>
}

/** Where backups are stored: the primary destination, or one that receives copies. */
export interface DestinationSettings {
  readonly name: string
  /** Set for the destination that receives new backups. */
  readonly isPrimary?: true
  /** Services that are copied there; absent for all that are backed up. */
  readonly services?: readonly string[]
  /** When copies are made; absent to make them after each backup. */
  readonly schedule?: string
  readonly bytesPerSecond?: number
  /** False if the place only accepts new data, so that nothing is deleted there. */
  readonly prune: boolean
  /** Set if the destination is meant to refuse deletion. Only a probe shows whether it does. `prune` is false then. */
  readonly isImmutable?: true
  /** Set for the target of a sync job. Its backup server fetches the copies, so they are only looked at. */
  readonly isSynced?: true
  /** What the place would be lost with, e.g. `office`. Default: concluded from its address. */
  readonly location?: string
  /** How backups are stored there, and how many are kept. */
  readonly backup: BackupSettings
}

/** Sends notifications. The folder `channels` contains the available kinds. */
export interface Channel {
  readonly name: string
  readonly type: string
  readonly on: ReadonlySet<NotificationEvent>
  readonly plugin?: Plugin
  /** Reads the secrets of the channel and connects to its server, without sending anything. */
  check(): Promise<Result<void, Failure>>
  /** Tries once to send a message. Fails with `outcome-unknown` if it may have arrived although the server did not answer. */
  send(message: Message, programs: Programs): Promise<Result<void, Failure>>
}

/** Connection to the cluster that is set in the autopilot file, instead of a context. */
export interface HypervisorLogin {
  readonly endpoints: readonly string[]
  readonly username?: string
  readonly password?: ReadSecret
}

/** The keys of the section `deploy`. Each one allows a deployed autopilot an operation on guests. */
export type DeployOption =
  | 'inspect_originals'
  | 'restore_as_new'
  | 'restore_as_root'
  | 'restore_in_place'
  | 'start_stop'

/** What a deployed autopilot may do unless the config file says otherwise. */
export const DEPLOY_DEFAULTS = {
  restore_as_new: true,
  restore_in_place: false,
  restore_as_root: false,
  start_stop: false,
  inspect_originals: false,
  storage_passwords: false,
} as const

/** The settings of a valid autopilot file, including all defaults. */
export interface AutopilotSettings {
  readonly file: string
  /** If set, the project's files must be read and run from here, and not next to `file`. */
  readonly approved?: ApprovedProject
  readonly context?: string
  readonly login?: HypervisorLogin
  readonly esxiHosts?: readonly EsxiHost[]
  readonly timeZone: string
  readonly stateDir?: string
  readonly logFile?: string
  /** Names of further variables that programs get. */
  readonly environment: readonly string[]
  /** Time limit for programs that have no shorter one, in ms. */
  readonly programMs: number
  readonly backup: BackupSettings
  /** The destinations that receive copies. */
  readonly copies: readonly DestinationSettings[]
  readonly monitoring: MonitoringSettings
  readonly updates: UpdateSchedule
  readonly restoreTests: RestoreTestSettings
  /** Minimum time between two notifications about the same event of a service, in ms. */
  readonly cooldownMs: number
  readonly channels: readonly Channel[]
  /** Address that is called after each round of checks. */
  readonly heartbeat?: string
  /** Address of the dashboard for links in messages, without a slash at its end. */
  readonly dashboardUrl?: string
  /** Set if all guests of the cluster are services, with those that the file lists itself, and those that it leaves out. */
  readonly guests?: {readonly listed: readonly ListedService[]; readonly isLeftOut: (guest: SelectedGuest) => boolean}
  /** The names, VMIDs and selectors of `except`, as they are written in the config file. */
  readonly except?: readonly (number | string)[]
  readonly services: readonly ServiceSettings[]
  /** False if `backup.export_cluster` turns the recovery bundle off. */
  readonly isExportEnabled: boolean
  /** Set if the recovery bundle includes the system files of the nodes. */
  readonly hasSystemFiles?: boolean
  /** The recovery bundle, with the daily export of the cluster. It is stored like a service, but is not among `services`, and has no status of its own. */
  readonly clusterExport?: ServiceSettings
  /** Services with `enabled: false`. */
  readonly skipped: readonly Pick<ServiceSettings, 'name' | 'type' | 'vmid'>[]
  readonly drills: readonly Drill[]
  /** Each operation is allowed for all guests, for none, or for the named services. Read it with `deployAllows`. */
  readonly deploy?: Readonly<Partial<Record<DeployOption, boolean | readonly string[] | undefined>>> & {
    readonly ssh_from?: readonly string[] | undefined
    readonly storage_passwords?: boolean | undefined
  }
  /** Warnings about settings that have no effect. */
  readonly warnings: readonly string[]
}

/** True if the config file allows a deployed autopilot an operation on the guest of a service. */
export function deployAllows(
  {deploy}: Pick<AutopilotSettings, 'deploy'>,
  option: DeployOption,
  {name}: Pick<ServiceSettings, 'name'>,
): boolean {
  const allowed = deploy?.[option] ?? DEPLOY_DEFAULTS[option]
  return typeof allowed === 'boolean' ? allowed : allowed.includes(name)
}

/** Returns how to find a guest: by its VMID if it is set, otherwise by the name of the service. */
export function guestSelector({
  isGone,
  name,
  type,
  vmid,
}: {
  readonly name: string
  readonly type: string
  readonly vmid?: number
  readonly isGone?: true
}): readonly [type: 'lxc' | 'qemu', selector: string] {
  // The VMID and the name of a deleted guest may belong to others now. No guest can have a name with blanks.
  const selector = isGone ? `${name} (deleted)` : vmid === undefined ? name : `vmid=${vmid}`
  return [type === 'vm' ? 'qemu' : 'lxc', selector]
}

/** Returns all plugins that the settings use. */
export function pluginsOf({channels, monitoring, services}: AutopilotSettings): Plugin[] {
  const users = [
    ...channels,
    ...services,
    ...services.map(({update}) => update),
    ...monitoring.services.flatMap(({checks}) => checks),
  ]
  return users.flatMap((user) =>
    user !== undefined && 'plugin' in user ? ((user.plugin as Plugin | undefined) ?? []) : [],
  )
}
