import type {ResultAsync} from 'neverthrow'
import type {Difference} from '../../../domain/backup/differences.js'
import type {VolumeFate} from '../../../domain/backup/volume-fates.js'
import type {Failure} from '../../../domain/failure.js'
import type {NamedCheck} from '../../../domain/restore-test/check.js'
import type {BackupTest} from '../../../domain/restore-test/result.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {Subtree} from '../programs/tar-subtree.js'
import type {Backup, FileEntry} from '../state/catalog-records.js'
import type {PathSelection} from './path-selection.js'
import type {Payload, PayloadForm, ReadFailure} from './payload.js'

/**
 * Restores the data of one service. To find out what is supported, callers check `capabilities` and `sandbox` instead
 * of the service type.
 */
export interface Restorer {
  readonly capabilities: RestoreCapabilities
  /** Checks a restore and describes it. Changes nothing, and does not read the data of the backup. */
  planRestore(request: RestoreRequest): ResultAsync<RestorePlan, Failure>
  /** Performs a restore, or completes an interrupted one. Fails with a `RestoreFailure`. */
  restore(request: RestoreRequest, context: RestoreContext): ResultAsync<RestoreResult, Failure>
  /**
   * Returns the latest in-place restore that can be undone. Fails with `not-found` if there is none. This method is
   * absent if the service type cannot undo restores.
   */
  lastRestore?(): ResultAsync<UndoableRestore, Failure>
  /** Finds the paths that other applications write to, among those of a backup. Default: the service's current paths. */
  sharedPaths?(backup?: Backup): ResultAsync<readonly SharedPath[], Failure>
  /**
   * Lists the containers whose definition names another image than the one that they run.
   * @param known an earlier result. It still holds for a container that was removed, if its definition is unchanged.
   */
  misnamedImages?(known: readonly MisnamedImage[]): ResultAsync<readonly MisnamedImage[], Failure>
  /**
   * Finds the folders to which a restore could not write, by creating and deleting a file there.
   * @param scope `owners` checks only whether a login other than root could restore the owners of the files
   */
  obstacles?(scope: 'all' | 'owners'): ResultAsync<readonly RestoreObstacle[], Failure>
  /**
   * Boots backups in isolation for restore tests. If absent, a restore test only restores to a folder and compares the
   * files.
   */
  readonly sandbox?: Sandbox
  /** Takes the place of `sandbox` for Proxmox guests. */
  readonly tester?: GuestTester
  /**
   * True if the guest still exists on its hypervisor. For libvirt, its backed-up disk files must exist too. Implemented
   * only for non-Proxmox guests.
   */
  guestExists?(backup: Backup): ResultAsync<boolean, Failure>
}

/** A backed-up folder or volume to which another application can write. */
export interface SharedPath {
  readonly path: string
  /** The names of the other containers, running or not. */
  readonly writers: readonly string[]
  /** The file or data directory of a database that the service has there. */
  readonly database?: string | undefined
}

/** A folder in which a restore cannot create files, or cannot give them their owners. */
export interface RestoreObstacle {
  /** Set if a restore would go ahead, and give the files to the login. */
  readonly isOptional?: true
  readonly path: string
  /** A clause, such as `this login cannot create files`. */
  readonly reason: string
  readonly advice: Prose
  /** True for a user with rootless Docker, whose restores go ahead without owners. */
  readonly isRootless: boolean
}

export interface RestoreCapabilities {
  /** True if a backup can be restored to a folder on this machine. */
  readonly toFolder: boolean
  /** True if a backup can be restored as a new guest next to the original. If so, restores do this by default. */
  readonly asNewGuest: boolean
  /** True if the backups are tar archives, whose files can be listed and restored one by one. */
  readonly hasFiles: boolean
  /**
   * Set if a single file or folder can be restored in place. Otherwise, an in-place restore must cover the whole
   * backup.
   */
  readonly partInPlace?: true
  /**
   * Set if an in-place restore of the whole backup always starts the service, even if the service was stopped before.
   */
  readonly startsService?: true
}

/**
 * Where a backup is restored. Without `inPlace`, `missing` and `target`, it is restored as a new guest. These field
 * names are stored in the run history, so do not rename them.
 */
