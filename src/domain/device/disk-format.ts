/**
 * File-based storage types. Their new disks are raw by default, but only qcow2 files support snapshots. Btrfs is not
 * listed, because its raw disks support snapshots too.
 */
const FILE_STORAGES: ReadonlySet<string> = new Set(['cifs', 'dir', 'glusterfs', 'nfs'])
/** Disks whose format can be chosen. A TPM state is always raw, and the server chooses the format of a cloud-init drive. */
const HAS_FORMAT = /^(?:efidisk|ide|sata|scsi|virtio)\d+$/
const NEW_DISK = /^(?:file=)?([A-Za-z][\w.-]*):\d+(?:\.\d+)?(?:,|$)/

/**
 * The default format of new disks on a storage; undefined: the storage decides.
 * @param storageType `dir`, `lvmthin`, …
 */
export function defaultDiskFormat(storageType: string | undefined): 'qcow2' | undefined {
  return FILE_STORAGES.has(storageType ?? '') ? 'qcow2' : undefined
}

/** Adds the default format to the new disks among a VM's options. */
export function withDiskFormats<T>(
  options: Readonly<Record<string, T>>,
  storages: readonly {readonly storage: string; readonly type?: string}[],
): Record<string, T | string> {
  return Object.fromEntries(
    Object.entries(options).map(([key, value]) => {
      const storage = HAS_FORMAT.test(key) && typeof value === 'string' ? NEW_DISK.exec(value)?.[1] : undefined
      const format = defaultDiskFormat(storages.find((entry) => entry.storage === storage)?.type)
      return [key, format === undefined || /,format=/.test(String(value)) ? value : `${String(value)},format=${format}`]
    }),
  )
}
