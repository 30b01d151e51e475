import type {Prose} from '../../../domain/text/advice.js'
import type {Bypassed} from '../../backup/bypassed.js'
import type {Backup, Hold} from '../../core/state/catalog-records.js'
import type {Discovery} from '../bundle/bundle.js'
import type {GuestPlan, LostPart, NameMapping, Note} from './cluster/types.js'
import type {Moves} from './moves.js'

/**
 * Where a recovery starts: a recovery kit file, a Proxmox storage, or a backup destination. The destination can be a
 * name from the config file, a folder, or a restic repository. With a kit, `from` is the current path of its folder.
 * `deployed` stands for the destinations of the deployed autopilot that runs the recovery, and has no flag.
 */
export type RecoverySource =
  | {readonly kit: string; readonly from?: string}
  | {readonly storage: string}
  | {readonly from: string}
  | {readonly deployed: true}

/** The command-line flags of a recovery. Running it again with the same flags resumes an interrupted recovery. */
export interface RecoveryRequest {
  readonly source: RecoverySource
  readonly map: readonly string[]
  readonly only: readonly string[]
  readonly overcommit?: true
}

/** What kept files lack, and the command that brings it back. */
export interface Loss {
  readonly problem: string
  readonly hint: Prose
}

/** A path that the restore of another service brings back. */
export interface SharedPath {
  readonly path: string
  readonly service: string
}

/**
 * What a recovery does with each folder and volume of a service, by their paths in the backup. Paths may be nested. The
 * innermost one then decides.
 */
export interface Split {
  readonly restored: readonly string[]
  /** The restored paths that are not empty, because the recovery itself has filled them. */
  readonly overwritten: readonly string[]
  readonly survivors: readonly string[]
  readonly shared: readonly SharedPath[]
  /** The paths that the service leaves out of its backups. */
  readonly excluded: readonly string[]
  /** The volumes that Docker mounts from a share or device. They are kept, although their contents are unknown. */
  readonly detached?: readonly string[]
  /** The excluded paths that have survived. */
  readonly unsaved: readonly string[]
  /** Whether the containers still exist, or are created from the backup or from the surviving Compose files. */
  readonly containers: 'compose' | 'keep' | 'none' | 'restore'
  /** The paths that are elsewhere on the new host. */
  readonly moves: Moves
  /** The mount point of each restored path at the time of the decision. */
  readonly mountPoints: readonly string[]
  readonly loss?: Loss | undefined
  /** The survivors that are other directories than at the time of the backup. */
  readonly replaced?: readonly string[]
  /** Set if a database and the application's other data would be of different ages. */
  readonly ageConflict?: Loss | undefined
  /** The warning that the survivors seem to be older than the backup. */
  readonly rewound?: Note | undefined
}

export interface PlannedService {
  readonly name: string
  /**
   * The kind of service. `system` means a host's own config files. They are restored to a separate folder, and never
   * overwrite the live ones.
   */
  readonly kind: 'files' | 'guest' | 'system'
  /**
   * What the recovery does with the service. `keep`: leave an existing guest or existing files unchanged. `blocked`:
   * it cannot be restored, and `reason` says why.
   */
  readonly action: 'blocked' | 'keep' | 'restore'
  readonly reason?: Note
  /**
   * The backup to restore. Absent if none was found, or if its Proxmox storage has not been added to the new cluster
   * yet.
   */
  readonly backup?: Backup
  /** The newest backup, if the plan uses an older one. It has the only copy of the later changes. */
  readonly bypassed?: Bypassed
  /** What is wrong with the backup. The service then does not count as recovered. */
  readonly problem?: string
  /** The data that does not come back. Unless all of it is intended, the service is only partly recovered. */
  readonly lost?: readonly LostPart[] | undefined
  /** The SSH destination of the service's host. Absent for this machine. */
  readonly host?: string | undefined
  /** The outermost folders of the service. */
  readonly folders?: readonly string[]
  /** Absent if the service has no folders, or its host cannot be inspected yet. */
  readonly split?: Split | undefined
  /** The services that are restored first, because they bring back a folder that this one uses. */
  readonly providers?: readonly string[]
  /** Set if the restore must not start the service, because a shared folder makes it run before the dependencies. */
  readonly startsLater?: true
  readonly guest?: GuestPlan & {readonly wasRunning: boolean}
  readonly discovery?: Discovery
  /**
   * Set if the service's files must be restored after the guests have started, because its host or a dependency may be
   * one of those guests.
   */
  readonly isLate?: true
  /**
   * The run ID of the restore that an earlier recovery started for this service. That restore is resumed instead of
   * starting a new one.
   */
  readonly restoreRun?: string
}