export interface RestoreTarget {
  /** True if the restore overwrites the original guest or files. */
  readonly inPlace: boolean
  /** Absolute path of a folder on this machine, or `HOST:DIR` on the service's host. See `resolveTarget`. */
  readonly target?: string
  /**
   * Name of the new guest. By default, a deleted guest gets its old name, and a clone of an existing guest is called
   * `NAME-restored`.
   */
  readonly as?: string
  /** Limits a restore in place or to `HOST:DIR` to this file or folder. */
  readonly part?: BackupPart
  /**
   * Puts back the missing files at or below these absolute paths of the backup, and changes nothing that exists. `['/']`
   * selects the whole backup. Needs the capability `partInPlace`, and `inPlace` must be false.
   */
  readonly missing?: readonly string[]
  /** Keeps some paths during a restore in place. Needs the capability `partInPlace`. */
  readonly selection?: PathSelection
  /** True to restore files although the disk that usually holds them is not mounted. */
  readonly allowsOtherDisk?: boolean
  /** True to overwrite a Proxmox guest without backing it up first. */
  readonly skipsSafetyCopy?: boolean
  /** True to restore although the data does not fit on a thin storage, or on the disk of `target`. */
  readonly overcommit?: boolean
  /** The ID of an earlier in-place restore to undo. If this is set, no backup is read. */
  readonly undo?: string
  /** Set when a guest is restored to a rebuilt cluster after a disaster. `inPlace` must then be false. */
  readonly recovery?: Recovery
}

/**
 * The VMID, node, storages and bridges for a guest that is restored after a disaster. The guest is not started, and
 * never replaces an existing guest.
 */
export interface Recovery {
  readonly vmid: number
  readonly node: string
  /** Maps old storage and bridge names to new ones. Names that are not listed stay the same. */
  readonly storages: Readonly<Record<string, string>>
  readonly bridges: Readonly<Record<string, string>>
  /** Configuration keys to drop, such as `usb0` or `mp1`. `lxc` stands for all risky raw LXC options. */
  readonly without: readonly string[]
}

export interface UndoableRestore extends Pick<RestoreTarget, 'part'> {
  readonly id: string
  readonly backup: Backup
}

/** A path inside a backup, with the number and total size of the files that it covers. */
export interface BackupPart extends Subtree {
  /** Number of files, not counting directories. */
  readonly files: number
  readonly sizeBytes: number
}

/** The files that a restore with `missing` would put back, or has put back. */
export interface MissingFiles {
  /** Number of files, not counting directories. */
  readonly files: number
  /** Where the files belong, largest group first. */
  readonly folders: readonly MissingFolder[]
  /** Number of existing files whose size, modification time or type differs from the backup. */
  readonly differing: number
  /** Number of files that do not come back, because they exist at another path. */
  readonly moved?: number
  /** Only in a plan: the number of files that may be missing, because the file list lacks their exact names. */
  readonly unknown?: number
  /** Describes the requested data that is missing but does not come back, such as a database. */
  readonly problems: readonly Prose[]
  /** Describes the stores that were left alone, because they lack only files that they have replaced. */
  readonly tidied?: readonly Prose[]
}

export interface MissingFolder {
  /** Absolute path in the backup. It is the path of a file if nothing around that file was requested. */
  readonly path: string
  readonly files: number
}

/** A backup and a function that opens its data. */
export interface BackupData {
  readonly backup: Backup
  /**
   * Opens the backup at its destination, and records any damage found while reading it. A resumed restore may skip this
   * call if it no longer needs the backup's data.
   */
  open(): ResultAsync<Payload, Failure>
}

export interface RestoreRequest extends BackupData, RestoreTarget {
  /**
   * True if the user chose this backup by its ID. That is required to overwrite files from an unsigned backup, or from
   * one that another installation made.
   */
  readonly isNamed: boolean
  /** True if an earlier attempt at the same restore did not finish, so that its leftovers may be overwritten. */
  readonly isResumed: boolean
  /** True if the plan of an in-place restore should name the files that would change, which takes a scan. */
  readonly listsChanges?: boolean
  /** Formats a time in the plan. Default: in this machine's time zone. */
  readonly timeText?: ((timeMs: number) => string) | undefined
}

/** The fields of `--dry-run`. Each platform has some of them, and Proxmox VE has those of `backup restore`. */
interface PlatformPreview extends Omit<RestoreResult, 'summary'> {
  readonly service?: string
  /** The copy that the backup is read from. */
  readonly from?: string
  readonly files?: number
  readonly sizeBytes?: number
  readonly guest?: string
  readonly inPlace?: boolean
  readonly as?: string
  readonly host?: string
  readonly folder?: string
  /** What an in-place restore stops, and the paths that it replaces. */
  readonly stopped?: readonly string[]
  readonly replaced?: readonly string[]
  readonly changedFiles?: readonly string[]
  readonly addedFiles?: readonly string[]
}

