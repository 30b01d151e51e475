import type {Guest} from '../guest.js'
import type {AgentReplies} from '../shell/agent-answers.js'

/** The use of a file system inside a guest. The guest chooses the mount point, so it is untrusted text. */
export interface FileSystemUse {
  readonly mountpoint: string
  readonly usedBytes: number
  readonly totalBytes: number
  /** From 0 to 1. */
  readonly usedShare: number
}

// The agent reports no mount options, so only the type shows that a file system is read-only, and thus always full.
const READ_ONLY_TYPES = new Set(['cdfs', 'cd9660', 'cramfs', 'erofs', 'iso9660', 'romfs', 'squashfs', 'udf'])
const MEMORY_TYPES = new Set(['devfs', 'devtmpfs', 'ramfs', 'tmpfs'])
// Home Assistant OS formats compressed memory as ext4.
const MEMORY_DEVICE = /^z?ram\d+$/

/**
 * Selects the file systems that can fill up from the agent's `get-fsinfo`, sorted by mount point. Read-only and memory
 * file systems are skipped, and so are those without a size. A device with several mount points, such as bind mounts or
 * Btrfs subvolumes, appears once under the shortest.
 */
export function writableFileSystems(reported: AgentReplies['get-fsinfo']): FileSystemUse[] {
  const byDevice = new Map<string, FileSystemUse>()
  for (const {name, mountpoint, type, usedBytes, totalBytes} of reported) {
    if (usedBytes === undefined || totalBytes === undefined || totalBytes <= 0) continue
    if (READ_ONLY_TYPES.has(type.toLowerCase()) || MEMORY_TYPES.has(type) || MEMORY_DEVICE.test(name)) continue

    const device = name === '' ? mountpoint : name
    const known = byDevice.get(device)
    if (known !== undefined && known.mountpoint.length <= mountpoint.length) continue

    byDevice.set(device, {mountpoint, usedBytes, totalBytes, usedShare: Math.min(1, usedBytes / totalBytes)})
  }

  return [...byDevice.values()].sort((a, b) => a.mountpoint.localeCompare(b.mountpoint, 'en'))
}

/** The root file system of a container, from the list of resources. None for a VM, or if its node reports no use. */
export function listedFileSystems({diskBytes, diskUsedBytes, type}: Guest): FileSystemUse[] {
  if (type !== 'lxc' || !diskBytes || !diskUsedBytes) return []
  return [{mountpoint: '/', usedBytes: diskUsedBytes, totalBytes: diskBytes, usedShare: diskUsedBytes / diskBytes}]
}
