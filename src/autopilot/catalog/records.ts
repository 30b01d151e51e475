import type {ArchivedFile} from '../programs/tar.js'
import type {Component} from '../settings/component.js'

/**
 * The identifying details of a backup, which are known when it starts. Every replica of the backup has the same label.
 */
export interface Label {
  /** ID of the run that made the backup. It identifies the backup across destinations. */
  readonly run: string
  /** When the backup was made, in ms since 1970. A Proxmox storage uses the clock of its node instead. */
  readonly time: number
  /** Path of the config file that the service belongs to. Absent for guests and in backups from before the catalog. */
  readonly configFile?: string
  /** Host name of the machine that made the backup. */
  readonly computer?: string
  /** Host of the backed-up files: `root@nas` or `localhost`. */
  readonly host?: string
}

/** The result of inspecting the contents of a backup. It is stored and signed with each replica. */
export interface Summary {
  readonly components?: readonly Component[]
  /** Warnings from tar, restic, vzdump or a plugin. */
  readonly warnings?: readonly string[]
  /**
   * The findings that were open when the backup was made. They allow the holds to be rebuilt after the state database
   * is lost.
   */
  readonly findings?: readonly Finding[]
  /** The baselines at the time of the backup: earlier backups that were kept because a slow loss might have begun. */
  readonly baselines?: readonly Hold[]
}

/** Describes one replica: one backup at one destination. Written once when the replica is stored, and never updated. */
export interface Receipt extends Label, Summary {
  /** Archive name, snapshot ID or volume ID. */
  readonly id: string
  /** Size of the contents, before compression if that is known. */
  readonly sizeBytes: number
  /** Size of the archive file. Absent in a repository, whose replicas share their data. */
  readonly storedBytes?: number
  /** Size of the data that the repository did not have yet, before compression. Absent for archives. */
  readonly addedBytes?: number
  /** SHA-256 of the archive file, or the snapshot ID. Absent if the destination cannot compute one. */
  readonly checksum?: string
  /**
   * The autopilot's signature, for destinations that assign the ID. A replica listed under this ID must carry the same
   * signature.
   */
  readonly signature?: string
  /** For the copy of a guest backup: the file name and the notes of the original on the Proxmox storage. */
  readonly volume?: string
  readonly notes?: string
  /** Set if an old version of homelab, which had no catalog yet, rejected the backup as incomplete. */
  readonly wasRejected?: true
}

export interface Damage {
  /**
   * A sentence that describes the damage and names the replica: `2026-01-31T03-30-00Z.tar.zst has 10 bytes instead of
   * 4096`.
   */
  readonly message: string
  /** Set if the repository is damaged, but it is not known whether this replica is affected. A restore may still try it. */
  readonly isUncertain?: true
  /**
   * Set if the wrong contents were stored in the first place. The destination's checksums cannot detect this, and
   * incremental backups inherit it.
   */
  readonly isStoredWrong?: true
}

/** The properties of a replica that are compared with its receipt. */
export interface Measurement {
  readonly sizeBytes: number
  readonly checksum?: string | undefined
  /**
   * A value that changes whenever the stored data is written, such as size and ctime. Absent if the destination has no
   * such value.
   */
  readonly fingerprint?: string | undefined
}

/** The result of reading a replica from the storage medium. */
export type ReadResult = ({readonly kind: 'read'} & Measurement) | ({readonly kind: 'damaged'} & Damage)

/** One fact about a replica. Only `verdict` draws conclusions from these facts. */
export type Observation = {readonly at: number} & (
  | ReadResult
  /** The destination lists the replica. No data was read. */
  | ({readonly kind: 'listed'; readonly damage?: Damage | undefined} & Measurement)
  /** The destination was listed, and the replica was not there. */
  | {readonly kind: 'missing'}
  /** The latest scan of the destination succeeded, and showed no change to the replica. */
  | {readonly kind: 'scanned'}
  /** The latest scan failed. `isOffline` means that the only cause was a disconnected disk or an unreachable server. */
  | {readonly kind: 'scan-failed'; readonly message: string; readonly isOffline: boolean}
)

/** One backup at one destination, with its observations, oldest first. */
export interface Replica {
  readonly receipt: Receipt
  readonly observations: readonly Observation[]
  /** See `Listed.objectId`. */
  readonly objectId?: string | undefined
  /** Set if the destination refuses to delete the replica: because of a hold, or because someone else asked for that. */
  readonly protection?: 'hold' | 'user' | undefined
  /** Set if the user has acknowledged that the replica is damaged. */
  readonly isAcknowledged?: true | undefined
}

/** Exempts a backup from retention. A destination that lacks the backup keeps its newest earlier one instead. */
export type Hold = Pick<Label, 'run' | 'time'>

export const FINDING_KINDS = [
  // Findings from comparing a new backup with earlier ones.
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
  // Findings about a destination.
  'backup-too-old',
  'history-deleted',
  'low-space',
  'not-immutable',
  'prune-failed',
  'replica-damaged',
  'shared-disk',
  // Findings about a host.
  'data-uncovered',
  // Findings from testing the access that a restore needs.
  'not-restorable',
  'access-missing',
  // Findings from exporting the cluster.
  'export-failed',
] as const
export type FindingKind = (typeof FINDING_KINDS)[number]

/** A finding before it is recorded. */
export interface FindingDraft {
  readonly kind: FindingKind
  /**
   * The component, directory or backup ID that the finding concerns. There is at most one open finding per kind and
   * subject.
   */
  readonly subject: string
  /** A `problem` means that data is unprotected or may not come back. With a `notice`, the service is still ok. */
  readonly severity: 'notice' | 'problem'
  /** The text of the finding, as one sentence without a final period: `/srv/photos lost 120 of 400 files`. */
  readonly message: string
  /**
   * The advice for the user if the change was not intended. The command that acknowledges the finding is appended
   * later.
   */
  readonly nextStep: string
  readonly holds?: readonly Hold[]
}

/** A problem or notice that is reported to the user. It stays open until it is resolved or acknowledged. */
export interface Finding extends FindingDraft {
  /** The ID of the finding: six hex digits. */
  readonly id: string
  readonly service: string
  /** Name of the destination, if the finding is about one. */
  readonly destination?: string
  /** When the finding was opened, in ms since 1970. */
  readonly openedAt: number
  /** When the alert about the expiring hold was queued. */
  readonly remindedAt?: number
  /**
   * When the user acknowledged the finding, which releases its holds. The record stays, so that the same condition is
   * not reported again.
   */
  readonly acknowledgedAt?: number
}

/** A file in a backup, as tar lists it. Entries from restic's index have no `sha256`. */
export type FileEntry = ArchivedFile
