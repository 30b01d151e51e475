import type {Result} from 'neverthrow'
import type * as z from 'zod/mini'
import type {Failure} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import type {Programs} from '../programs/program.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {ProgramUpdate, Updater} from '../settings/update.js'

export type PowerChange = 'start' | 'stop'

/** The settings of a service as they are in the autopilot file. */
export type Fields = Readonly<Record<string, unknown>>

/** A setting that is missing in the autopilot file. */
export interface Missing {
  readonly path: readonly string[]
  readonly remedy: string
}

/** How services of a kind are found on a host, to write a first autopilot file. */
export interface Finder {
  /** Shell script that prints a line for each service: the type of the service, a space, and its place. */
  readonly script: string
  read(place: string): Found
}

/** What is known of a service that was found. */
export interface Found {
  readonly name: string
  /** Setting for this name if the service gets another one in the autopilot file. */
  readonly nameSetting?: string
  /** Further settings for the autopilot file. */
  readonly settings?: Fields
}

type Step = (service: ServiceSettings, programs: Programs) => Promise<Result<void, Failure>>

/** How a service is backed up and restored as files. */
export interface ServiceFiles {
  /** Returns the absolute paths to back up. Fails if some do not exist. */
  paths(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>>
  /**
   * Returns the folders and files that a restore in place may write to. They come from the autopilot file and the host, and never
   * from the backup. Default: `paths`.
   */
  restorable?(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** True if restic can read the files itself, without tar. Default: only those that the autopilot file lists. */
  readonly areSingle?: boolean
  /** Returns what to do if a backup has files elsewhere. */
  foreignHint?(service: ServiceSettings): string
  /** Returns a folder, or a file in it, in which `pre` and `post` run. Default: the home folder of the user. */
  placeOfCommands?(service: ServiceSettings): string
  /** Keeps the files unchanged while they are read. Afterwards, `thaw` always runs. */
  readonly freeze?: Step
  readonly thaw?: Step
  /** Writes the files to back up into an empty folder, if `paths` cannot be read directly. Returns warnings. */
  write?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** Puts back the restored files of such a folder. */
  putBack?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<void, Failure>>
  /** Why a restore in place is never possible, and what to do instead. */
  readonly onlyCopies?: {readonly reason: string; readonly hint: string}
  /** Fails if a restore in place is not possible on the host. */
  readonly checkInPlace?: Step
  /** Run before and after files are restored in place. */
  readonly beforeRestore?: Step
  readonly afterRestore?: Step
}

/** A kind of service. Each has its own file with all that differs between them. */
export interface ServiceKind {
  /** The `type` of the service in the autopilot file. */
  readonly type: string
  /** Explains the type in editors and in the reference. */
  readonly description: string
  /** Settings in the autopilot file, besides those that all services have. */
  readonly settings: Readonly<Record<string, z.ZodMiniType>>
  /** What to do instead of using settings for files that this kind does not have. */
  readonly withoutFiles?: string
  /** Converts these settings. Default: the autopilot needs none of them. */
  read?(settings: Fields): Partial<ServiceSettings>
  /** Returns required settings that are missing. */
  missing?(settings: Fields): readonly Missing[]
  /** Returns the health checks of services for which the autopilot file has none, without their time limits. */
  checks?(service: Partial<ServiceSettings>): readonly (Fields & {readonly type: string})[]
  readonly finder?: Finder
  /** Absent for guests of Proxmox VE, which it backs up itself. */
  readonly files?: ServiceFiles
  /** Starts or stops a service, and waits until this is done. Absent if such services do not run by themselves. */
  power?(change: PowerChange, service: ServiceSettings, autopilot: Autopilot): PromiseLike<Result<unknown, Failure>>
  /** Returns what updates a service, and undoes that. Default: programs on its host, without snapshots. */
  updater?(service: ServiceSettings, update: ProgramUpdate, autopilot: Autopilot): Promise<Result<Updater, Failure>>
}
