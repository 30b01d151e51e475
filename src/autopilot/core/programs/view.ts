import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {RemoteHost} from './remote-host.js'

/** All files of a service: its real paths, and what a backup skips below them. */
export interface ServiceTree {
  readonly paths: readonly string[]
  /** Exclude patterns from the config file. */
  readonly exclude: readonly string[]
  /** Exact paths to leave out of the backup, such as the backup folders and the signing key. */
  readonly excludedPaths: readonly string[]
}

/**
 * A mount namespace on the host of a Docker service. In it, no link and no device works in the service's folders, or in
 * the writable mounts of any container around them. All paths stay the same. See `Programs.inView`.
 */
export interface ViewFor<Runner> {
  readonly host: RemoteHost | undefined
  /**
   * Returns the command prefix that runs a program in the view, which is made if necessary. It is empty if the login
   * cannot make one. Fails with `refused` if a folder cannot be protected, and like `Programs.run`.
   * @param programs the runner of that program, for its time limit and its signal
   */
  enter(programs: Runner): ResultAsync<readonly string[], Failure>
  /** Protects more paths from now on, such as those of an old backup. They need not exist. */
  cover(paths: readonly string[]): void
  /** Protects the writable mounts on the way to a folder that is not the service's, but to which a restore writes. */
  coverTarget(folder: string): void
  /**
   * Like `cover`, for all files of the service, which saves the search for them. Returns a warning with its remedy if
   * a container can still redirect their reading. Fails like `enter`.
   */
  coverTree(tree: ServiceTree, programs: Runner): ResultAsync<ReadonlyMap<string, Prose | undefined>, Failure>
  /** Releases the mounts. The next program gets a new view, with the containers that exist then. */
  close(): Promise<void>
}