export interface RestorePlan {
  /** The JSON output of `--dry-run`. */
  readonly preview: PlatformPreview
  /** The steps of the restore, as text to display. */
  readonly text: Prose
  readonly warnings: readonly Prose[]
  /** True if wanted data would not come back. The warnings name it. */
  readonly isPartial?: boolean
  /** Set if the request has `missing`. */
  readonly missing?: MissingFiles
  /** Each file and directory that a request with `missing` would put back, by its path in the backup. */
  readonly missingEntries?: Iterable<FileEntry>
  /**
   * The confirmation prompt, if the restore overwrites or endangers data. The user has to type `name`. `alternative`
   * names a safer command.
   */
  readonly confirmation?: {readonly question: string; readonly name?: string; readonly alternative?: Prose}
}

/** The state of a guest before it is overwritten. */
export interface OriginalState {
  readonly wasRunning: boolean
  /**
   * The IDs of earlier restore tasks for this guest on the hypervisor. They are recorded so that none is mistaken for
   * the task of the current restore.
   */
  readonly tasks: readonly string[]
  /**
   * True if the guest is already partly overwritten, because an earlier restore of a different backup was interrupted.
   */
  readonly isPartial?: boolean
}

/** The progress that a restore records, so that it can be resumed after an interruption. */
export interface RestoreProgress {
  /**
   * The guest's state before the first restore attempt, such as whether it was running. A retry needs the saved value,
   * because the first attempt may have stopped the guest.
   */
  readonly before?: OriginalState
  /** What the restore of a Proxmox guest does to its volumes. That cannot be read again once its task has begun. */
  readonly volumes?: readonly VolumeFate[]
  /** Location of the hypervisor's temporary copy of the backup. The copy appears there only once it is complete. */
  readonly staged?: string
  /**
   * The result of the restore. It is saved before cleanup starts, so that it survives an interruption during cleanup.
   */
  readonly restored?: RestoreResult
}

export interface RestoreContext {
  /**
   * True if the restore runs unattended. If such a restore is interrupted before it has overwritten anything, it is
   * rolled back instead of resumed.
   */
  readonly isScheduled: boolean
  /**
   * The progress that earlier attempts at this restore have recorded, including the ID of their last hypervisor task.
   */
  readonly progress: RestoreProgress & {readonly task?: string}
  /** Merges new fields into the recorded progress of the restore. */
  onProgress(progress: RestoreProgress): void
  /** Called with the ID of the hypervisor's restore task as soon as that task has started. */
  onTask(task: string): void
  /**
   * Chooses a guest's node, storages and bridges during disaster recovery, given its backed-up configuration. If this
   * callback is omitted, the restore request supplies them.
   */
  readonly placeGuest?: ((savedConfig: string) => ResultAsync<Recovery, Failure>) | undefined
}

/** The result of a restore. Each service type adds its own fields for scripts, as plain JSON. */
export interface RestoreResult {
  /** A summary for the user of what was restored and where. */
  readonly summary: Prose
  /** ID and ISO 8601 time of the restored backup. A Proxmox restore has the time in `source`. */
  readonly backup?: string
  readonly time?: string
  readonly source?: {readonly time: string}
  /** The backup of a Proxmox guest from just before it was overwritten. */
  readonly safetyCopy?: {readonly time: string}
  /**
   * The folder that files were restored to, or `/` if all of them were restored in place. `path` is set if only that
   * file or folder was restored.
   */
  readonly target?: string
  readonly path?: string
  /** The folders and volumes that a recovery or a rollback has left as they were. */
  readonly kept?: readonly string[]
  /** The files that came back, if the request had `missing`. */
  readonly missing?: MissingFiles
  readonly undoCommand?: Prose
  /** ID of the in-place restore that this one has undone. */
  readonly undone?: string
  /** The restored guest. */
  readonly name?: string
  readonly vmid?: number
  readonly node?: string
  /** The settings in which the restored guest differs from its backup. */
  readonly differences?: readonly Difference[]
  readonly warnings?: readonly Prose[]
  /** The warnings about wanted data that a restore in place has skipped. Absent if there are none. */
  readonly problems?: readonly Prose[]
  /** Set if some files could not get their owners. A warning has the details. */
  readonly lacksOwners?: true
  /** Set if `all` or `some` of the containers stay stopped, because their owner had stopped them before the restore. */
  readonly leftStopped?: LeftStopped
}

