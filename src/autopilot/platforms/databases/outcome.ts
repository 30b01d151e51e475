import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {CaptureMethod} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Writer} from './containers.js'
import type {Database, RowCounts} from './engine.js'
import {interruptionOf} from './interruption.js'
import type {StoredDump} from './manifest.js'
import type {Shell} from './shell.js'

/** The staging area of one backup: a temporary folder on the service's host that collects database dumps and copies. */
export interface StagingArea {
  readonly service: ServiceSettings
  readonly host: Shell
  /** The private staging folder on the host. The staged file `folder + path` appears in the backup as `path`. */
  readonly folder: string
}

interface CaptureProblem {
  readonly problem: string
  readonly remedy: Prose
}

/** The result of capturing one database for a backup. */
export interface DatabaseCapture {
  readonly database: Database
  readonly method: CaptureMethod
  /** The paths of temporary copies of the database's files. The backup stores these instead of the live files. */
  readonly staged?: readonly string[]
  readonly dump?: StoredDump
  readonly tables?: RowCounts
  readonly liveBytes?: number
  /** True if the dump has only the account that made it. */
  readonly lacksAccounts?: boolean
  /** The files in the data directory that the dump leaves out, and that are not the server's. */
  readonly foreignFiles?: readonly string[]
  /** Why the rows of an SQLite database could not be counted. */
  readonly uncounted?: string
  /**
   * Why the database could not be dumped, and was backed up as plain files instead. Set only if the method is `files`.
   */
  readonly obstacle?: Failure
  readonly problem?: CaptureProblem
}

/** Returns advice for the user when a running database could not be backed up consistently. */
export function remedyFor(service: ServiceSettings, writers: readonly Writer[], obstacle: Failure | undefined): Prose {
  if (obstacle?.hint !== undefined) return obstacle.hint
  if (needsConsistency(service, writers)) return `Set "consistency: pause" for ${service.name} in the config file`
  if (obstacle !== undefined) return 'Fix the cause, or add the database to the exclude setting'
  return 'Stop the database server in the pre hook and start it in the post hook, or add the database to the exclude setting'
}

/**
 * True if a consistent database backup requires pausing or stopping the application, but the service has no
 * `consistency` setting that allows this.
 */
export function needsConsistency(service: ServiceSettings, writers: readonly Writer[]): boolean {
  return service.consistency === undefined && interruptionOf({...service, consistency: 'pause'}, writers) !== undefined
}
