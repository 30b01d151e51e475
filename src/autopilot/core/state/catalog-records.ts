import type {AuditCode} from '../../../domain/audit/codes.js'
import type {Fault} from '../../../domain/audit/finding.js'
import type {Finding} from '../../../domain/finding.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {ArchivedFile} from '../programs/tar.js'
import type {Component} from '../settings/component.js'
import {isExternalRun} from '../settings/run.js'

/**
 * The identifying details of a backup, which are known when it starts. They are the same for all copies of the backup.
 */
export interface Label {
  /** ID of the run that made the backup. It identifies the backup across destinations. */
  readonly run: string
  /**
   * When the backup was made, in ms since 1970. For a backup on a Proxmox storage, the time comes from the node's
   * clock.
   */
  readonly time: number
  /** Path of the config file that the service belongs to. Absent for guests. */
  readonly configFile?: string
  /** Host name of the machine that made the backup. */
  readonly computer?: string
  /** Host of the backed-up files: `root@nas` or `localhost`. */
  readonly host?: string
}

/**
 * Describes the contents of a backup and the problems found in it. It is signed and stored with every copy of the
 * backup.
 */
export interface Summary {
  readonly components?: readonly Component[]
  /** Warnings from tar, restic, vzdump or a plugin. */
  readonly warnings?: readonly string[]
  /**
   * The problems and notices that were open when the backup was made. Some of them, such as data loss, block the
   * pruning of older backups. They are saved with the backup in case the state database is lost.
   */
  readonly findings?: readonly FindingRecord[]
  /**
   * The older backups that this backup was compared with, to detect files that disappear gradually. The retention
   * policy must not delete these older backups.
   */
  readonly baselines?: readonly Hold[]
  /** The backups that the user had protected or released. They are saved here in case the state folder is lost. */
  readonly protections?: readonly Protection[]
}

/** A use of `backup protect`. The latest one for a run counts, so old metadata cannot undo a release. */
export interface Protection {
  /** The stored name of the service. Only the metadata of a recovery bundle has it, because that lists all services. */
  readonly service?: string
  readonly run: string
  /** When the user made the change, in ms since 1970. */
  readonly at: number
  readonly isProtected: boolean
}

/** The metadata of one backup at one destination. It is written once when the backup is stored, and never updated. */
export interface Receipt extends Label, Summary {
  /** The backup's ID at its destination: an archive name, a restic snapshot ID or a Proxmox volume ID. */
  readonly id: string
  /** Size of the backed-up data. This is the uncompressed size, if known. */
  readonly sizeBytes: number
  /** Size of the archive file. Absent in a deduplicating repository, where backups share their data. */
  readonly storedBytes?: number
  /** Size of the data that the repository did not have yet, before compression. Absent for archives. */
  readonly addedBytes?: number
  /** SHA-256 of the archive file, or the snapshot ID. Absent if the destination cannot compute one. */
  readonly checksum?: string
  /**
   * The backup's signature, used to detect that a different backup was later stored under the same ID. Recorded only
   * for destinations that assign backup IDs themselves.
   */
  readonly signature?: string
  /**
   * The original file name and notes of a guest backup on its Proxmox storage. Set only for copies of such a backup.
   */
  readonly volume?: string
  readonly notes?: string
}

/** Checks the field names of an object that is spread into a receipt, which TypeScript would not do by itself. */
export type ReceiptFields = {readonly [Field in keyof Receipt]?: Receipt[Field] | undefined}

/** True if a read-only login recorded the guest backup, so that only its ID and time are known. */
export function isPlaceholder({run, sizeBytes}: Receipt): boolean {
  return sizeBytes === 0 && isExternalRun(run)
}

export interface Damage {
  /**
   * A sentence that names the backup and describes its damage, for example: `2026-01-31T03-30-00Z.tar.zst has 10 bytes
   * instead of 4096`.
   */
  readonly message: string
  /**
   * Set if the repository is damaged, but it is not known whether this backup is affected. Restoring the backup is
   * still allowed.
   */
  readonly isUncertain?: true
  /**
   * Set if the data was already wrong when it was stored, so the destination's checksums still match. Later incremental
   * backups can inherit this damage. Only the observation `restored` clears it.
   */
  readonly isStoredWrong?: true
}

/** The measured size and checksum of a stored backup, to compare with the values recorded when it was made. */
export interface Measurement {
  /** Absent if the size says nothing about the backup's integrity. */
  readonly sizeBytes?: number | undefined
  readonly checksum?: string | undefined
  /**
   * A value that changes whenever the stored backup is modified, for example its size combined with its ctime. Absent
   * if the destination cannot provide one.
   */
  readonly fingerprint?: string | undefined
}

