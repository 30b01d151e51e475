import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Component} from '../settings/component.js'
import type {DatabasePlan} from '../settings/database.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {BackupTarget} from '../settings/target.js'
import type {Receipt} from '../state/catalog-records.js'
import type {Destination, Remedies} from './destination.js'
import type {Payload} from './payload.js'
import type {Restorer} from './restorer.js'

/** Reads the data of a service for a backup. */
export interface Capturer {
  /**
   * Checks that the service's data could be read for a backup now. Runs no hooks.
   * @param batch checks that pass the same object may share one request
   */
  check(batch?: object): ResultAsync<void, Failure>
  /**
   * Returns the bytes that a backup would contain, without reading them or running hooks. Absent if the size of the data
   * cannot be known in advance.
   */
  readonly survey?: () => ResultAsync<number, Failure>
  /**
   * Returns why the service's files must be backed up as one archive instead of individually, if that is known before
   * the backup starts. Never fails.
   */
  whyNoFileSet?(): Promise<string | undefined>
  /**
   * Lists the databases of the service, and how each would be backed up now. Logs in to database servers, but changes
   * nothing.
   */
  databases?(): ResultAsync<readonly DatabasePlan[], Failure>
  /**
   * Resumes the containers or the unit that an interrupted backup has left paused or stopped, unless someone has
   * started them or used `autopilot stop` since. Never fails: returns a warning if they stay stopped, and the next call tries again.
   * @param obstacle a reason to report them instead
   */
  startLeftStopped?(obstacle: string | undefined): Promise<string | undefined>
  /**
   * Prepares a service's data for a backup, and passes the data to `use`. Preparing includes running hooks, dumping
   * databases and pausing the service. Always cleans up afterwards. May call `use` again if files changed meanwhile.
   */
  capture<T>(
    context: CaptureContext,
    use: (payload: Payload) => ResultAsync<T, Failure>,
  ): ResultAsync<Captured<T>, Failure>
}

export interface CaptureContext {
  readonly run: string
  /** The intact backups of the service, newest first. */
  readonly earlier: readonly Receipt[]
  /** True to back up a guest even if its VMID seems to belong to another guest now. */
  readonly force?: boolean
  /** Called whenever containers have been paused for the backup. */
  readonly onPaused?: (() => void) | undefined
}

export interface Captured<T> {
  /** The result of the callback that processed the service's data, for example by storing it. */
  readonly value: T
  readonly components: readonly Component[]
  /** The paths that only removed Compose services used, and that no container mounts any more. */
  readonly retired?: readonly string[]
  readonly warnings: readonly string[]
  readonly remedies?: Remedies
  /**
   * Set if the service's data was read for the backup, but resuming the service or running its `post` hook failed. The
   * service may still be stopped.
   */
  readonly cleanupFailure?: Failure
}

/** The recovery bundle (the configuration needed to rebuild the cluster) to store at one destination. */
export interface BundleContent {
  /** The VMIDs of the guests in the cluster (`existing`), and of those that a recovery would restore (`bundled`). */
  readonly vmids: {readonly existing: readonly number[]; readonly bundled: readonly number[]}
  readonly payload: Payload
  /** A digest that changes whenever the contents of the recovery bundle change. */
  readonly digest: string
  /** The kinds of resources that are missing from the exported cluster configuration. */
  readonly gaps: readonly Component[]
}

/** Reads a service's data for backups, and writes it back during restores. */
export interface Source extends Capturer, Restorer {}

/** The data on a host that belongs to no service. */
export interface UncoveredData {
  readonly host: string
  /** The data on the host that no service backs up. Undefined if the host was not searched or could not be read. */
  readonly items: readonly UncoveredItem[] | undefined
}

export interface UncoveredItem {
  /** Display name of the data that no service backs up, such as `volume paperless_data`. */
  readonly title: string
  /** The entry to add under `services:` in the config file to back up this data. */
  readonly line: string
}

/** Creates the drivers for backup sources and destinations, so that job code does not have to import them. */
export interface Drivers {
  source(service: ServiceSettings): Source
  /** Fails with `config-invalid` if the settings name no destination that could store the service. */
  destination(target: BackupTarget): ResultAsync<Destination, Failure>
  /** Searches the hosts of these services for data that no service covers. Never fails. */
  uncovered?(services: readonly ServiceSettings[]): Promise<readonly UncoveredData[]>
  /** Returns the guests that the current credentials could not restore, or undefined if that cannot be checked now. */
  unrestorable?(demands: readonly RestoreDemand[]): Promise<readonly Unrestorable[] | undefined>
}

export interface RestoreDemand {
  readonly service: ServiceSettings
  /** The guest's settings that only root may restore, such as `usb0`. */
  readonly rootSettings: readonly string[]
}

export interface Unrestorable {
  readonly name: string
  /** The guest settings that only root may restore, for example `usb0, hostpci0`. */
  readonly settings: string
  /** Why the autopilot has no root access. */
  readonly reason: string
  /**
   * Set if this deserves only a notice: root SSH might still work, and without it the restored container loses only its
   * `lxc.*` options. Also set for the options of an OCI image, which never stop a restore.
   */
  readonly isMinor?: true
}
