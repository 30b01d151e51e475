import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {Secret} from '../../../domain/text/secret.js'

export const ENGINE_NAMES = ['postgresql', 'mysql', 'sqlite'] as const
export type EngineName = (typeof ENGINE_NAMES)[number]

/**
 * The ways to keep a database from writing while its files are backed up. They are used for databases that cannot be
 * dumped.
 */
export const CONSISTENCIES = ['pause', 'stop'] as const
export type Consistency = (typeof CONSISTENCIES)[number]

/**
 * An entry of `databases:` in the config file. It either declares a database that is not detected automatically, or
 * gives the login for a detected one.
 */
export interface DeclaredDatabase {
  readonly engine: EngineName
  /**
   * The database's data directory or file, on the host of the service. Absent for a database server that is reached
   * over the network.
   */
  readonly path?: string
  /** Host name of the database server, as seen from the host of the service. */
  readonly server?: string
  readonly port?: number
  readonly user?: string
  readonly password?: () => ResultAsync<Secret, Failure>
  /** Name of a single database to dump. Default: all databases on the server that the user may read. */
  readonly database?: string
  /** Docker image that provides the database's dump tools, or that loads the dump of a server in a container. */
  readonly image?: string
  /** The account of a server that runs without a container, as a user name or `UID:GID`. */
  readonly runAs?: string
}

/** The facts about a database that are saved in the metadata of a backup. */
export interface DatabaseSummary {
  readonly engine: string
  /** How the database was backed up: one of the `CaptureMethod` values. */
  readonly method: string
  readonly tables?: number
  /** The number of tables that have rows. */
  readonly filledTables?: number
  readonly rows?: number
  /** The disk space that a dumped server's databases took, with their indexes. Older backups lack it. */
  readonly liveBytes?: number
  /** The totals of each database on a server, so that a small one cannot disappear behind a large one. */
  readonly databases?: readonly (RowTotals & {readonly name: string})[]
}

export interface RowTotals {
  readonly rows: number
  /** The number of tables that have rows. */
  readonly filledTables?: number
}

/**
 * How a database is backed up. `copy` makes a consistent copy of an SQLite database. `files` reads the database as
 * ordinary files, which must not change during the backup.
 */
export type CaptureMethod = 'copy' | 'dump' | 'files' | Consistency

/** The method that the next backup would use for a database. */
export interface DatabasePlan {
  /** Display name, such as `PostgreSQL in /srv/immich/postgres`. */
  readonly name: string
  readonly engine: EngineName
  readonly method: CaptureMethod
  /** The Docker container in which the dump program runs. */
  readonly container?: string
  /** Why the database cannot be backed up consistently while it is running. The `remedy` field says how to fix that. */
  readonly problem?: string
  readonly remedy?: Prose
  /**
   * Set if the database can only be backed up safely while its service is paused or stopped, using the `consistency`
   * setting.
   */
  readonly needsConsistency?: true
}
