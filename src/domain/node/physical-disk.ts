export interface PhysicalDisk {
  readonly node: string
  /** Device path, e.g. `/dev/sda`. */
  readonly device: string
  /** Disk type: `ssd`, `hdd`, `nvme` or `usb`. */
  readonly type?: string
  readonly vendor?: string
  readonly model?: string
  readonly serial?: string
  readonly wwn?: string
  readonly sizeBytes?: number
  /** Revolutions per minute, for hard disks. */
  readonly rpm?: number
  /** Result of SMART: `PASSED`, `OK`, `FAILED!`, `UNKNOWN`. */
  readonly health?: string
  /** Worn share of the disk's lifetime, 0..1; solid-state disks only. */
  readonly wearFraction?: number
  /** What the disk is used for, e.g. `LVM`, `ZFS`, `ext4` or `partitions`; absent if unused. */
  readonly usage?: string
  readonly mounted?: boolean
  /** Numbers of the Ceph OSDs on the disk. */
  readonly osds?: readonly number[]
}

/** SMART values of a disk. */
export interface DiskCondition {
  /** Temperature in degrees Celsius. */
  readonly celsius?: number
  /** Total power-on hours. */
  readonly hours?: number
}

/** A pool of ZFS, or a thin pool of LVM. */
export interface StoragePool {
  readonly node: string
  /** Pool name, e.g. `rpool` or `pve/data`. */
  readonly name: string
  /** ZFS only: `ONLINE`, `DEGRADED`, `FAULTED`, `SUSPENDED`, … */
  readonly health?: string
  /** ZFS only: the raw size, including the reserve and the parity of RAIDZ. */
  readonly sizeBytes?: number
  readonly allocatedBytes?: number
  /** LVM only: size of the thin pool's metadata volume. */
  readonly metadataBytes?: number
  readonly metadataUsedBytes?: number
}

/** The errors that `zpool status` shows for a pool. */
export interface ZfsErrors {
  /** ZFS's summary, if there is data that it cannot repair. */
  readonly dataErrors?: string
  /** The error counts of each disk and group of disks. */
  readonly devices: readonly {
    readonly name: string
    /** Absent for a heading, such as `cache` or `spares`. */
    readonly state?: string
    readonly read: number
    readonly write: number
    readonly checksum: number
  }[]
}
