import {isWithin} from '../programs/paths.js'
import type {Async, Payload, PayloadForm} from './payload.js'
import type {Damage, FileEntry, Label, ReadResult, Receipt, Summary} from './records.js'

/**
 * Stores the backups of one service at one destination. Drivers report facts, and never decide whether a backup is ok or expired.
 * State that services share, such as an open repository, is cached by the driver for one `Autopilot` instance.
 *
 * If the disk is not mounted or the server is unreachable, every method fails in a way that `isUnreachableFailure` recognizes. Replicas are
 * never reported as missing or damaged in that case.
 */
export interface Destination {
  /** The forms of a payload that `Upload.write` can store. */
  readonly accepts: readonly PayloadForm[]
  /**
   * How far away the destination is: 0 for a local disk, 1 for the local network, 2 for the internet. Restores prefer
   * the closest replica.
   */
  readonly distance: number
  /**
   * Set if all services share one store, in which deleting many replicas costs as much as deleting one. A run then prunes the
   * destination once, and passes the receipts of all its services to one `delete`.
   */
  readonly isPooled?: true
  /** The local folder on whose disk the replicas are stored. The folder may not exist yet. */
  readonly folder?: string
  /**
   * Checks that a backup could be stored now, without writing anything, and describes where it would go.
   * @param batch see `ListOptions.batch`
   */
  describe(batch?: object): Async<string>
  /** Lists the complete replicas. A destination that was never used has none. */
  list(options: ListOptions): Async<Listing>
  /** Prepares to store a replica. Slow preparations happen here, before the `pre` hook stops anything. */
  begin(label: Label, options: UploadOptions): Async<Upload>
  /**
   * Opens a replica for a restore or a copy. Every form checks the data against the receipt while it is read.
   * @param onDamage called when a read proves the replica damaged, before that read fails with `check-failed`
   */
  get(receipt: Receipt, onDamage: (damage: Damage) => void): Async<Payload>
  /**
   * Fails with `not-supported` if `get` offers none of the forms that another destination accepts. Absent if `get` always offers
   * a stream.
   * @param receipt the replica to copy; by default, the next one that will be stored here
   * @param batch see `ListOptions.batch`
   */
  checkCopyable?(accepted: readonly PayloadForm[], receipt?: Receipt, batch?: object): Async<void>
  /** Lists the files of a replica, from a signed index if there is one. Fails with `not-supported` for disk images. */
  files(receipt: Receipt, query?: FileQuery): Async<readonly FileEntry[]>
  /**
   * Reads a replica from the storage medium, bypassing the page cache. Damage is a result, not a failure.
   * @param depth `full` reads every byte; `routine` lets a repository check its structure and read a daily share of its data
   */
  verify(receipt: Receipt, depth: 'full' | 'routine'): Async<ReadResult>
  /** Deletes replicas. A replica that is already gone is not an error. */
  delete(receipts: readonly Receipt[]): Async<void>
  /** Frees the space that belongs to no replica, such as the data of failed uploads. Works on a full disk. */
  reclaim?(): Async<void>
  /** Tells a destination with its own retention to keep a replica, or to stop keeping it. */
  setProtected?(receipt: Receipt, isProtected: boolean): Async<void>
  /** Accepts the disk or repository now found at the destination as the replacement for the one used before. */
  adopt?(): Async<void>
  /** Tests whether the destination is immutable. Absent if root on this machine can always delete the replicas. */
  readonly deletionProbe?: DeletionProbe
}

/** Tests, without harming any data, whether the credentials of a destination could delete or overwrite replicas. */
export interface DeletionProbe {
  /** Set if each probe leaves an entry in a log that an administrator may read. */
  readonly isLogged?: true
  /**
   * Runs the probe. Fails with `not-supported` if the destination cannot be tested, and with another kind if this
   * attempt was inconclusive.
   * @param stored a replica at this destination, which is not modified
   */
  run(stored: Receipt): Async<ProbeResult>
}

export type ProbeResult = {readonly isRefused: true} | {readonly isRefused: false; readonly reason: string}

/** Limits a recovery to the backups from before a break-in. An intruder has the signing key, so signatures prove nothing after it. */
export interface Cutoff {
  /** Time of the break-in, in ms since 1970. */
  readonly time: number
  /** Repository fingerprints. A matching fingerprint proves that nothing was added to a repository after the cutoff. */
  readonly fingerprints: readonly string[]
  /** The destinations that the user trusts. Any other destination is used only if it is immutable. */
  readonly trusted: readonly string[]
  /** The guests of the recovery bundle. Only their VMIDs identify their backups, because an intruder can change the notes. */
  readonly guests?: readonly {readonly service: string; readonly vmid: number}[]
}

export interface ListOptions {
  /**
   * Omits replicas that arrived after the cutoff, if the destination records arrival times separately from backup
   * dates.
   */
  readonly cutoff?: Cutoff
  /** The catalog's receipts for this target. They identify the backups of a guest that has been deleted. */
  readonly known: readonly Receipt[]
  /**
   * If true, also lists the backups of former guests and on other storages, which may be slow. By default, those are
   * listed only if no other backup exists. `never` turns that fallback off.
   */
  readonly withOthers?: boolean | 'never'
  /** Listings with the same batch key may share one request. Without a key, every listing queries the destination. */
  readonly batch?: object
}

