import {dictionary} from '../../domain/dictionary.js'
import type {GuestRecord} from '../kernel/state.js'

/** Options of a guest that contain a volume. */
export const DISK_KEY = /^(?:efidisk0|ide\d+|mp\d+|rootfs|sata\d+|scsi\d+|tpmstate0|unused\d+|virtio\d+|vmstate)$/

const UNITS = dictionary<number>({'': 1, K: 1024, M: 1024 ** 2, G: 1024 ** 3, T: 1024 ** 4})

/** Parses `10G`, `528K`, `1.5T` into bytes; undefined for any other text. */
export function parseDiskSize(text: string): number | undefined {
  const match = /^(\d+(?:\.\d+)?)([KMGT]?)(?:i?B)?$/.exec(text)
  return match ? Math.floor(Number(match[1]) * UNITS[match[2]!]!) : undefined
}

/** The volume id at the start of a disk's value; undefined for `none`, `cdrom` and paths. */
export function volumeOf(value: number | string): string | undefined {
  const first = String(value)
    .split(',', 1)[0]!
    .replace(/^(?:file|volume)=/, '')
  return /^[A-Za-z][\w.-]*:.+/.test(first) ? first : undefined
}

/** Sizes of a guest's disks in bytes, from its configuration. */
export function diskSizes(guest: Pick<GuestRecord, 'config'>): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>()
  for (const [key, value] of Object.entries(guest.config)) {
    if (!DISK_KEY.test(key)) continue

    const size = /(?:^|,)size=([^,]+)/.exec(String(value))?.[1]
    const bytes = size === undefined ? undefined : parseDiskSize(size)
    if (bytes !== undefined) sizes.set(key, bytes)
  }

  return sizes
}
