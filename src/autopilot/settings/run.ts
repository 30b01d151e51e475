import type {Failure, FailureKind} from '../../domain/failure.js'

/** A part of a service, e.g. a disk, a folder or a volume. */
export interface BackupPart {
  /** `scsi0`, `/srv/photos` */
  readonly name: string
  /** Size of the contents in bytes, and the number of files; absent if unknown. */
  readonly sizeBytes?: number
  readonly files?: number
  /** Reason why the part is not in the backup. */
  readonly leftOut?: string
  /** How to include the part in the next backup. */
  readonly remedy?: string
}

/** A backup made by the autopilot, in any kind of store. */
export interface ServiceBackup {
  /** Name of a volume or an archive, or id of a snapshot. */
  readonly id: string
  readonly service: string
  /** The run that made the backup. */
  readonly run: string
  /** Name of the computer that stored the backup, if known. Only for files. */
  readonly computer?: string
  /** Host of the files: `root@nas`, or `localhost` for the computer that stored the backup. Absent in older backups. */
  readonly host?: string
  /** Checksum of the stored archive. Only for files. */
  readonly checksum?: string
  /** What the signature of this computer says. Only for files. */
  readonly trust?: 'changed' | 'signed' | 'unsigned'
  /** Set if the backup is of another guest with the same VMID, e.g. of another server on shared storage. */
  readonly isOfOtherGuest?: true
  /** Time in ms since 1970, by the clock of the server that stores the backup. */
  readonly time: number
  /** Size of the contents, before compression if possible; 0 if unknown. */
  readonly sizeBytes: number
  /** Protected backups are not deleted, and not counted by the retention. */
  readonly protected?: true
  readonly warnings?: readonly string[]
  /** Name of the archive on the storage of the cluster; only for copies of guests. */
  readonly volume?: string
  /** Notes that the backup had on the cluster when it was copied; only for copies of guests. */
  readonly notes?: string
  /** True if data of the backup was lost since it was made; absent if its place does not know. */
  readonly isDamaged?: boolean
  /** Parts of the service; absent if only their total size is known. */
  readonly parts?: readonly BackupPart[]
  /** False if much was missing in it when it was made. Absent for guests and in older backups. */
  readonly counts?: boolean
  /** Changes when somebody writes to the stored backup; absent if that cannot be seen. */
  readonly trace?: string | undefined
  /** Why the backup cannot be restored, as far as that is seen without reading it. */
  readonly problem?: string
}

/** What is in a backup. */
export type Contents = Pick<ServiceBackup, 'parts' | 'sizeBytes'>

/** A backup of a former guest, of another computer, or on another storage. It can be restored, but is not deleted automatically. */
export interface OtherBackup extends ServiceBackup {
  /** Origin of the backup: `another computer (attic)`, `former VM 101` or `storage nas`. */
  readonly from: string
}

/**
 * Age from which unfinished backups are deleted. Younger ones may belong to another computer that is backing up a service with
 * the same name.
 */
export const UNFINISHED_MS = 12 * 3_600_000

/**
 * `unknown` means that it has to be checked whether the step was done, e.g. after an interruption. `missed` means that something
 * was away or busy, so that the step is made up for later.
 */
export type Outcome = 'failed' | 'missed' | 'ok' | 'unknown'

const UNDECIDED: ReadonlySet<FailureKind> = new Set(['interrupted', 'outcome-unknown', 'terminated', 'timeout'])

const AWAY: ReadonlySet<FailureKind> = new Set(['no-quorum', 'node-offline', 'unreachable'])
const AWAY_REASONS: ReadonlySet<unknown> = new Set(['folder-away', 'restore-open', 'storage-inactive'])

/** True if something failed only because a cluster, a host or a storage was away. */
export function isAway({details, kind}: Failure): boolean {
  return AWAY.has(kind) || AWAY_REASONS.has(details?.['reason'])
}

export function outcomeOf(kind: FailureKind): Outcome {
  return UNDECIDED.has(kind) ? 'unknown' : 'failed'
}

/** Returns an id such as `20260131-033000-k3v9`. Ids can be sorted by time, and are short enough to type. */
export function newRunId(now: number, random: () => number): string {
  const [date = '', time = ''] = new Date(now).toISOString().split('T')
  const suffix = Math.floor(random() * 36 ** 4)
    .toString(36)
    .padStart(4, '0')
  return `${date.replaceAll('-', '')}-${time.slice(0, 8).replaceAll(':', '')}-${suffix}`
}

/** Returns the start time of a run in ms since 1970. */
export function timeOfRun(run: string): number {
  return Date.parse(run.replace(/^(\d{4})(\d\d)(\d\d)-(\d\d)(\d\d)(\d\d).*$/, '$1-$2-$3T$4:$5:$6Z'))
}