/** Everything that a recovery will do. It is recorded with the run, and contains no secrets. */
export interface RecoveryPlan {
  readonly request: RecoveryRequest
  readonly bundle: {readonly time: string; readonly destination: string}
  /**
   * Whether the recovery involves a Proxmox VE cluster. False if there is none, or if the `--only` flag names no guest.
   */
  readonly hasCluster: boolean
  /** The services, in the order in which they are started. */
  readonly services: readonly PlannedService[]
  /** The guests that were deleted before the disaster. They are restored only if `--only` names them. */
  readonly deleted?: readonly Note[]
  /** Storages that could not be searched, although no bundle lists their guests. The recovery is then incomplete. */
  readonly unsearched?: readonly Note[]
  readonly mapping: readonly NameMapping[]
  /** The new paths of folders, from `--map`, the user's answers or a new home folder. */
  readonly moves?: Moves
  /** Problems that prevent the recovery from starting. */
  readonly problems: readonly Note[]
  readonly warnings: readonly Note[]
  /** Manual steps, and the failures and warnings that are known in advance. `sortNotes` separates them. */
  readonly manual: readonly Note[]
}

/** A backup that a recovery tries to restore. */
export interface BackupToRecover {
  readonly backup: Backup
  /** What is wrong with the backup. */
  readonly problem?: string | undefined
  /** The newest backup that was passed over because of a doubt. */
  readonly bypassed?: Bypassed | undefined
  /** The notes about the backups that could not be read, or were not chosen. */
  readonly skipped?: readonly Note[]
}

/** The recorded result of a step. */
export interface StepResult {
  /** A summary of the step, shown by the `autopilot runs` command. */
  readonly message?: Prose
  readonly hint?: Prose
  /** Recorded by the first step of a recovery. */
  readonly plan?: RecoveryPlan
  readonly manual?: readonly Note[]
  /** The recovery plan for each guest, updated after the cluster's storages and bridges were restored. */
  readonly guests?: readonly GuestPlan[]
  readonly mapping?: readonly NameMapping[]
  /** The ID of the run that restores the service. It is saved before the restore changes anything. */
  readonly restoreRun?: string
  /** The backup that is restored because the planned one could not be read. Saved together with `restoreRun`. */
  readonly substitute?: BackupToRecover
  /** What is restored and what is kept. Saved together with `restoreRun`. */
  readonly split?: Split | undefined
  /** Set if the guest or the files already existed, so that the recovery does not restore or start the service. */
  readonly isKept?: true
  /** Set if the kept data was compared with its backup. */
  readonly isCompared?: true
  /** The backup that has data which the kept files lack. */
  readonly held?: Hold
  /** The newest backup, if an older one was restored. */
  readonly bypassed?: Bypassed
  /** What is wrong with the restored backup, or with the kept files. */
  readonly problem?: string
  /** The data that did not come back. If set, it replaces the forecast of the plan. */
  readonly lost?: readonly LostPart[] | undefined
  /** The time of the restored backup, in ms since 1970. */
  readonly backupTime?: number
  /**
   * The path at which the recovery installed the config file. Absent unless all files that the config refers to were
   * installed too.
   */
  readonly installedFile?: string
  /** The config file that is in use after the recovery, which may have existed before. */
  readonly configFile?: string
  /** Set if the service was started and its health checks passed. */
  readonly isHealthy?: true
}

/** The names of the steps that belong to no service. They contain spaces, so they cannot collide with service names. */
export const STEPS = {
  plan: 'make the plan',
  before: 'restore cluster settings',
  after: 'restore pools, permissions, jobs and firewall',
  install: 'install the autopilot config',
  hold: 'hold the backups that have more data',
} as const

export const restoreStep = (service: string): string => `restore service ${service}`
export const startStep = (service: string): string => `start service ${service}`
