import type {Result, ResultAsync} from 'neverthrow'
import type * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import type {Hypervisor, PowerChange} from '../catalog/hypervisor.js'
import type {Async} from '../catalog/payload.js'
import type {Source} from '../catalog/source.js'
import type {Programs, RemoteHost} from '../programs/program.js'
import type {Limitation} from '../settings/limitation.js'
import type {StorageLayout} from '../settings/platform.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {ProgramUpdate, Updater} from '../settings/update.js'
import {fileSource} from '../sources/files.js'
import type {ServiceFiles} from '../sources/kind.js'

/** The settings of a service as written in the config file. */
export type Fields = Readonly<Record<string, unknown>>

/** A setting that is missing from the config file. */
export interface Missing {
  readonly path: readonly string[]
  readonly remedy: string
}

/** How services of a kind are found on a host, to write a first config file. */
export interface Finder {
  /** Shell script that prints a line for each service: the type of the service, a space, and its name or folder. */
  readonly script: string
  /** Returns the services for a line of the script. */
  read(place: string, host: RemoteHost | undefined, programs: Programs): ResultAsync<readonly Found[], Failure>
}

/** A service that was found on a host. */
export interface Found {
  readonly name: string
  /** Default: the type of the kind whose finder has found the service. */
  readonly type?: string
  /** What the user should know about the proposed settings. */
  readonly note?: string
  /** The key that stores this name if the service is named differently in the config file. */
  readonly nameSetting?: string
  /** The settings that identify the service on its host. */
  readonly settings?: Fields
  /** Further settings for the config file. */
  readonly options?: Fields
}

/** A kind of service. Each has its own file with everything that is specific to it. */
export interface ServiceKind {
  /** The `type` of the service in the config file. */
  readonly type: string
  /** Explains the type in editors and in the reference. */
  readonly description: string
  /** Settings in the config file, besides those that all services have. */
  readonly settings: Readonly<Record<string, z.ZodMiniType>>
  /** What to do instead of using settings for files that this kind does not have. */
  readonly withoutFiles?: string
  /** Converts these settings. Default: the autopilot needs none of them. */
  read?(settings: Fields): Partial<ServiceSettings>
  /** Returns required settings that are missing. */
  missing?(settings: Fields): readonly Missing[]
  /** Returns the health checks of services that have none in the config file, without their time limits. */
  checks?(service: Partial<ServiceSettings>): readonly (Fields & {readonly type: string})[]
  readonly finder?: Finder
  /** Set if the service describes the NAS system of its host. All other services on that host depend on it. */
  readonly platform?: {
    readonly storage: StorageLayout
    /** Returns how the services of another kind work on this system. */
    adapt(kind: ServiceKind): ServiceKind
  }
  /** Set if the backup holds the operating system of a host. A recovery restores it to a folder, and applies nothing. */
  readonly system?: {readonly recoveryHint?: string}
  /** Returns lines for the recovery kit: what is needed to rebuild the host before any backup can be read. */
  kitNotes?(service: ServiceSettings, programs: Programs): Async<readonly string[]>
  /** Fails if the host cannot run services now. Updates call it before they change anything. */
  checkHost?(service: ServiceSettings, autopilot: Autopilot): Async<unknown>
  /** Returns the driver that backs up and restores a service of this kind. */
  source(service: ServiceSettings, autopilot: Autopilot): Source
  /** Asks the host what it cannot do for a service, for `validate --online`. Fails if the host cannot be asked. */
  limitations?(service: ServiceSettings, autopilot: Autopilot): Async<readonly Limitation[]>
  /** Set if `source` reads files. Estimates use it to measure the files without making a backup. */
  readonly layout?: ServiceFiles
  /** Starts or stops a service, and waits until this is done. Absent if such services do not run by themselves. */
  power?(change: PowerChange, service: ServiceSettings, autopilot: Autopilot): PromiseLike<Result<unknown, Failure>>
  /** Returns the updater of a service. Default: programs on its host, without snapshots. */
  updater?(service: ServiceSettings, update: ProgramUpdate, autopilot: Autopilot): PromiseLike<Result<Updater, Failure>>
}

/** Returns the members of a kind whose services are backed up as files. */
export function fromFiles(layout: ServiceFiles): Pick<ServiceKind, 'layout' | 'source'> {
  return {layout, source: (service, autopilot) => fileSource(service, layout, autopilot)}
}

/** Returns the members of a kind whose services are the guests of a hypervisor. */
export function fromHypervisor(
  driver: (service: ServiceSettings, autopilot: Autopilot) => Hypervisor,
): Pick<ServiceKind, 'power' | 'source' | 'updater'> {
  return {
    source: driver,
    power: (change, service, autopilot) => driver(service, autopilot).power(change),
    updater: (service, update, autopilot) => driver(service, autopilot).updater(update),
  }
}
