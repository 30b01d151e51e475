/**
 * Which of the matching requests or tasks a fault affects: `times` of them (default 1), starting with number `nth` (default 1).
 * With `every`, only each such one, and without end by default.
 */
export interface Occurrences {
  readonly nth?: number
  readonly every?: number
  readonly times?: number | 'always'
}

/** The requests that a fault affects. Absent values match everything. */
interface RequestMatch {
  readonly method?: string
  /** Path below `/api2/json`: `*` or `{name}` matches one segment, `**` any number of them, `*` inside a segment any text. */
  readonly path?: string
  /** The node that received the request. */
  readonly node?: string
}

/** `before`: the request is not carried out; `after`: it is, but the client gets no result. */
export type Moment = 'after' | 'before'

/** The tasks that a fault affects. Absent values match everything. */
interface TaskMatch {
  /** `qmclone` */
  readonly type?: string
  readonly vmid?: number
  /** The executing node. */
  readonly node?: string
}

/** A fault of requests. */
export type RequestFault = Occurrences &
  RequestMatch &
  (
    | {readonly kind: 'fail'; readonly status?: number; readonly text?: string; readonly when?: Moment}
    | {readonly kind: 'drop'; readonly when?: Moment}
    /** Delay in real seconds at any speed; in virtual ones on a stepped clock. */
    | {readonly kind: 'delay'; readonly seconds: number; readonly when?: Moment}
    | {readonly kind: 'truncate'}
    /** The request is answered with this JSON, e.g. of hardware that is not simulated. */
    | {readonly kind: 'answer'; readonly data: string}
  )

/** A fault of tasks. With `worker-fail` the task does not start; all others occur when it first takes time. */
export type TaskFaultSpec = Occurrences &
  TaskMatch &
  (
    | {readonly kind: 'task-fail'; readonly text?: string}
    | {readonly kind: 'task-hang'}
    | {readonly kind: 'task-kill'}
    | {readonly kind: 'task-warn'; readonly text?: string}
    | {readonly kind: 'worker-fail'; readonly text?: string}
  )

/** A fault of the cluster, which lasts until it is cleared. */
export type ClusterFault =
  | {readonly kind: 'lock'; readonly vmid: number; readonly lock?: string}
  /** The guest agent refuses a command (`exec`, `fsfreeze-freeze`, …): as disabled by its configuration, or with the given text. */
  | {readonly kind: 'agent-refusal'; readonly vmid: number; readonly command: string; readonly text?: string}
  /** The guest agent does not answer, so each request waits for the ping's timeout. */
  | {readonly kind: 'agent-hang'; readonly vmid: number}
  /** The writable file system on the guest's first disk is full. */
  | {readonly kind: 'guest-disk-full'; readonly vmid: number}
  /** The next package update breaks a guest, until it is rolled back or restored. */
  | {readonly kind: 'bad-update'; readonly vmid: number}
  /** Package updates leave `/run/reboot-required` in a guest, until its next start. */
  | {readonly kind: 'needs-reboot'; readonly vmid: number}
  /** Another tool has taken the newest snapshot of the guest's ZFS volumes, which blocks rollbacks. */
  | {readonly kind: 'foreign-snapshot'; readonly vmid: number}
  /** The LVM-thin snapshot of an earlier backup still exists, which fails a container's backups in snapshot mode. */
  | {readonly kind: 'leftover-snapshot'; readonly vmid: number}
  /** An NFS export has `root_squash` and mode 770, which fails the backups of unprivileged containers. */
  | {readonly kind: 'root-squash'; readonly storage: string}
  /** Cloud-init cannot install packages, or never finishes, in VMs that start from now on. The VM need not exist yet. */
  | {readonly kind: 'cloud-init-hang' | 'install-fail'; readonly vmid?: number}
  /** A full storage, on all nodes that have it or on one. */
  | {readonly kind: 'storage-full'; readonly storage: string; readonly node?: string; readonly freeBytes?: number}
  /** The server of an NFS, SMB or Proxmox Backup Server storage does not answer. */
  | {readonly kind: 'storage-offline'; readonly storage: string}
  /** A mounted share hangs. So does the pvestatd of its nodes, and each API worker that touches the share. */
  | {readonly kind: 'storage-hang'; readonly storage: string}
  /** An NFS server still answers mount requests, but serves no files. pvestatd continues. */
  | {readonly kind: 'nfsd-down'; readonly storage: string}
  /** The disk of a directory storage is not mounted. Without `is_mountpoint`, new files go to the root file system. */
  | {readonly kind: 'storage-unmounted'; readonly storage: string}
  /** A scrub has found permanent errors in the ZFS pool of a storage, on all its nodes. */
  | {readonly kind: 'zfs-errors'; readonly storage: string}
  | {readonly kind: 'node-offline'; readonly node: string}
  /** The node is running, but its API is not. */
  | {readonly kind: 'api-down'; readonly node: string}
  /** The node's API only answers requests that need no privileges on the node. */
  | {readonly kind: 'daemon-down'; readonly node: string}
  /** The node's pvestatd hangs: lists show the last known status of its guests, and after five minutes none. */
  | {readonly kind: 'pvestatd-hang'; readonly node: string}
  /** One node is disconnected from the others, or each node from all others. */
  | {readonly kind: 'no-quorum'; readonly node?: string}
  /** A new certificate on one node or on all. */
  | {readonly kind: 'certificate'; readonly node?: string}

