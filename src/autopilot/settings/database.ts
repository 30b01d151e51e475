import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Secret} from '../../domain/text/secret.js'

/** `other` is any engine without a driver. Like MongoDB, it can be captured only by interrupting it. */
export const ENGINE_NAMES = ['postgresql', 'mysql', 'sqlite', 'mongodb', 'other'] as const
export type EngineName = (typeof ENGINE_NAMES)[number]

/** How a service is interrupted while the files of a database without a dump are copied. */
export const CONSISTENCIES = ['pause', 'stop'] as const
export type Consistency = (typeof CONSISTENCIES)[number]

/** An entry of `databases:`. It adds a database that cannot be detected, or the login for one that can. */
export interface DeclaredDatabase {
  readonly engine: EngineName
  /** The data directory or file on the host of the service. Absent for a server that is reached through the network. */
  readonly path?: string
  /** Host name of the server, as seen from the host of the service. */
  readonly server?: string
  readonly port?: number
  readonly user?: string
  readonly password?: () => ResultAsync<Secret, Failure>
  /** The only database of the server to dump. Default: all that the user may read. */
  readonly database?: string
  /** Docker image with the engine's programs, for a server whose programs are not installed on the host. */
  readonly image?: string
}

/** What a receipt records about a database. */
export interface DatabaseSummary {
  readonly engine: string
  /** A `CaptureMethod`. */
  readonly method: string
  readonly tables?: number
  /** The number of tables that have rows. */
  readonly filledTables?: number
  readonly rows?: number
}

/** `copy` is a consistent copy of an SQLite database. With `files`, a database is read like other files, and must not change meanwhile. */
export type CaptureMethod = 'copy' | 'dump' | 'files' | Consistency

/** How a database would be captured now. */
export interface DatabasePlan {
  /** `PostgreSQL in /srv/immich/postgres` */
  readonly name: string
  readonly engine: EngineName
  readonly method: CaptureMethod
  /** The container whose programs make the dump. */
  readonly container?: string
  /** Why the database is in use and cannot be captured consistently, and how to change that. */
  readonly problem?: string
  readonly remedy?: string
  /** Set if the setting `consistency` would solve the problem. */
  readonly needsConsistency?: true
}