/** The result of verifying a backup by reading it from its destination. */
export type ReadResult = ({readonly kind: 'read'} & Measurement) | ({readonly kind: 'damaged'} & Damage)

/**
 * The result of one check of a stored backup. The `verdict` function combines these results to decide whether the
 * backup is ok.
 */
export type Observation = {readonly at: number} & (
  | ReadResult
  /** The backup appeared in the destination's listing. Its data was not read. */
  | ({readonly kind: 'listed'; readonly damage?: Damage | undefined} & Measurement)
  /** The backup did not appear in the destination's listing. */
  | {readonly kind: 'missing'}
  /** The backup has passed a restore test, which refutes earlier damage with `isStoredWrong`. */
  | {readonly kind: 'restored'}
  /** The latest successful listing of the destination's backups. `unread` is `UnreadData.reason`. */
  | {readonly kind: 'scanned'; readonly unread?: string | undefined}
  /**
   * The latest attempt to list the destination failed. `isOffline` means that the only cause was a disconnected disk or
   * an unreachable server.
   */
  | {readonly kind: 'scan-failed'; readonly message: string; readonly isOffline: boolean}
)

/** One backup at one destination, with its verification results, oldest first. */
export interface Replica {
  readonly receipt: Receipt
  readonly observations: readonly Observation[]
  /** Identifies the stored file or snapshot, to detect two destinations that are really the same storage. */
  readonly objectId?: string | undefined
  /**
   * Who has protected the backup from deletion at the destination: the autopilot (`hold`) or someone else (`user`).
   * Absent if it is not protected.
   */
  readonly protection?: 'hold' | 'user' | undefined
  /** See `Listed.stamp`. */
  readonly stamp?: string | undefined
  /** See `Listed.isExternal`. */
  readonly isExternal?: true | undefined
  /** See `Listed.serverVerification`. */
  readonly serverVerification?: 'done' | 'pending' | undefined
  /** Set if the user has acknowledged that the backup is damaged. */
  readonly isAcknowledged?: true | undefined
}

/**
 * Identifies a backup that the retention policy must not delete. At a destination that has no copy of this backup, the
 * closest earlier backup is protected instead.
 */
export type Hold = Pick<Label, 'run' | 'time'>

export const FINDING_CODES = [
  // Problems found by comparing a new backup with earlier ones.
  'component-empty',
  'component-excluded',
  'component-missing',
  'component-problem',
  'files-lost',
  'files-corrupted',
  'guest-replaced',
  'rows-lost',
  'size-dropped',
  'source-warning',
  // Left by a recovery that used an older backup.
  'backup-bypassed',
  // Left by a notice that has ended by itself.
  'hold-expired',
  // Problems found by loading a database dump.
  'dump-not-loadable',
  // Left by a restore test that had no space for all files.
  'test-unconfirmed',
  // Problems with a backup destination.
  'backup-too-old',
  'bundle-missing',
  'history-deleted',
  'installation-cloned',
  'low-space',
  'not-immutable',
  'prune-failed',
  'replica-damaged',
  'shared-disk',
  'slow-read-back',
  'storage-setting',
  // Problems with the settings of a service.
  'exclude-pattern',
  'job-setting',
  'part-unsaved',
  // Problems with a host.
  'data-uncovered',
  // Problems with the permissions that a restore needs.
  'not-restorable',
  'owners-not-restorable',
  'access-missing',
  // Problems with exporting the cluster's configuration.
  'export-failed',
  // Problems and warnings of the backup audit.
  'audit',
  'taken-over',
  'pool-hidden',
  // Found inside a running guest.
  'guest-disk-full',
] as const
export type FindingCode = (typeof FINDING_CODES)[number]

/**
 * A finding that has not been saved or given an ID yet. Only one finding with a given code can be open per subject.
 */
export interface FindingDraft extends Finding<FindingCode> {
  /** Set on a notice if half of the service is affected. Its alert is then critical, and the service is not ok. */
  readonly isCritical?: true
  /** Set on a notice that has returned soon after it ended. It sends no second alert. */
  readonly isRepeat?: true
  /**
   * What the user should do about the problem. Do not include the command to acknowledge it, which is appended later.
   */
  readonly advice: Prose
  readonly holds?: readonly Hold[]
  /** How the user can declare the cause intended. Absent if no setting can. */
  readonly ignore?: IgnoreRule
  /** How many files of a folder were affected, and how. Absent in receipts. */
  readonly loss?: {readonly files: number; readonly how: 'deleted or overwritten' | 'lost' | 'overwritten'}
  /** Set for the code `audit`. */
  readonly audit?: AuditDetails
  /** Set for the code `guest-disk-full`. A guest outside the config file has no `service`. */
  readonly guestDisk?: {
    readonly vmid: number
    readonly name: string
    readonly mountpoint: string
    readonly service?: string
  }
}

