import type {Difference} from '../../domain/backup/differences.js'
import type {Subtree} from '../programs/tar-subtree.js'
import type {Async, Payload, PayloadForm, ReadFailure} from './payload.js'
import type {Backup} from './selection.js'

/** Restores the data of one service. Callers decide by `capabilities` and `sandbox`, never by the kind of the service. */
export interface Restorer {
  readonly capabilities: RestoreCapabilities
  /** Checks a restore and describes it. Changes nothing, and does not read the data of the backup. */
  planRestore(request: RestoreRequest): Async<RestorePlan>
  /** Performs a restore, or completes an interrupted one. Fails with a `RestoreFailure`. */
  restore(request: RestoreRequest, context: RestoreContext): Async<RestoreResult>
  /** Returns the restore in place that can be undone next. Fails with `not-found`. Absent if restores cannot be undone. */
  lastRestore?(): Async<UndoableRestore>
  /** Boots backups for restore tests. Without a sandbox, a restore test restores to a folder and compares the files. */
  readonly sandbox?: Sandbox
  /** True if the guest is defined on its hypervisor. Absent for files, and for Proxmox guests, which are found by VMID. */
  guestExists?(): Async<boolean>
}

export interface RestoreCapabilities {
  /** True if a backup can be restored to a folder on this machine. */
  readonly toFolder: boolean
  /** True if a backup can be restored as a new guest next to the original, which is then the default way to restore. */
  readonly asNewGuest: boolean
  /** True if the backups are tar archives, whose files can be listed and restored one by one. */
  readonly hasFiles: boolean
  /** Set if a single file or folder can be restored in place. Otherwise, the restorer must not receive a `part`. */
  readonly partInPlace?: true
  /** Set if a complete restore in place starts the service, even if it was not running. */
  readonly startsService?: true
}

/** Where a backup is restored. Without `inPlace` and `target`, it becomes a new guest. Recorded runs use these field names. */
export interface RestoreTarget {
  /** True if the original is overwritten. */
  readonly inPlace: boolean
  /** Absolute path of a folder on this machine. */
  readonly target?: string
  /**
   * Name of the new guest. By default, a deleted guest gets its old name, and a clone of an existing guest is called
   * `NAME-restored`.
   */
  readonly as?: string
  /** The only file or folder that a restore in place overwrites. */
  readonly part?: BackupPart
  /** ID of an earlier restore in place to undo. No backup is read in that case. */
  readonly undo?: string
  /** Brings a guest back on a rebuilt cluster. `inPlace` must be false. */
  readonly recovery?: Recovery
}

/**
 * The placement of a guest that is restored after a disaster. The guest stays stopped, and never replaces an existing
 * guest.
 */
export interface Recovery {
  readonly vmid: number
  readonly node: string
  /** Maps old storage and bridge names to new ones. Names that are not listed stay the same. */
  readonly storages: Readonly<Record<string, string>>
  readonly bridges: Readonly<Record<string, string>>
  /** Configuration keys to drop, such as `usb0` or `mp1`. `lxc` stands for all raw LXC options. */
  readonly without: readonly string[]
}

export interface UndoableRestore extends Pick<RestoreTarget, 'part'> {
  readonly id: string
  readonly backup: Backup
}

/** One file or folder, as the file list of a replica describes it. */
export interface BackupPart extends Subtree {
  /** Number of files, not counting directories. */
  readonly files: number
  readonly sizeBytes: number
}

/** A backup together with access to its data. */
export interface BackupData {
  readonly backup: Backup
  /**
   * Opens the backup at its destination. A resumed restore may not need to call this. Damage found while reading is
   * recorded automatically.
   */
  open(): Async<Payload>
}

export interface RestoreRequest extends BackupData, RestoreTarget {
  /** True if the user chose exactly this backup. Only then may an unsigned or foreign backup overwrite files. */
  readonly isNamed: boolean
  /** True if an earlier attempt at the same restore did not finish, so that its leftovers may be overwritten. */
  readonly isResumed: boolean
}

export interface RestorePlan {
  /** The JSON output of `--dry-run`. */
  readonly preview: object
  /** The steps of the restore, as text to display. */
  readonly text: string
  readonly warnings: readonly string[]
  /** The confirmation prompt, if the restore overwrites data. The user has to type `name`. */
  readonly confirmation?: {readonly question: string; readonly name?: string}
}

