import type {Result, ResultAsync} from 'neverthrow'
import type * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Activity, Hypervisor, PowerChange} from '../core/drivers/hypervisor.js'
import type {Source} from '../core/drivers/source.js'
import type {Programs} from '../core/programs/program.js'
import type {RemoteHost} from '../core/programs/remote-host.js'
import type {Limitation} from '../core/settings/limitation.js'
import type {StorageLayout} from '../core/settings/platform.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {ProgramUpdate, Updater} from '../core/settings/update.js'
import {fileSource} from './files/files.js'
import type {ServiceFiles} from './files/kind.js'

/** The settings of a service as written in the config file. */
export type Fields = Readonly<Record<string, unknown>>

/** A required setting that is missing from the config file, with advice on how to set it. */
export interface Missing {
  readonly path: readonly string[]
  readonly remedy: Prose
}

/** Discovers services of one type on a host, for `autopilot init`. */
interface Finder {
  /** Shell script that prints a line for each service: the type of the service, a space, and its name or folder. */
  readonly script: string
  /** Returns the services that one line of the discovery script's output describes. */
  read(place: string, host: RemoteHost | undefined, programs: Programs): ResultAsync<readonly Found[], Failure>
}

/** A service that was found on a host. */
export interface Found {
  readonly name: string
  /** The type of the discovered service. Defaults to the service type whose discovery script found it. */
  readonly type?: string
  /** A note for the user about the settings that are proposed for the discovered service. */
  readonly note?: string
  /**
   * The config key for the service's original name, in case `init` has to rename it. For example, a libvirt VM `web`
   * that is added under another name gets `domain: web`.
   */
  readonly nameSetting?: string
  /** The settings that identify the service on its host. */
  readonly settings?: Fields
  /** Additional settings to write to the config file for the discovered service. */
  readonly options?: Fields
}

/** A service type, such as `vm` or `docker`. Each type is defined in its own file. */
export interface ServiceKind {
  /** The `type` of the service in the config file. */
  readonly type: string
  /** Description of the service type, shown in editors and in the reference documentation. */
  readonly description: string
  /** The config keys of this service type, in addition to those that all services have. */
  readonly settings: Readonly<Record<string, z.ZodMiniType>>
  /**
   * The hint to show when a file setting such as `backup_paths` is used with a service type that does not support it.
   */
  readonly withoutFiles?: string
  /** Converts the type-specific config keys to service settings. Omit it if there is nothing to convert. */
  read?(settings: Fields): Partial<ServiceSettings>
  /** Returns the required settings that a service's entry in the config file lacks. */
  missing?(settings: Fields): readonly Missing[]
  /** Returns the built-in health checks of a service, without timeouts. */
  checks?(service: Partial<ServiceSettings>): readonly (Fields & {readonly type: string})[]
  readonly finder?: Finder
  /**
   * Set if this service type represents a NAS operating system, such as Unraid. All other services on the same host
   * depend on such a service.
   */
  readonly platform?: {
    readonly storage: StorageLayout
    /** Adapts a service type, such as `docker`, to the specifics of this NAS system, such as Unraid. */
    adapt(kind: ServiceKind): ServiceKind
  }
  /** Set if the backup holds a host's operating system. `autopilot recover` only extracts such a backup to a folder. */
  readonly system?: {readonly recoveryHint?: string}
  /** Returns lines for the recovery kit: what is needed to rebuild the host before any backup can be read. */
  kitNotes?(service: ServiceSettings, programs: Programs): ResultAsync<readonly string[], Failure>
  /** Fails if the host cannot run services right now. Updates call this check before they change anything. */
  checkHost?(service: ServiceSettings, autopilot: Autopilot): ResultAsync<unknown, Failure>
  /** Returns the driver that backs up and restores a service of this kind. */
  source(service: ServiceSettings, autopilot: Autopilot): Source
  /**
   * Lists the features that a service's host does not support, for `validate --online`. Fails if the host cannot be
   * queried.
   */
  limitations?(service: ServiceSettings, autopilot: Autopilot): ResultAsync<readonly Limitation[], Failure>
  /**
   * Says where a file-based service keeps its files. The storage estimate uses this to measure them without making a
   * backup.
   */
  readonly layout?: ServiceFiles
  /**
   * Starts or stops a service, and waits until it has done so. Absent for service types that cannot be started or
   * stopped.
   */
  power?(change: PowerChange, service: ServiceSettings, autopilot: Autopilot): PromiseLike<Result<unknown, Failure>>
  /**
   * Reads whether a service runs or has run. By default, its built-in health check decides.
   * @param programs runs programs with a time limit
   */
  activity?(service: ServiceSettings, programs: Programs, autopilot: Autopilot): ResultAsync<Activity, Failure>
  /** Returns the updater for a service. By default, updates run on the service's host, without snapshots. */
  updater?(service: ServiceSettings, update: ProgramUpdate, autopilot: Autopilot): PromiseLike<Result<Updater, Failure>>
}

/**
 * Requires the guest's SSH address in `update.host`. Without it, updates would run on the autopilot's own machine.
 * @param noun what the advice calls the guest
 */
export function missingUpdateHost({update}: Fields, noun: string): Missing[] {
  const {host, strategy} = Object(update) as Fields
  return update === undefined || host !== undefined || strategy === 'plugin'
    ? []
    : [{path: ['update', 'host'], remedy: `add the SSH address of the ${noun}, e.g. root@nas`}]
}

/** Builds the backup and restore functions of a file-based service type from a description of its files. */
export function fromFiles(layout: ServiceFiles): Pick<ServiceKind, 'layout' | 'source'> {
  return {layout, source: (service, autopilot) => fileSource(service, layout, autopilot)}
}

/** Builds the backup, start/stop and update functions of a service type from a hypervisor driver. */
export function fromHypervisor(
  driver: (service: ServiceSettings, autopilot: Autopilot) => Hypervisor,
): Pick<ServiceKind, 'power' | 'source' | 'updater'> {
  return {
    source: driver,
    power: (change, service, autopilot) => driver(service, autopilot).power(change),
    updater: (service, update, autopilot) => driver(service, autopilot).updater(update),
  }
}