/** An entry for one of a service's lists in the config file, which `autopilot ignore` writes. */
export interface IgnoreRule {
  readonly setting: 'not_backed_up' | 'volatile'
  /** The path or component that the finding is about. It comes from a backup, so it is untrusted and not a pattern. */
  readonly subject: string
  /** The nearest parent folder that still exists. Set if `subject` was deleted, so that ignoring it would be useless. */
  readonly parent?: string
}

interface AuditDetails {
  /** The code of the worst fault. */
  readonly code: AuditCode
  /** The ID of the Proxmox backup job that fails or does not run. */
  readonly job?: string
  /** The names of the nodes, storages and locks whose problem would explain all faults, such as `node pve2`. */
  readonly outages?: readonly string[]
  readonly faults: readonly AuditedFault[]
}

/** The part of an audit finding that concerns one guest, or a job as a whole. */
export interface AuditedFault extends Pick<Fault, 'code' | 'isOmission' | 'paths' | 'reason' | 'severity' | 'volume'> {
  readonly vmid?: number
  readonly service?: string
  /** True if the service gets no new backups because of this fault. */
  readonly stopsBackups: boolean
  /** True if the fault shows in the status, but sends no alert. */
  readonly isSilent?: boolean
}

/** A problem, notice or warning that is reported to the user. */
export interface StoredFinding extends FindingDraft {
  /** The ID of the reported problem: six hex digits. */
  readonly id: string
  readonly service: string
  /** Name of the backup destination that the problem is about, if any. */
  readonly destination?: string
  /** When the problem was first reported, in ms since 1970. */
  readonly openedAt: number
  /** When the user acknowledged the notice. It then holds no backups. Only a notice can be acknowledged. */
  readonly acknowledgedAt?: number
}

/** A finding as receipts and the state database spell it. Receipts are signed, so these names cannot change. */
export interface FindingRecord extends Omit<StoredFinding, 'advice' | 'code'> {
  readonly kind: FindingCode
  readonly nextStep: Prose
}

/** Returns a finding for a receipt, which holds plain text and no `loss`. */
export function toRecord({advice, code, loss: _, ...rest}: StoredFinding): FindingRecord {
  return {...rest, kind: code, nextStep: String(advice)}
}

export function fromRecord({kind, nextStep, ...rest}: FindingRecord): StoredFinding {
  return {...rest, code: kind, advice: nextStep}
}

/** A file in a backup, as tar lists it. Entries from restic's index have no `sha256`. */
export type FileEntry = ArchivedFile

/** A stored backup, as users see it in lists and choose it for a restore. */
export interface Backup extends Receipt {
  readonly service: string
  readonly state: Condition
  /** Why the backup is not ok. */
  readonly reason?: string
  /** The origin of a backup that does not belong to this service: `another computer (attic)`, `former VM 101`. */
  readonly from?: string
  /** The name of the destination that stores this backup. Set only if the backup is a copy. */
  readonly place?: string
  /** Set for a snapshot that the owner made with restic itself: the paths that it names. It is not in the catalog. */
  readonly externalPaths?: readonly string[]
  /** Set if the backup's repository is damaged, but the backup itself might be intact. */
  readonly mayBeIntact?: true
  /** Set if there is no proof of who made the backup, so it could be forged. Such a backup is never `ok`. */
  readonly isUnauthenticated?: true
  /** Set if the backup is unauthenticated specifically because it has no valid signature. */
  readonly isUnsigned?: true
  /**
   * The reasons why this backup must not be pruned. Each is one of:
   * - the ID of a reported problem, such as lost files
   * - `baseline`: the backup is a reference for detecting gradual data loss
   * - `protected`: the user has protected it
   */
  readonly heldBy?: readonly string[]
}

/** A backup of about the last day that is held for comparison. See `nextReferences`. */
export interface DayReference extends Hold {
  /** The time of the last backup that it stands for, in ms since 1970. */
  readonly until: number
  /** The share of the service that changed between this backup and the next reference, or the newest backup. */
  readonly drift: number
}

/** The fields of a service's comparison history that the catalog reads. */
export interface StoredHistory {
  /** See `Summary.baselines`. */
  readonly baselines: readonly Hold[]
  /** Oldest first. */
  readonly references?: readonly DayReference[]
  /**
   * A period that is missing from the backup history, for example because the state database was lost. It shrinks as
   * backups from that period are found.
   */
  readonly gap?: {readonly after: number; readonly before: number}
}

/**
 * The condition of a backup or copy, in the words that users see. docs/getting-started/what-ok-means.md defines them. Any
 * further detail belongs in a reason text. Only the newest backup at a destination can be `stale`: see `targetStatus`.
 */
export type Condition = 'damaged' | 'missing' | 'ok' | 'stale' | 'unverified'
