import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {RemoteHost} from '../programs/program.js'
import type {Plugin} from '../programs/plugin.js'

export const PACKAGE_MANAGERS = ['apt', 'dnf', 'apk'] as const
export type PackageManager = (typeof PACKAGE_MANAGERS)[number]

/** How long ago an update must have been first seen, in ms. A service overrides the values of `updates`. */
interface MinAges {
  readonly minAgeMs?: number
  readonly securityMinAgeMs?: number
}

interface UpdateBase extends MinAges {
  /** False if a Compose project is updated without a backup. */
  readonly backup?: boolean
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

/** Updates the images of a Compose project, or the image of a container that Unraid has created. */
export interface ImageUpdate extends UpdateBase {
  readonly strategy: 'compose' | 'unraid'
}

export interface ScriptUpdate extends UpdateBase {
  readonly strategy: 'script'
  readonly command: readonly string[]
  /** Command that prints the available updates, one per line. */
  readonly check?: readonly string[]
  /** Command that undoes the update if there is no snapshot. */
  readonly undo?: readonly string[]
}

/** Runs the `update` command of a container that was created by the Proxmox community scripts. */
export interface HelperScriptUpdate extends UpdateBase, Pick<ScriptUpdate, 'check'> {
  readonly strategy: 'helper-script'
}

export interface PluginUpdate extends UpdateBase {
  readonly strategy: 'plugin'
  readonly plugin: Plugin
}

/** An update that a program installs where the service runs. */
export type ProgramUpdate = HelperScriptUpdate | PackageUpdate | PluginUpdate | ScriptUpdate
export type UpdateSettings = ImageUpdate | ProgramUpdate

export function isImageUpdate(update: UpdateSettings | undefined): update is ImageUpdate {
  return update?.strategy === 'compose' || update?.strategy === 'unraid'
}

/** When updates are looked for or installed automatically. */
export interface UpdateSchedule extends MinAges {
  readonly mode: 'apply' | 'report'
  /** Cron line or calendar event of Proxmox VE. */
  readonly schedule: string
  /** If a scheduled time was missed, the updates are still installed within this time. */
  readonly windowMs: number
  /** How long the snapshots or images from before a successful update are kept. */
  readonly keepMs: number
}

/** Returns the `min_age` of a service in ms; 0 if it has none. */
export function minAgeOf(update: UpdateSettings | undefined, defaults: MinAges): number {
  return update?.minAgeMs ?? defaults.minAgeMs ?? 0
}

/** True for a script that cannot tell in advance what it would install. */
export function isBlind(update: UpdateSettings | undefined): boolean {
  return (update?.strategy === 'script' || update?.strategy === 'helper-script') && update.check === undefined
}

/**
 * Why an update is not installed like the others. `half-installed`: a package that has to be repaired. `out of reach`: a source of
 * packages that could not be read, so that updates may be missing. `waiting`: newer than `min_age`.
 */
export type UpdateState =
  | 'half-installed'
  | 'kept back'
  | 'not checked'
  | 'on hold'
  | 'out of reach'
  | 'phased'
  | 'waiting'

/** An available update of a package, an image or a program. */
export interface AvailableUpdate {
  readonly name: string
  readonly installed?: string
  readonly available?: string
  /** Absent for updates that are simply installed. */
  readonly state?: UpdateState
  readonly reason?: string
  /** Set if the package manager classifies the update as a security update. */
  readonly isSecurity?: true
  /** When a waiting update will be old enough, in ISO 8601. Absent if its age is unknown. */
  readonly waitingUntil?: string
  /** ID of the available Docker image. */
  readonly imageId?: string
}

/** When a version of a package, image or program was first seen. */
export interface Sighting {
  readonly name: string
  readonly version: string
  /** ms since 1970 */
  readonly firstSeen: number
}

export interface AgeRule extends Required<MinAges> {
  /** ms since 1970 */
  readonly now: number
  /** What the previous check has recorded. */
  readonly sightings: readonly Sighting[]
}

export interface AgedUpdates {
  readonly updates: readonly AvailableUpdate[]
  /** Replaces the recorded sightings. */
  readonly sightings: readonly Sighting[]
}

/** A snapshot or images from before an update, which can be restored. Its name contains the run that made it. */
export interface RollbackPoint {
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
  /** True if a script has reported that there was nothing to install. */
  readonly isUnchanged?: boolean
}

/** Installs updates. */
export interface Installer {
  /** Looks for updates in the package sources or registries. Nothing is installed. */
  available(): Promise<Result<readonly AvailableUpdate[], Failure>>
  /** Decides which of the updates that `available` has just found must wait. */
  applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>>
  /**
   * Installs the updates.
   * @param again true if an interrupted attempt of the run may already have started this
   * @param only the versions that may be installed; by default, the newest ones
   */
  apply(run: string, again: boolean, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>>
  /** How long a failing `probe` is repeated. Default: as long as health checks. */
  readonly patienceMs?: number | undefined
  /** Checks whether the service can work at all, e.g. that its guest has restarted. Its health checks follow. */
  probe(): Promise<Result<void, Failure>>
}

/** Undoes updates. */
export interface Undoer {
  /** Saves the present state; returns undefined if that is impossible. If the run has already saved a state, that is returned. */
  keep(run: string): Promise<Result<RollbackPoint | undefined, Failure>>
  rollBack(to: RollbackPoint): Promise<Result<void, Failure>>
  /** Lists the saved states, newest first. */
  waysBack(): Promise<Result<readonly RollbackPoint[], Failure>>
  forget(to: RollbackPoint): Promise<Result<void, Failure>>
}

export type Updater = Installer & Undoer
