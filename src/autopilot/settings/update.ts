import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {RemoteHost} from '../programs/program.js'
import type {Plugin} from '../programs/plugin.js'

export const PACKAGE_MANAGERS = ['apt', 'dnf', 'apk'] as const
export type PackageManager = (typeof PACKAGE_MANAGERS)[number]

interface UpdateBase {
  /** Host on which the update runs, through SSH. Default: the guest, or the host of the service. */
  readonly host?: RemoteHost
  /** True if a snapshot of the guest must be made before the update. */
  readonly snapshot: boolean
  /** True if the guest may be restarted when its updates require it. */
  readonly restart: boolean
}

export interface PackageUpdate extends UpdateBase {
  readonly strategy: PackageManager
}

/** Updates the images of a Compose project. */
export interface ComposeUpdate extends UpdateBase {
  readonly strategy: 'compose'
}

export interface ScriptUpdate extends UpdateBase {
  readonly strategy: 'script'
  readonly command: readonly string[]
  /** Command that prints the available updates, one per line. */
  readonly check?: readonly string[]
  /** Command that undoes the update if there is no snapshot. */
  readonly undo?: readonly string[]
}

export interface PluginUpdate extends UpdateBase {
  readonly strategy: 'plugin'
  readonly plugin: Plugin
}

/** An update that a program installs where the service runs. */
export type ProgramUpdate = PackageUpdate | PluginUpdate | ScriptUpdate
export type UpdateSettings = ComposeUpdate | ProgramUpdate

/** When updates are looked for or installed automatically. */
export interface UpdateSchedule {
  readonly mode: 'apply' | 'report'
  /** Cron line or calendar event of Proxmox VE. */
  readonly schedule: string
  /** If a scheduled time was missed, the updates are still installed within this time. */
  readonly windowMs: number
  /** How long the snapshots or images from before a successful update are kept. */
  readonly keepMs: number
}

/**
 * Why an update is not installed like the others. `half-installed`: a package that has to be repaired. `out of reach`: a source of
 * packages that could not be read, so that updates may be missing.
 */
export type UpdateState = 'half-installed' | 'kept back' | 'on hold' | 'out of reach' | 'phased'

/** An available update of a package, an image or a program. */
export interface AvailableUpdate {
  readonly name: string
  readonly installed?: string
  readonly available?: string
  /** Absent for updates that are simply installed. */
  readonly state?: UpdateState
  readonly reason?: string
}

/** A snapshot or images from before an update, which can be restored. Its name contains the run that made it. */
export interface WayBack {
  readonly id: string
  readonly run: string
  /** ms since 1970 */
  readonly time: number
}

export interface Applied {
  readonly warnings: readonly string[]
  /** What was installed, if that is known. Others may have installed some of the updates that were found before. */
  readonly updates?: readonly AvailableUpdate[]
  /** True if the system has to be restarted to complete the update. */
  readonly needsRestart?: boolean
}

/** Installs updates. */
export interface Installer {
  /** Looks for updates in the package sources or registries. Nothing is installed. */
  available(): Promise<Result<readonly AvailableUpdate[], Failure>>
  /**
   * Installs the updates.
   * @param again true if an interrupted attempt of the run may already have started this
   */
  apply(run: string, again: boolean): Promise<Result<Applied, Failure>>
  /** How long a failing `probe` is repeated. Default: as long as health checks. */
  readonly patienceMs?: number | undefined
  /** Checks whether the service can work at all, e.g. that its guest has restarted. Its health checks follow. */
  probe(): Promise<Result<void, Failure>>
}

/** Undoes updates. */
export interface Undoer {
  /** Saves the present state; returns undefined if that is impossible. If the run has already saved a state, that is returned. */
  keep(run: string): Promise<Result<WayBack | undefined, Failure>>
  rollBack(to: WayBack): Promise<Result<void, Failure>>
  /** Lists the saved states, newest first. */
  waysBack(): Promise<Result<readonly WayBack[], Failure>>
  forget(to: WayBack): Promise<Result<void, Failure>>
}

export type Updater = Installer & Undoer