/** The failure of a restore. The kind `check-failed` always means that the backup is damaged. */
export interface RestoreFailure extends ReadFailure {
  /**
   * Whether the failed restore has changed the service.
   * - `true`: the service is partly overwritten.
   * - `false`: neither this attempt nor an earlier one has changed it.
   * - absent: this attempt changed nothing, but an earlier one may have.
   */
  readonly isPartial?: boolean
}

/** Options of `backup test` that replace the settings of the config file. */
export interface TestOverrides {
  readonly node?: string
  readonly storage?: string
  readonly pool?: string
  readonly acceptedKeys?: readonly string[]
  readonly bandwidthKib?: number
  readonly memoryCeiling?: number
  /** Shell commands that run after the health checks. */
  readonly checks?: readonly string[]
  readonly keep?: boolean
  readonly full?: boolean
  readonly bootTimeoutMs?: number
  /** The time limit for each task, such as the restore. */
  readonly timeoutMs?: number
}

export interface GuestTestRequest extends BackupData {
  readonly checks: readonly NamedCheck[]
  readonly run: string
  readonly signal: AbortSignal
  readonly overrides?: TestOverrides | undefined
}

export type LeftoverGuest = Pick<TestGuest, 'delete' | 'name'>

/** Tests the backups of one Proxmox guest. */
export interface GuestTester extends Pick<Sandbox, 'form' | 'list' | 'scope'> {
  /** Fails only if the test cannot begin, for example because the backup cannot be sent to the cluster. */
  test(request: GuestTestRequest): ResultAsync<BackupTest, Failure>
}

/** Boots the backups of one guest for restore tests, isolated from the network and from the original. */
export interface Sandbox {
  /**
   * Identifies the cluster or host that runs the test guests. Many services can share it, so cleanup uses this ID to
   * avoid searching it twice.
   */
  readonly scope: string
  /**
   * The kind of backup data that the hypervisor can restore without an upload, such as a volume on a Proxmox storage.
   * Routine restore tests use only destinations that provide it.
   */
  readonly form: PayloadForm
  /** Lists the temporary guests left over from the selected restore test runs. */
  list(isSelected: (run: string) => boolean): ResultAsync<readonly LeftoverGuest[], Failure>
  /**
   * Checks that a restore test is possible, and collects facts about the original guest for comparison with the test
   * guest. Also works if the original is stopped or deleted.
   */
  prepare(): ResultAsync<OriginalGuestFacts, Failure>
  /**
   * Restores a backup as a test guest, labeled with the run ID. If that fails, the incomplete guest is removed.
   * Failures that cannot be the backup's fault are marked with `notTestable`.
   */
  restore(run: string, data: BackupData, baseline: OriginalGuestFacts): ResultAsync<TestGuest, Failure>
}

/** Facts about the original guest. A restore test uses them to decide what should work in the restored guest. */
export interface OriginalGuestFacts {
  /** Why commands cannot be run inside the guest, for example: `its guest agent is off`. */
  readonly silent?: string
  /**
   * Why a trial shell command could not run in the original guest before the restore test.
   * - `refused`: the guest agent responds, but does not run a shell.
   * - `unknown`: the guest could not be queried.
   */
  readonly shell?: 'refused' | 'unknown'
}

export interface TestGuest {
  readonly name: string
  /** The name of the test guest in messages, such as `test-db (VM 900)`. */
  readonly label: string
  /**
   * Isolates the test guest. Fails with `refused` if it could still reach a network, a device or data that is not its
   * own.
   * @param warn is told about unknown settings that were removed or kept
   */
  isolate(warn?: (text: string) => void): ResultAsync<void, Failure>
  start(): ResultAsync<void, Failure>
  /**
   * Waits for evidence that the test guest has booted, and describes it. Used for VMs in which
   * commands cannot be run.
   */
  watch(signal: AbortSignal): ResultAsync<string, Failure>
  /** Runs a shell script in the guest, and returns its output. */
  execute(script: string): ResultAsync<string, Failure>
  delete(): ResultAsync<void, Failure>
}

/** How many containers of a service a restore does not start, because their owner had stopped them. */
export type LeftStopped = 'all' | 'some'

/** A container that would get another version of its image if its owner recreated it. */
export interface MisnamedImage {
  /** The Compose service, or the container. */
  readonly part: string
  /** The image name in its definition. */
  readonly named: string
  /** A name of the image that it runs. */
  readonly running: string
  /** What to edit, such as `line 3 of /srv/shop/compose.yaml`. */
  readonly place: string
}