/** Kinds of damage to a backup. On a backup server, `empty` is an unreadable manifest, and the others are a lost chunk, which later snapshots inherit. */
export const BACKUP_DAMAGES = ['truncated', 'bit-flip', 'empty'] as const
export type BackupDamage = (typeof BACKUP_DAMAGES)[number]

/** Damage to a guest's disk that shows from its next start. Later backups have the damage too. */
export type BootFault =
  | 'boot-hang'
  | 'emergency-mode'
  | 'init-missing'
  | 'kernel-panic'
  | 'unit-crash-loop'
  | 'unit-fail'

/** A fault that happens at once, so there is nothing to clear. */
export type FaultEvent =
  | {readonly kind: 'tickets-expired'}
  /** Damages the newest backup of a guest. Default: `truncated`. */
  | {readonly kind: 'backup-damage'; readonly vmid: number; readonly storage?: string; readonly damage?: BackupDamage}
  /**
   * `boot-hang`: a VM finds no bootable disk, and a container never finishes booting. `init-missing`: the same, but a
   * container fails to start. `unit-fail`: the guest boots, but its database does not start. `unit-crash-loop`: the
   * same, but systemd keeps restarting it.
   */
  | {readonly kind: BootFault; readonly vmid: number}
  /** A backup server verifies all its snapshots, also verified ones. Damaged ones fail. */
  | {readonly kind: 'backup-verify'; readonly storage: string}
  /** Switches a node on, whatever the reason is that it was off. */
  | {readonly kind: 'node-online'; readonly node: string}
  /** Lets a node's pvestatd continue after `pvestatd-hang`. */
  | {readonly kind: 'pvestatd-resume'; readonly node: string}

export type FaultSpec = ClusterFault | FaultEvent | RequestFault | TaskFaultSpec
export type FaultKind = FaultSpec['kind']

/** A fault in the list of faults. */
export interface ActiveFault {
  /** `f1`, `f2`, … */
  readonly id: string
  readonly spec: FaultSpec
  /** Number of matching requests or tasks so far; absent if the fault does not count them. */
  readonly matched?: number
  /** Number of requests or tasks that the fault has affected. */
  readonly hits?: number
  /**
   * `armed`: it will occur again; `spent`: it has occurred as often as requested; `active`: the cluster is in this state; `done`:
   * it has happened.
   */
  readonly state: 'active' | 'armed' | 'done' | 'spent'
}

/** A fault that is not possible, with the reason. */
export class FaultError extends Error {
  override readonly name = 'FaultError'

  constructor(
    readonly kind: 'not-found' | 'refused' | 'usage',
    message: string,
  ) {
    super(message)
  }
}
