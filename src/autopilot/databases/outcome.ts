import type {Failure} from '../../domain/failure.js'
import type {CaptureMethod} from '../settings/database.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {Writer} from './containers.js'
import type {Database, RowCounts} from './engine.js'
import {interruptionOf} from './interruption.js'
import type {StoredDump} from './manifest.js'
import type {Shell} from './shell.js'

/** The staging area in which the databases of one backup are captured. */
export interface Stage {
  readonly service: ServiceSettings
  readonly host: Shell
  /** A private folder on the host. A file at `folder + path` is stored as `path`. */
  readonly folder: string
}

export interface Problem {
  readonly problem: string
  readonly remedy: string
}

/** The result of capturing one database for a backup. */
export interface Outcome {
  readonly database: Database
  readonly method: CaptureMethod
  /** The paths in the staging folder that replace the database's original files. */
  readonly staged?: readonly string[]
  readonly dump?: StoredDump
  readonly tables?: RowCounts
  /** Why the database had to be read as plain files. Set only for the method `files`. */
  readonly obstacle?: Failure
  readonly problem?: Problem
}

/** Returns what the user can do about a database that is in use and was not captured consistently. */
export function remedyFor(service: ServiceSettings, writers: readonly Writer[], obstacle: Failure | undefined): string {
  if (obstacle?.hint !== undefined) return obstacle.hint
  if (needsConsistency(service, writers)) return `Set consistency: pause for ${service.name} in the config file`
  if (obstacle !== undefined) return 'Fix the cause, or add the database to exclude'
  return 'Stop the database server in the pre hook and start it in the post hook, or add the database to exclude'
}

/**
 * True if a database's writers could be paused or stopped, but the service's `consistency` setting does not allow it.
 */
export function needsConsistency(service: ServiceSettings, writers: readonly Writer[]): boolean {
  return service.consistency === undefined && interruptionOf({...service, consistency: 'pause'}, writers) !== undefined
}