/** The state of a guest before it is overwritten. */
export interface OriginalState {
  readonly wasRunning: boolean
  /** The hypervisor's restore tasks for this guest from before the current restore. */
  readonly tasks: readonly string[]
  /** True if an interrupted restore of another backup has already changed the guest. */
  readonly isPartial?: boolean
}

/** The progress that a restore records, so that it can be resumed after an interruption. */
export interface RestoreProgress {
  /**
   * The state of the guest before anything was overwritten. If a restore of another backup supersedes this one, it
   * inherits this state.
   */
  readonly before?: OriginalState
  /** Location of the hypervisor's temporary copy of the backup. The copy appears there only once it is complete. */
  readonly staged?: string
  /** The result of the restore, recorded before the temporary copy of the backup is deleted. */
  readonly restored?: RestoreResult
}

export interface RestoreContext {
  /**
   * True if the restore runs unattended. An interrupted restore that has changed nothing is then undone instead of
   * completed.
   */
  readonly isScheduled: boolean
  /** The progress of earlier attempts, including the last task passed to `onTask`. */
  readonly progress: RestoreProgress & {readonly task?: string}
  /** Merges new fields into the recorded progress of the restore. */
  onProgress(progress: RestoreProgress): void
  /** Called with the hypervisor's restore task as soon as it has started. */
  onTask(task: string): void
  /**
   * Chooses the placement of a recovered guest from the configuration in its archive. By default, the placement in the
   * request applies.
   */
  readonly placeGuest?: ((savedConfig: string) => Async<Recovery>) | undefined
}

/** The result of a restore. Each source adds its own fields for scripts, as plain JSON. */
export interface RestoreResult {
  /** A summary for the user of what was restored and where. */
  readonly summary: string
  /** The settings of a guest that did not come back as they were saved. */
  readonly differences?: readonly Difference[]
  readonly warnings?: readonly string[]
}

/** The failure of a restore. The kind `check-failed` always means that the replica is damaged. */
export interface RestoreFailure extends ReadFailure {
  /**
   * True if the original is now in neither its old nor its new state. False if it is certainly unchanged, even by earlier
   * attempts. Absent if this attempt changed nothing.
   */
  readonly isPartial?: boolean
}

/** Boots the backups of one guest for restore tests, isolated from the network and from the original. */
export interface Sandbox {
  /** Identifies the cluster or host. Sandboxes with the same scope list the same test guests. */
  readonly scope: string
  /**
   * The payload form that the hypervisor can restore without a transfer. Routine restore tests skip destinations that
   * lack this form.
   */
  readonly form: PayloadForm
  /** Lists the test guests that the selected runs have left behind. */
  list(isSelected: (run: string) => boolean): Async<readonly TestGuest[]>
  /** Checks that a test guest could be examined, and inspects the original, which may be stopped or deleted. */
  prepare(): Async<OriginalGuestFacts>
  /** Creates a test guest and marks it with the run. Removes the incomplete guest if that fails. Marks failures with `notTestable` unless the backup may be their cause. */
  restore(run: string, data: BackupData, baseline: OriginalGuestFacts): Async<TestGuest>
}

/** Facts about the original guest that tell a restore test what to expect from the test guest. */
export interface OriginalGuestFacts {
  /** The systemd units that have failed in the original guest too, as `FAILED_UNITS` prints them. */
  readonly failedUnits: readonly string[]
  /** Why no program can run in the guest: `its guest agent is off`. */
  readonly silent?: string
  /**
   * Why no shell ran in the original guest; absent if one did. `refused`: the guest agent answers, but runs no shell.
   * `untried`: the login may not use the guest agent. `unknown`: the original could not be queried, so an unresponsive
   * test guest proves nothing.
   */
  readonly shell?: 'refused' | 'unknown' | 'untried'
  /** Set if the login may not run programs in the original guest, so that its failed systemd units are unknown. */
  readonly isForbidden?: true
}

export interface TestGuest {
  readonly name: string
  /** The name of the test guest in messages, such as `test-db (VM 900)`. */
  readonly label: string
  /** Option names of the host devices, disks and folders that the original guest has and the test guest lacks. */
  readonly lacks?: readonly string[]
  /**
   * Isolates the test guest. Fails with `refused` if it could still reach a network, a device or data that is not its
   * own.
   */
  isolate(): Async<void>
  start(): Async<void>
  /** Observes the boot of a guest in which no program can run, and returns a description of the signs of life. */
  watch(signal: AbortSignal): Async<string>
  /** Runs a shell script in the guest, and returns its output. */
  execute(script: string): Async<string>
  delete(): Async<void>
}