/** Filters a file list while it is read, so that several hundred thousand entries never have to be in memory. */
export interface FileQuery {
  /** Limits the list to these absolute paths and the entries below them. */
  readonly paths?: readonly string[]
  /**
   * Only the direct children of `paths` are needed. A destination may skip deeper entries, but must list the
   * subdirectories themselves.
   */
  readonly isShallow?: true
  /** Called for all entries of a replica without an index, so that the caller can avoid reading all of its data again. */
  readonly onScanned?: (file: FileEntry) => void
  /** Called for each entry while the list is read. Returns the entry to put in the result, or undefined to drop it. */
  readonly select?: (file: FileEntry) => FileEntry | undefined
  /** Called before the first entry, and again if a list turns out to be unreadable and the driver starts over with another one. */
  readonly onStart?: () => void
}

export interface Listing {
  /** The address to display, without secrets: `/mnt/backups/photos`, `s3:host/bucket`, `storage nas`. */
  readonly address: string
  /**
   * Identifies the disk or guest now found at the address: the ID in the folder's marker file, or the VMID on a Proxmox
   * storage.
   */
  readonly medium?: string
  /** Device number of the filesystem, for a destination on this machine. It is valid until the next mount. */
  readonly device?: number
  /**
   * Set if the destination has its own retention, so that gaps in the history are normal. May be omitted if no known
   * replica is missing.
   */
  readonly prunesItself?: true
  readonly replicas: readonly Listed[]
}

/**
 * A replica as listed by its destination. Unless `isAuthentic` is true, anyone with write access there could have
 * forged these values.
 */
export interface Listed {
  readonly receipt: Receipt
  /** True if this installation's key signed the receipt, or if a guest's backup has the VMID and identity of that guest. */
  readonly isAuthentic: boolean
  /** The other owner of a replica that certainly does not belong to this target: `former VM 101`, `storage nas`. */
  readonly origin?: string
  readonly fingerprint?: string
  /**
   * Identifies the stored object. Two destinations report the same ID only if they are the same storage, for example
   * mounted twice.
   */
  readonly objectId?: string
  /** Damage that is visible without reading the data, or that an earlier check of the repository found. */
  readonly damage?: Damage
  /** Set if the listing already checks everything that `verify` could, as on a Proxmox storage. */
  readonly isVerified?: true
  /** Set if the destination refuses to delete the replica. */
  readonly isProtected?: true
}

export interface UploadOptions {
  /** The receipt of the replica that is being copied. Absent for a new backup. */
  readonly original?: Receipt
  /**
   * The summary that `commit` will receive, if known in advance. An immutable destination may have to store it together
   * with the data.
   */
  readonly summary?: Summary
  /** The newest intact replica at this destination. No other replica may be the parent of an incremental backup. */
  readonly parent?: Receipt
  /** A damaged replica of the same backup, which the new one replaces. */
  readonly replaces?: Receipt
  /** True if an earlier attempt was interrupted, so that some of its data may be reusable. */
  readonly isResumed: boolean
  /** Called with the hypervisor's task as soon as it has started. */
  readonly onTask?: (task: string) => void
}

/** A replica that is being stored. It is not listed before `commit`, unless the hypervisor writes it natively. */
export interface Upload {
  /** Stores the data. For a new backup, this runs between the `pre` and `post` hooks. */
  write(payload: Payload): Async<WrittenData>
  /** Reads the new data back from the medium, and then signs and stores the receipt. */
  commit(summary: Summary): Async<Listed>
  /** Releases resources, and removes uncommitted data that cannot be resumed. Always called last. Never fails. */
  close(): Promise<void>
}

export interface WrittenData {
  readonly sizeBytes: number
  readonly warnings: readonly string[]
  /**
   * Lists the stored files. Absent for guests, and optional for copies. A list that is already in memory may ignore the
   * query.
   */
  readonly files?: (query?: FileQuery) => Async<readonly FileEntry[]>
  /** An earlier replica at this destination with exactly the same files, so that its file list need not be read. */
  readonly sameAs?: Receipt
  /** Returns the paths whose contents differ from an earlier replica here. Needed if `files` has no checksums. */
  readonly modifiedSince?: (earlier: Receipt) => Async<ReadonlySet<string>>
}

/** Returns an empty result list for a file query, and a function that adds an entry to it if the query matches. */
export function fileCollector({onStart, paths, select}: FileQuery = {}): {
  readonly files: FileEntry[]
  readonly add: (file: FileEntry) => void
} {
  onStart?.()
  const files: FileEntry[] = []
  function add(file: FileEntry): void {
    if (paths?.some((folder) => isWithin(file.path, folder)) === false) return
    const selected = select === undefined ? file : select(file)
    if (selected !== undefined) files.push(selected)
  }

  return {files, add}
}
