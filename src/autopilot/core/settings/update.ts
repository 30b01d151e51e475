import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {NewerTags, SeenTag} from '../../../domain/image/newer-tags.js'
import type {Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import type {Plugin} from '../programs/plugin.js'
import type {RemoteHost} from '../programs/remote-host.js'
import type {HealthCheck} from './health-check.js'
import type {TagEditor} from './tag-change.js'

export const PACKAGE_MANAGERS = ['apt', 'dnf', 'apk'] as const
export type PackageManager = (typeof PACKAGE_MANAGERS)[number]

/**
 * How long a new version must have been available before it is installed, in ms. The time counts from when the
 * autopilot first saw it. A service can override the global values.
 */
interface MinAges {
  readonly minAgeMs?: number
  readonly securityMinAgeMs?: number
}

/** The `start_timeout` and `watch` settings, in ms. A service has its own values, or else those of `updates`. */
export interface UpdateWaits {
  readonly startTimeoutMs?: number
  readonly watchMs?: number
}

const DEFAULT_START_TIMEOUT_MS = 300_000
const DEFAULT_WATCH_MS = 60_000

/** Returns how long a service may take to work after an update, a rollback or a restore, in ms. */
export function startTimeoutOf({update}: {readonly update?: UpdateWaits | undefined}): number {
  return update?.startTimeoutMs ?? DEFAULT_START_TIMEOUT_MS
}

/** Returns how long an updated service must keep working before its update counts as a success, in ms. */
export function watchTimeOf({update}: {readonly update?: UpdateWaits | undefined}): number {
  return update?.watchMs ?? DEFAULT_WATCH_MS
}

/** `updates.services: all`. */
export interface UpdateRule {
  /** The names of services, and the names, VMIDs or selectors of guests. */
  readonly except: readonly string[]
}

export const NEEDS_OWN_KEY = 'so it needs its own update key'
export const EXCEPTED = 'updates.except lists it'
export const OWN_GUEST = `the autopilot runs in it, ${NEEDS_OWN_KEY}`

interface UpdateBase extends MinAges, UpdateWaits {
  /** Set if the settings come from `updates.services: all`, which skips what it cannot update instead of failing. */
  readonly isByRule?: true
  /** False to skip the backup before updating a Compose project or an Unraid container. */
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

/** Updates a Proxmox guest with the package manager that it has. */
interface DetectedUpdate extends UpdateBase {
  readonly strategy: 'detected'
}

/** Updates the images of a Compose project, or the image of a container that Unraid has created. */
interface ImageUpdate extends UpdateBase {
  readonly strategy: 'compose' | 'unraid'
  /** The newer tags that scheduled updates write into the files of a Compose project. Default: none. */
  readonly newer?: 'minor' | 'patch'
}

export interface ScriptUpdate extends UpdateBase {
  readonly strategy: 'script'
  readonly command: readonly string[]
  /** Command that prints the available updates, one per line. */
  readonly check?: readonly string[]
  /** Command that undoes the update. Used if there is no snapshot to roll back to. */
  readonly undo?: readonly string[]
}

/** Runs the `update` command of a container that was created by the Proxmox community scripts. */
export interface HelperScriptUpdate extends UpdateBase, Pick<ScriptUpdate, 'check'> {
  readonly strategy: 'helper-script'
}

interface PluginUpdate extends UpdateBase {
  readonly strategy: 'plugin'
  readonly plugin: Plugin
}

/** An update that is installed by running a program in the guest or on the service's host. */
export type ProgramUpdate = DetectedUpdate | HelperScriptUpdate | PackageUpdate | PluginUpdate | ScriptUpdate
export type UpdateSettings = ImageUpdate | ProgramUpdate

export function isImageUpdate(update: UpdateSettings | undefined): update is ImageUpdate {
  return update?.strategy === 'compose' || update?.strategy === 'unraid'
}

/** True if the strategy can install some updates and leave out others. */
export function installsSingly(update: UpdateSettings | undefined): boolean {
  return ['apt', 'compose', 'detected', 'dnf'].includes(update?.strategy ?? '')
}

/** The types of health checks that can pass while an application answers every request with an error. */
const INDIRECT_CHECKS = new Set(['compose', 'ping', 'push', 'systemd', 'unraid'])

/** True if a check tests the application itself. One with `outputs` only asks Docker or systemd whether it runs. */
export function isApplicationCheck(check: HealthCheck): boolean {
  return !INDIRECT_CHECKS.has(check.type) && !('outputs' in check)
}

/** When the daemon checks for updates or installs them. */
export interface UpdateSchedule extends MinAges, UpdateWaits {
  readonly mode: 'apply' | 'report'
  readonly rule?: UpdateRule
  /** Update schedule, as a cron line or a Proxmox VE calendar event. */
  readonly schedule: string
  /** How long after its scheduled time a missed update may still start, in ms. */
  readonly windowMs: number
  /** How long to keep the rollback snapshots or Docker images after a successful update, in ms. */
  readonly keepMs: number
  /** False if registries are not asked for newer image tags. */
  readonly checksTags?: boolean
}

/**
 * Returns how long a service waits before it installs a new version (the `min_age` setting), in ms. Returns 0 if it
 * does not wait.
 */
export function minAgeOf(update: UpdateSettings | undefined, defaults: MinAges): number {
  return update?.minAgeMs ?? defaults.minAgeMs ?? 0
}

/**
 * True if a service is updated by a script that has no `check` command. Its available updates then cannot be listed in
 * advance.
 */
export function lacksUpdateCheck(update: UpdateSettings | undefined): boolean {
  return (update?.strategy === 'script' || update?.strategy === 'helper-script') && update.check === undefined
}

/**
 * Why an update cannot simply be installed. `half-installed` means that the package needs repair. `out of reach` means
 * that a package source was unreachable, so updates may be missing. `waiting` means that the version is more recent
 * than the `min_age` setting allows. `refused` means that the update would lose data. `downgrade` means that an image
 * is older than the running one.
 */
type UpdateState =
  | 'downgrade'
  | 'half-installed'
  | 'kept back'
  | 'not checked'
  | 'on hold'
  | 'out of reach'
  | 'phased'
  | 'pinned'
  | 'refused'
  | 'waiting'

/** An available update of a package, an image or a program. */
export interface AvailableUpdate {
  readonly name: string
  readonly installed?: string
  readonly available?: string
  /** Why the update is held back or needs attention. Absent for ordinary updates. */
  readonly state?: UpdateState
  readonly reason?: string
  /** Set if the package manager classifies the update as a security update. */
  readonly isSecurity?: true
  /**
   * When a postponed update will have reached its minimum age and may be installed, in ISO 8601. Absent if its age is
   * unknown.
   */
  readonly waitingUntil?: string
  /** Set if the update changes the tag in a file. `name` has the new tag. */
  readonly isNewTag?: true
  /** ID of the available Docker image. */
  readonly imageId?: string
  /** The newer tags of a `pinned` image. Empty if it has none, and absent if they were not looked up. */
  readonly newerTags?: NewerTags
  /** The higher tags of a `pinned` image that are not offered, with the reason. */
  readonly seenTags?: readonly SeenTag[]
}

/** When a version of a package, image or program was first seen. */
export interface Sighting {
  readonly name: string
  readonly version: string
  /** When the version was first seen, in ms since 1970. */
  readonly firstSeen: number
}

export interface AgeRule extends Required<MinAges> {
  /** The current time, in ms since 1970. */
  readonly now: number
  /** When each available version was first seen, as recorded by the previous update check. */
  readonly sightings: readonly Sighting[]
}

export interface AgedUpdates {
  readonly updates: readonly AvailableUpdate[]
  /** When each available update was first seen. This list replaces the one from the previous update check. */
  readonly sightings: readonly Sighting[]
}

/**
 * A snapshot or a set of Docker images from before an update, to which the service can be rolled back. Its name
 * contains the run ID.
 */
export interface RollbackPoint {
  readonly id: string
  readonly run: string
  /** When the rollback point was created, in ms since 1970. */
  readonly time: number
}

export interface Applied {
  readonly warnings: readonly string[]
  /**
   * The updates that were actually installed, if known. Another process may have installed some of the available ones
   * first.
   */
  readonly updates?: readonly AvailableUpdate[]
  /** True if the system still has to be restarted to complete the update. */
  readonly needsRestart?: boolean
  /** True if the update script reported that there was nothing to install. */
  readonly isUnchanged?: boolean
}

/** What ran before an update, and so must work after it. */
export interface Baseline {
  /** The names of Compose services or systemd units. */
  readonly running: readonly string[]
  /** The Compose services that were finished jobs. */
  readonly jobs?: readonly string[]
  /** The Compose services or units that had been restarting, perhaps because they end on purpose. */
  readonly repeating?: readonly string[]
}

export interface ProbeFailure extends Failure {
  /** True if waiting cannot help. */
  readonly isFinal?: boolean
  /** True if nothing has failed, but containers are still starting. */
  readonly isStarting?: boolean
  /** True if one such result proves nothing. Default: true unless the kind is `check-failed`. */
  readonly isDoubtful?: boolean
}

/** Data that an update would delete, or that the new version would not find. */
export interface DataLoss {
  /** The name of the update. */
  readonly name: string
  readonly problem: string
  readonly hint: Prose
}

export const SAVED_FILES_DAYS = 30

/** The archive of the files that replaced containers had outside their mounts. */
export interface SavedFiles {
  readonly path: string
  /** The SSH address of the archive's host. Absent for this machine. */
  readonly host?: string
  readonly files: number
  /** The first few of them, as `CONTAINER:PATH`. */
  readonly examples?: readonly string[]
}

export function savedFilesText({examples = [], files, host, path}: SavedFiles): string {
  const where = host === undefined ? path : `${path} on ${host}`
  const named = examples.length === 0 ? '' : ` (${examples.join(', ')}${files > examples.length ? ', …' : ''})`
  return `saved ${counted(files, 'file')} that the new containers lack${named} for ${SAVED_FILES_DAYS} days in ${where}`
}

/** Lists and installs the updates of one service. */
export interface Installer {
  /** Returns why `updates.services: all` must not update the service now, or undefined if it may. */
  whySkipped?(): Promise<Result<string | undefined, Failure>>
  /** True if the detected package manager cannot leave out some updates. Known after `available`. */
  isAllOrNothing?(): boolean
  /** Lists the updates that the package sources or registries offer, without installing anything. */
  available(): Promise<Result<readonly AvailableUpdate[], Failure>>
  /** Marks available updates as `waiting` if they are more recent than the `min_age` setting allows. */
  applyAge(found: readonly AvailableUpdate[], rule: AgeRule): Promise<Result<AgedUpdates, Failure>>
  /**
   * Installs the updates.
   * @param again true if an earlier, interrupted attempt may already have started installing them
   * @param only the versions that may be installed; by default, the newest ones
   */
  apply(run: string, again: boolean, only?: readonly AvailableUpdate[]): Promise<Result<Applied, Failure>>
  /** Asks the system whether installed updates wait for a reboot. Absent if they never do. */
  needsReboot?(): Promise<Result<boolean, Failure>>
  /** Reads what runs now. Call it just before the installation. */
  baseline?(): Promise<Result<Baseline, Failure>>
  /** Replaces `start_timeout` while `probe` fails, in ms. */
  readonly probeTimeoutMs?: number | undefined
  /**
   * Checks once that the service is there, for example that its guest has restarted. The health checks run after this.
   * @param baseline set after an update or a rollback, and absent before it
   */
  probe(baseline?: Baseline): Promise<Result<void, ProbeFailure>>
}

/** Creates rollback points for updates, and rolls back to them. */
export interface RollbackProvider {
  /**
   * Creates a rollback point before an update, or returns the one that this update run already created. Returns
   * undefined if the service does not support rollback points.
   */
  createRollbackPoint(run: string): Promise<Result<RollbackPoint | undefined, Failure>>
  rollBack(to: RollbackPoint): Promise<Result<void, Failure>>
  /** Lists the rollback points, newest first. */
  rollbackPoints(): Promise<Result<readonly RollbackPoint[], Failure>>
  deleteRollbackPoint(to: RollbackPoint): Promise<Result<void, Failure>>
}

/** What a rollback does to the volumes of a guest, or to the data in containers. */
export interface RollbackEffects {
  /** The lines of its plan. */
  readonly planned: readonly string[]
  /** The lines of its result, which name the snapshots that it deletes, and say how to attach detached volumes. */
  readonly notes: readonly Prose[]
}

export interface Updater extends Installer, RollbackProvider {
  /** Absent unless the service has files that name its image tags. */
  readonly tags?: TagEditor | undefined
  /** Why `updates.services: all` lists the updates, but must not install them. Known after `whySkipped`. */
  readonly whyOnlyListed?: string | undefined
  /** Returns why `createRollbackPoint` is known to fail. */
  whyNoRollbackPoint?(): Promise<string | undefined>
  /** Fails with the reason why the rollback would be refused. */
  rollbackEffects?(to: RollbackPoint): Promise<Result<RollbackEffects, Failure>>
  /** True if a rollback also discards the data written since the rollback point, as that of a snapshot does. */
  readonly rewindsData?: boolean
  /** Replaces `start_timeout` after the last `probe`, in ms. */
  readonly startTimeoutMs?: number | undefined
  /**
   * Returns the data that the updates would lose, although a rollback point exists.
   * @param updates default: any that may come, as far as that is known without downloading them
   */
  dataLosses?(updates?: readonly AvailableUpdate[]): Promise<Result<readonly DataLoss[], Failure>>
  /** Fails with the reason why `createRollbackPoint` would refuse to replace the containers. */
  checkRecreatable?(): Promise<Result<unknown, Failure>>
  /** Saves the files that `apply` would delete. Returns undefined if there are none. */
  saveFiles?(updates: readonly AvailableUpdate[]): Promise<Result<SavedFiles | undefined, Failure>>
  /** Deletes the expired archives of `saveFiles`. */
  pruneSavedFiles?(): Promise<Result<unknown, Failure>>
  /**
   * True if nothing tests the application itself, so that it may run without working. By default, the checks decide.
   * @param checks the service's health checks, including the built-in ones
   */
  lacksHealthCheck?(checks: readonly HealthCheck[]): Promise<boolean>
  /** The names of the images that the last call of `available` found to come from a registry. */
  readonly registryImages?: readonly string[]
  /** Returns when the image that runs under a name was built, in ms since 1970, or undefined if that is unknown. */
  builtAt?(image: string): PromiseLike<number | undefined>
  /** True if the service is a guest that is known to be powered off. */
  isStopped?(): Promise<boolean>
  /** The type of health check to skip after `probe`, because it would report a container that was stopped on purpose. */
  readonly replacedCheck?: string | undefined
}

const MAX_NAMED = 10

/** Returns a summary such as `3 updates: libc6, openssl, …`. */
export function updatesText(updates: readonly AvailableUpdate[]): string {
  const names = updates.slice(0, MAX_NAMED).map((update) => updateLabel(update))
  return `${counted(updates.length, 'update')}: ${names.join(', ')}${updates.length > MAX_NAMED ? ', …' : ''}`
}

/** Returns the name with the new version, unless that is the tag of an image. */
export function updateLabel({available, name}: AvailableUpdate): string {
  return !available || name.endsWith(`:${available}`) ? name : `${name} ${available}`
}

/** The start of the name under which Docker keeps the images from before an update. */
export const KEPT_IMAGES = 'homelab-kept/'

/** True if a rollback point consists only of Docker images, so that a rollback does not change the service's data. */
export function hasOnlyImages(rollbackPoint: string): boolean {
  return rollbackPoint.startsWith(KEPT_IMAGES)
}
