import type {Result, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {Metadata} from '../../core/drivers/metadata.js'
import type {PathSelection} from '../../core/drivers/path-selection.js'
import type {MisnamedImage, LeftStopped, SharedPath} from '../../core/drivers/restorer.js'
import type {Programs} from '../../core/programs/program.js'
import type {Component, ComposeMount} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {Receipt} from '../../core/state/catalog-records.js'
import type {ImageOf} from '../databases/restore.js'
import type {OnRedirected} from './redirection.js'

type Step = (service: ServiceSettings, programs: Programs) => Promise<Result<void, Failure>>

/** The steps that run before and after a restore in place writes the files. Each step is safe to repeat. */
export interface RestoreSteps {
  /** The paths that the restore replaces, as a map from the path in the backup to the current path on the host. */
  readonly roots: ReadonlyMap<string, string>
  /**
   * Paths in the backup that the restore skips. Subpaths that are listed in `roots` are still restored.
   */
  readonly kept?: readonly string[]
  /** More subpaths of `kept` to restore. Unlike a root, such a path is never reached through a symbolic link. */
  readonly lost?: readonly string[]
  /** Describes the data that the restore must skip, although it is wanted. */
  readonly problems?: readonly string[]
  readonly imageOf?: ImageOf
  readonly leftStopped?: LeftStopped | undefined
  /** Tells whether `stop` has anything to stop. */
  isRunning?(): ResultAsync<boolean, Failure>
  /** Stops everything that uses the paths to restore. */
  stop(): ResultAsync<void, Failure>
  /** Starts exactly what `stop` has stopped, after a restore that changed nothing. */
  resume?(): ResultAsync<unknown, Failure>
  /** Starts the restored service with the configuration from its backup. Returns warnings. */
  start(): ResultAsync<readonly Prose[], Failure>
}

/** The backed-up paths, and which of them a restore in place must keep. */
export interface StoredPaths {
  readonly storedPaths: readonly string[]
  readonly selection?: PathSelection | undefined
  /** The paths on the host that an interrupted restore has begun to replace. */
  readonly unfinished?: readonly string[] | undefined
}

/** What a restore in place would do, as far as that is known without reading the backup. */
export interface RestorePreview {
  /** The names of the containers that the restore would stop. */
  readonly stopped: readonly string[]
  readonly replaced: readonly string[]
  readonly warnings: readonly Prose[]
  /** See `RestorePlan.isPartial`. */
  readonly isPartial?: boolean
}

export interface Sharing {
  readonly shared: readonly SharedPath[]
  /** The paths that the service itself can write to. A database elsewhere belongs to another application. */
  readonly writable: readonly string[]
}

export interface MountUsage {
  readonly mounts: readonly ComposeMount[]
  /** See `Captured.retired`. */
  readonly retired: readonly string[]
}

/** Describes how one kind of service is backed up and restored as files. */
export interface ServiceFiles {
  /**
   * Returns the absolute paths to back up. Fails with `not-found` if one of them does not exist.
   * @param onRedirected receives each path that is left out, because a container may have redirected it
   */
  paths(
    service: ServiceSettings,
    programs: Programs,
    onRedirected?: OnRedirected,
  ): Promise<Result<readonly string[], Failure>>
  /**
   * Returns the folders and files that an in-place restore may write to. They come from the config file and the host,
   * never from the backup. By default, these are the paths that are backed up.
   */
  restorable?(service: ServiceSettings, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** Default backup paths that may be empty or disappear without causing a warning. */
  readonly optionalPaths?: readonly string[]
  /** Returns the paths at which the application sees other files than the backup reads. */
  hiddenPaths?(service: ServiceSettings, programs: Programs): ResultAsync<readonly PathProblem[], Failure>
  /** Returns what a restore needs besides the files, and the backup does not contain. */
  leftOut?(service: ServiceSettings, programs: Programs, isBackedUp: (path: string) => boolean): Promise<Component[]>
  /** Tells which Compose services use the paths. `earlier` has the earlier backups, newest first. */
  usage?(service: ServiceSettings, earlier: readonly Receipt[], programs: Programs): ResultAsync<MountUsage, Failure>
  /** Returns the IDs of the service's containers, which may be paused to copy files that keep changing. */
  readonly containers?: (service: ServiceSettings, programs: Programs) => ResultAsync<readonly string[], Failure>
  /** Returns warnings about data of the service that its file backup may miss. */
  warnings?(service: ServiceSettings, programs: Programs): Promise<readonly string[]>
  /**
   * True if restic may read the service's auto-detected paths directly from disk, instead of through tar. Paths listed
   * in `backup_paths` do not need this flag.
   */
  readonly allowsDirectRead?: boolean
  /**
   * True if the service's files are disk images. They are backed up as one stream instead of file by file, because disk
   * images change daily, so there would be no unchanged files to skip.
   */
  readonly hasDiskImages?: boolean
  /** Path of an SQLite database that the service always has. A backup without it is reported as a problem. */
  readonly database?: string
  /** Returns the error hint for a backup that contains files outside the folders that a restore may write to. */
  foreignHint?(service: ServiceSettings): string
  /**
   * Returns the working directory for the `pre` and `post` backup hooks, or the path of a file in that directory.
   * Default: the user's home folder.
   */
  hookFolder?(service: ServiceSettings): string | undefined
  /** Pauses writes to the service's files during the backup. `thaw` always runs afterwards, even if `freeze` failed. */
  readonly freeze?: Step
  readonly thaw?: Step
  /**
   * Exports the service's data into an empty folder, which is then backed up. Used for services whose files cannot be
   * read directly. Returns warnings.
   */
  write?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<readonly string[], Failure>>
  /** Restores the service from a folder with its exported files. This is the counterpart of the `write` method. */
  putBack?(service: ServiceSettings, folder: string, programs: Programs): Promise<Result<void, Failure>>
  /**
   * Returns metadata files that describe the service, by file name. They are stored in the backup's `METADATA_FOLDER`.
   */
  describe?(service: ServiceSettings, programs: Programs): ResultAsync<ReadonlyMap<string, string>, Failure>
  /**
   * Prepares an in-place restore from the backup's metadata, without stopping or overwriting anything. Takes precedence
   * over the `restorable` method.
   */
  prepareRestore?(
    service: ServiceSettings,
    backup: StoredPaths & {readonly metadata: Metadata},
    programs: Programs,
  ): ResultAsync<RestoreSteps, Failure>
  /** Returns a preview of an in-place restore, such as the containers that it would stop. Changes nothing. */
  previewRestore?(
    service: ServiceSettings,
    backup: StoredPaths & {readonly components: readonly Component[]},
    programs: Programs,
  ): ResultAsync<RestorePreview, Failure>
  /** Finds the parts of `paths` that other applications write to. */
  sharing?(service: ServiceSettings, paths: readonly string[], programs: Programs): ResultAsync<Sharing, Failure>
  /** Implements `Restorer.misnamedImages`. */
  readonly misnamedImages?: (
    service: ServiceSettings,
    known: readonly MisnamedImage[],
    programs: Programs,
  ) => ResultAsync<readonly MisnamedImage[], Failure>
  /**
   * Stops the service before an in-place restore, and returns a function that starts it again. Used only if the service
   * type has no `prepareRestore` method.
   */
  stop?(service: ServiceSettings, programs: Programs): Promise<Result<RestoreSteps['start'], Failure>>
  /** Tells whether `stop` has anything to stop. */
  isRunning?(service: ServiceSettings, programs: Programs): ResultAsync<boolean, Failure>
  /** True if the application cannot use its files without their owners, so that a restore must not go on without. */
  readonly needsOwners?: boolean
  /** A warning to show before the user confirms a restore in place. */
  readonly inPlaceWarning?: string
  /** Fails if an in-place restore is not possible on this host. */
  readonly checkInPlace?: Step
  /** Steps that run before and after a restore in place. */
  readonly beforeRestore?: Step
  readonly afterRestore?: Step
}

/** A problem of the component that contains `path`. */
export interface PathProblem extends Required<Pick<Component, 'problem' | 'remedy'>> {
  readonly path: string
}
