import type {Backup} from '../catalog/selection.js'
import type {GuestPlan, NameMapping, Note} from './cluster/types.js'

/** The flags of a recovery. The same flags continue an interrupted run. */
export interface RecoveryRequest {
  readonly source: {readonly kit: string} | {readonly from: string}
  readonly map: readonly string[]
  readonly only: readonly string[]
  /** The time before a break-in, in ISO 8601. */
  readonly before?: string
  readonly fingerprints?: readonly string[]
  readonly trusted?: readonly string[]
}

export interface PlannedService {
  readonly name: string
  /** The kind of service. `system` is the configuration of a host, which is restored to a folder and never applied. */
  readonly kind: 'files' | 'guest' | 'system'
  /** `keep`: the guest exists, and no recovery on this machine has restored it. `blocked`: see `reason`. */
  readonly action: 'blocked' | 'keep' | 'restore'
  readonly reason?: Note
  /** The backup to restore. Absent if there is none, or if it is on a storage that the recovery has to add first. */
  readonly backup?: Backup
  readonly guest?: GuestPlan & {readonly wasRunning: boolean}
  /** Set for files that are restored once the guests run, because their host or a dependency may be a guest. */
  readonly isLate?: true
  /** The restore that an earlier recovery has started or completed. It is continued instead of repeated. */
  readonly restoreRun?: string
}

/** Everything that a recovery will do. It is recorded with the run, and contains no secrets. */
export interface RecoveryPlan {
  readonly request: RecoveryRequest
  readonly bundle: {readonly time: string; readonly destination: string}
  /** False for an installation without Proxmox VE, and if `--only` names no guest. */
  readonly hasCluster: boolean
  /** The services, in the order in which they are started. */
  readonly services: readonly PlannedService[]
  readonly mapping: readonly NameMapping[]
  /** Problems that prevent the recovery from starting. */
  readonly problems: readonly Note[]
  readonly warnings: readonly Note[]
  /** Steps that the user has to do by hand. */
  readonly manual: readonly Note[]
}

/** The recorded result of a step. */
export interface StepResult {
  /** A summary for `autopilot runs`. */
  readonly message?: string
  readonly hint?: string
  readonly manual?: readonly Note[]
  /** The guests and the mapping from the second planning pass, after the storages and bridges were restored. */
  readonly guests?: readonly GuestPlan[]
  readonly mapping?: readonly NameMapping[]
  /** The run that restores the service. It is recorded before that run changes anything. */
  readonly restoreRun?: string
  /** Set if the guest already existed, so the recovery neither restored nor starts it. */
  readonly isKept?: true
  /** The time of the restored backup, in ms since 1970. */
  readonly backupTime?: number
  /** The config file, if it was installed with all of its files. */
  readonly installedFile?: string
  /** Set if the service was started and its health checks passed. */
  readonly isHealthy?: true
}

/** The names of the steps that belong to no service. They contain spaces, so they cannot collide with service names. */
export const STEPS = {
  plan: 'make the plan',
  before: 'restore cluster settings',
  after: 'restore pools, permissions, jobs and firewall',
  install: 'install the autopilot config',
} as const

export const restoreStep = (service: string): string => `restore service ${service}`
export const startStep = (service: string): string => `start service ${service}`
