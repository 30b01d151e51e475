import type {GuestType} from '../guest.js'
import {formatSize, parseSize} from '../text/size.js'
import {GIB, MIB} from '../units.js'
import {parseBackupVolume, volumeOfArchive, type Backup} from './backup.js'
import {ARCHIVE_LINE} from './log.js'

/** The usual ratio of data to its compressed archive. */
const COMPRESSION = 2
/** Files and thin volumes take whole blocks. */
const BLOCK_OVERHEAD = 1.05
/** The share of a container's volume that the inode tables of ext4 take. Most are written after the first start. */
const TABLE_SHARE = 1 / 64
/** The journal that mkfs.ext4 gives a volume. Larger volumes get 1 GiB. */
const JOURNALS = [
  {belowBytes: GIB, bytes: 16 * MIB},
  {belowBytes: 2 * GIB, bytes: 32 * MIB},
  {belowBytes: 16 * GIB, bytes: 64 * MIB},
  {belowBytes: 32 * GIB, bytes: 128 * MIB},
  {belowBytes: 64 * GIB, bytes: 256 * MIB},
  {belowBytes: 128 * GIB, bytes: 512 * MIB},
]
const COMPRESSING_STORAGES: ReadonlySet<string> = new Set(['btrfs', 'zfs', 'zfspool'])
const TIB = 1024 * GIB

/** The amount of data in a backup. */
export interface DataSize {
  readonly bytes: number
  /** False for a guess. */
  readonly isKnown: boolean
  /** The size of the archive, or of the data on a backup server. */
  readonly archiveBytes: number
  readonly isCompressed?: boolean
}

/** The space that restored data takes on one thin storage. */
export interface DataNeed extends DataSize {
  /** The data is known not to fit into less. */
  readonly minBytes: number
}

/** The disks of a guest on one storage. */
interface DisksOnStorage {
  readonly type: GuestType
  readonly storageType: string
  /** Their full size; 0 for a container volume without a limit. */
  readonly diskBytes: number
  /** For a container, the size of each of these volumes. Default: there is only one. */
  readonly volumeBytes?: readonly number[] | undefined
  /** The full size of the guest's disks on each of its storages. */
  readonly bytesPerStorage: readonly number[]
}

/** Reads the bytes of data in an archive from the log of a vzdump task. Undefined if the log does not tell. */
export function loggedDataBytes(lines: readonly string[], volume: string): number | undefined {
  const storage = parseBackupVolume(volume)?.storage ?? ''
  const start = lines.findIndex((line) => volumeOfArchive(storage, ARCHIVE_LINE.exec(line)?.[1] ?? '') === volume)
  const end = lines.findIndex((line, index) => index > start && /^\w+: (?:\w+ )?Backup of VM \d+/.test(line))
  if (start === -1 || end === -1) return undefined

  const section = lines.slice(start, end).join('\n')
  // Such a backup reads only the blocks that have changed.
  if (section.includes('fast incremental mode')) return undefined

  // A file name in a container's log can imitate such a line.
  if ((section.match(/^INFO: (?:transferred|Total bytes written:) /gm) ?? []).length > 1) return undefined

  const readSize = (pattern: RegExp) => parseSize(pattern.exec(section)?.[1] ?? '').unwrapOr(undefined)
  const transferred = readSize(/^INFO: transferred (\S+ \w+) in /m)
  if (transferred === undefined) return readSize(/^INFO: Total bytes written: (\d+)/m)

  const zero = readSize(/^INFO: backup is sparse: (\S+ \w+) \S+ total zero data/m) ?? 0
  // Both figures have two decimals, which can hide 10 GiB.
  const rounding = transferred >= TIB ? TIB / 100 : 0
  return zero > transferred ? undefined : transferred - zero + rounding
}

/** The size of a backup's data. Undefined without any figure: a backup server lists only the size of a VM's disks. */
export function dataSize(
  {sizeBytes, volume}: Pick<Backup, 'sizeBytes' | 'volume'>,
  loggedBytes?: number,
): DataSize | undefined {
  const name = parseBackupVolume(volume)
  if (name?.server === true) {
    const bytes = name.type === 'lxc' ? sizeBytes : loggedBytes
    return bytes === undefined ? undefined : {bytes, isKnown: true, archiveBytes: bytes}
  }

  const isCompressed = /\.(?:bz2|gz|lzo|tgz|zst)$/.test(volume)
  // No archive is twice as large as its data, so such a log was forged.
  const isPlausible = loggedBytes !== undefined && loggedBytes * 2 >= (sizeBytes ?? 0)
  if (isPlausible) return {bytes: loggedBytes, isKnown: true, archiveBytes: sizeBytes ?? 0, isCompressed}
  if (sizeBytes === undefined) return undefined

  return {bytes: sizeBytes * (isCompressed ? COMPRESSION : 1), isKnown: false, archiveBytes: sizeBytes, isCompressed}
}

/** The space that the data takes on one storage. It is a guess if that storage compresses, or is one of several. */
export function dataNeed(size: DataSize, disks: DisksOnStorage): DataNeed {
  const {bytesPerStorage, diskBytes, storageType, type, volumeBytes = [diskBytes]} = disks
  const totalBytes = bytesPerStorage.reduce((sum, bytes) => sum + bytes, 0)
  const share = diskBytes === 0 ? 1 : diskBytes / totalBytes
  const compresses = COMPRESSING_STORAGES.has(storageType)
  const formatted = type === 'lxc' && !compresses ? volumeBytes : []
  const ext4Bytes = formatted.reduce((sum, bytes) => sum + emptyExt4Bytes(bytes), 0)
  const dataBytes = size.bytes * share
  const withOverhead = size.isKnown && !compresses ? dataBytes * BLOCK_OVERHEAD : dataBytes

  const bytes = Math.ceil(Math.min(diskBytes || Infinity, withOverhead + ext4Bytes))
  const archiveBytes = Math.min(bytes, size.archiveBytes * share + ext4Bytes)
  if (compresses || bytesPerStorage.length > 1) {
    // No storage compresses the data much better than its archive does, and the other disks hold at most their size.
    const leastBytes = size.isCompressed || !compresses ? size.archiveBytes : 0
    const minBytes = Math.min(bytes, Math.max(0, leastBytes - (totalBytes - diskBytes)) + ext4Bytes)
    return {bytes, archiveBytes, isKnown: false, minBytes}
  }

  return {bytes, archiveBytes, isKnown: size.isKnown, minBytes: size.isKnown ? bytes : archiveBytes}
}

/** The space that ext4 takes whatever the data. A volume without a size limit is only a folder. */
function emptyExt4Bytes(volumeBytes: number): number {
  if (volumeBytes === 0) return 0

  const journalBytes = JOURNALS.find(({belowBytes}) => volumeBytes < belowBytes)?.bytes ?? GIB
  return volumeBytes * TABLE_SHARE + journalBytes
}

/** The bytes that formatting a container's volumes writes at once: mostly the journal of ext4, which grows to 1 GiB. */
export function formattingBytes(diskBytes: number): number {
  return Math.ceil(Math.min(GIB, diskBytes / 128) + 64 * MIB)
}

/** Prints the space that data needs, such as `about 4 GiB (a guess)`. */
export function amountText(bytes: number, isKnown: boolean): string {
  return `about ${formatSize(bytes)}${isKnown ? '' : ' (a guess)'}`
}
