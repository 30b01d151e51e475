import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {DeclaredDatabase, EngineName} from '../../core/settings/database.js'
import type {Shell} from './shell.js'

/** A database that was detected automatically or listed in the config file. */
export interface Database {
  readonly engine: EngineName
  /** Identifies the database within its service: its path, or `postgresql://db.lan:5432/app`. */
  readonly name: string
  /**
   * The database's data directory or file on the host. Absent for a database server that is reached over the network.
   */
  readonly path?: string
  /** The path of an SQLite file without the accepted links, if it has any. No other link may lead to the file. */
  readonly realPath?: string
  readonly host?: RemoteHost | undefined
  readonly declared?: DeclaredDatabase
}

/** The number of rows by table. Table names are qualified as the engine requires, such as `immich.public.assets`. */
export type RowCounts = Readonly<Record<string, number>>

/** Describes a database dump. This metadata is stored in the backup, so treat it as untrusted when reading it back. */
export interface DumpContents {
  readonly tables: RowCounts
  /** The settings that are needed to recreate the database server, such as its version and locale. */
  readonly settings: Readonly<Record<string, string>>
  /** Databases that were left out of the dump, because the database user may not read them. */
  readonly skipped?: readonly string[]
  /** True if a restore of the data directory loses accounts, because the database user may not read them. */
  readonly lacksAccounts?: boolean
  /** The disk space of the live databases, with their indexes. */
  readonly liveBytes?: number
}

/** The result of loading a dump. */
export interface LoadedDump {
  readonly tables: RowCounts
  /** How the loaded database differs from the original, such as a constraint that could not be recreated. */
  readonly warnings: readonly string[]
}

/** Dumps and loads the data of a database server. Every step runs through a `Shell`, in a container or on the host. */
export interface Dumper {
  /** The system account that the engine's packages create for the server. */
  readonly account: string
  /** Returns the disk space that the server's log takes while a database of this size is loaded. */
  logBytes(dataBytes: number): number
  /**
   * Logs in to the running database server, with the credentials from the config file or else those in the shell's
   * environment. Fails if a tool is missing, the login is refused, or the server does not use `shell.dataPath`. The
   * hint says how to fix that.
   */
  connect(database: Database, shell: Shell): ResultAsync<DatabaseConnection, Failure>
  /**
   * Loads a dump into a new data directory, using a temporary database server without network access. Then checks the
   * data's integrity, counts the rows, and stops the server. Fails with `check-failed` if the dump is faulty, and with
   * `not-supported` if a tool is missing.
   * @param folder the folder with the dump, on the shell's host
   * @param shell its `dataPath` must be an empty directory owned by the shell's user
   */
  load(folder: string, contents: DumpContents, shell: Shell): ResultAsync<LoadedDump, Failure>
}

export interface DatabaseConnection {
  /** True if no administrator could log in, so that a dump may be incomplete. */
  readonly isLimited?: boolean
  /**
   * Writes a consistent dump and the server's configuration files, then reads the dump back to check that it is
   * complete. The dump is uncompressed and has no timestamps, so that unchanged data can be deduplicated.
   * @param folder an empty, private folder on the shell's host
   */
  dump(folder: string): ResultAsync<DumpContents, Failure>
}

/** A database engine that keeps its data in a directory. Each engine is one file, registered in `list.ts`. */
export interface Engine {
  readonly name: EngineName
  /** The display name, such as `PostgreSQL`. */
  readonly title: string
  /**
   * File names that identify a data directory of this database engine. Every such directory has at least one of them at
   * its top level.
   */
  readonly markers: readonly string[]
  /**
   * A directory really is a data directory of this engine if it has all the paths of one of these lists. The path of a
   * directory ends with a slash.
   */
  readonly signs: readonly (readonly string[])[]
  readonly dumper: Dumper
}
