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
  restore(request: RestoreRequest, context: RestoreContext): Async<Restored>
  /** Returns the restore in place that can be undone next. Fails with `not-found`. Absent if restores cannot be undone. */
  lastRestore?(): Async<UndoableRestore>
  /** Without a sandbox, a restore test restores to a folder and compares the files. */
  readonly sandbox?: Sandbox
  /** True if the guest is defined on its hypervisor. Absent for files, and for Proxmox guests, which are found by VMID. */
  guestExists?(): Async<boolean>
}

export interface RestoreCapabilities {
  /** True if a backup can be restored to a folder on this machine. */
  readonly toFolder: boolean
  /** True if a backup can be restored as a new guest next to the original. This is then the default. */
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
  /** Name of the new guest. By default, a deleted guest comes back as it was, and any other one as `NAME-restored`. */
  readonly as?: string
  /** The only file or folder that a restore in place overwrites. */
  readonly part?: BackupPart
  /** ID of an earlier restore in place. If it is set, that restore is undone, and the backup is not read. */
  readonly undo?: string
  /** Brings a guest back on a rebuilt cluster. `inPlace` must be false. */
  readonly recovery?: Recovery
}

/** Where a guest returns after a disaster. It stays stopped, and never replaces an existing guest. */
export interface Recovery {
  readonly vmid: number
  readonly node: string
  /** New names by old name. Storages and bridges that are not listed keep their names. */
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
  /** Directories are not counted. */
  readonly files: number
  readonly sizeBytes: number
}

/** A backup together with access to its data. */
export interface BackupData {
  readonly backup: Backup
  /** Contacts the destination, which a resumed restore may not need. Damage found while reading is recorded automatically. */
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
  /** The steps, for people. */
  readonly text: string
  readonly warnings: readonly string[]
  /** Set if data is overwritten. `name` has to be typed to confirm. */
  readonly confirmation?: {readonly question: string; readonly name?: string}
}

/** The state of a guest before it is overwritten. */
export interface OriginalState {
  readonly wasRunning: boolean
  /** The hypervisor's restore tasks that the guest already had. */
  readonly tasks: readonly string[]
  /** True if an interrupted restore of another backup has already changed the guest. */
  readonly isPartial?: boolean
}

/** What an attempt records, so that the next attempt can continue. */
export interface RestoreProgress {
  /** Recorded before anything is overwritten. A restore of another backup that replaces this one inherits it. */
  readonly before?: OriginalState
  /** Where the hypervisor keeps its temporary copy of the backup. The copy only exists once it is complete. */
  readonly staged?: string
  /** The result, recorded before the temporary copy is deleted. */
  readonly restored?: Restored
}

export interface RestoreContext {
  /** True if no user is waiting. An interrupted restore that has changed nothing is then undone instead of completed. */
  readonly isScheduled: boolean
  /** What earlier attempts recorded, including the last task passed to `onTask`. */
  readonly progress: RestoreProgress & {readonly task?: string}
  /** Adds to the recorded progress. */
  onProgress(progress: RestoreProgress): void
  /** Called with the hypervisor's restore task as soon as it has started. */
  onTask(task: string): void
  /** Decides how a guest is recovered, given the configuration in its archive. Without it, the request decides. */
  readonly placeGuest?: ((savedConfig: string) => Async<Recovery>) | undefined
}

/** The result of a restore. Each source adds its own fields for scripts, as plain JSON. */
export interface Restored {
  /** What was restored and where, for people. */
  readonly summary: string
  /** The settings of a guest that did not come back as they were saved. */
  readonly differences?: readonly Difference[]
  readonly warnings?: readonly string[]
}

/** `check-failed` always means that the replica is damaged. */
export interface RestoreFailure extends ReadFailure {
  /**
   * True if the original is now in neither its old nor its new state. False if it is certainly unchanged, even by earlier
   * attempts. Absent if this attempt changed nothing.
   */
  readonly isPartial?: boolean
}

/** Boots the backups of one guest for restore tests, isolated from the network and from the original. */
export interface Sandbox {
  /** Names the cluster or host. Sandboxes with the same scope list the same test guests. */
  readonly scope: string
  /** The form that the hypervisor restores without a transfer. Routine tests skip destinations that do not store it. */
  readonly form: PayloadForm
  /** Lists the test guests that the selected runs have left behind. */
  list(isSelected: (run: string) => boolean): Async<readonly TestGuest[]>
  /** Checks that a test guest could be examined, and inspects the original, which may be stopped or deleted. */
  prepare(): Async<Baseline>
  /** Creates a test guest and marks it with the run. Removes the incomplete guest if that fails. Marks failures with `notTestable` unless the backup may be their cause. */
  restore(run: string, data: BackupData, baseline: Baseline): Async<TestGuest>
}

/** What the original guest shows about the behaviour to expect from its test guest. */
export interface Baseline {
  /** The systemd units that have also failed in the original, as `FAILED_UNITS` prints them. */
  readonly failedUnits: readonly string[]
  /** Why no program can run in the guest: `its guest agent is off`. */
  readonly silent?: string
  /**
   * Absent if a shell runs in the original. `refused`: its guest agent answers, but runs no shell. `untried`: its guest agent
   * answers, but the login may not use it. `unknown`: the original could not be asked, so a silent test guest proves nothing.
   */
  readonly shell?: 'refused' | 'unknown' | 'untried'
  /** Set if the login may not run programs in the original, so that its failed units are unknown. */
  readonly isForbidden?: true
}

export interface TestGuest {
  readonly name: string
  /** For messages: `test-db (VM 900)`. */
  readonly label: string
  /** The devices, disks and folders of the host that the original has and this guest lacks, by their option names. */
  readonly lacks?: readonly string[]
  /** Fails with `refused` if the guest could still reach a network, a device or the data of others. */
  isolate(): Async<void>
  start(): Async<void>
  /** Watches a guest boot if no program can run in it, and describes what was seen. */
  watch(signal: AbortSignal): Async<string>
  /** Runs a shell script in the guest, and returns its output. */
  execute(script: string): Async<string>
  delete(): Async<void>
}
