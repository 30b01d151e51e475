import type {Async} from '../catalog/payload.js'
import {isWithin} from '../programs/compose-project.js'
import type {Programs, RemoteHost} from '../programs/program.js'
import {missingDisks, mountedDisks} from '../state/backup-folder.js'
import {query} from './paths.js'

const TABLES = `for file in /proc/self/mounts /etc/fstab; do cat "$file" 2>/dev/null; printf '\\0'; done`

export interface Disks {
  /** The mount points of all disks and network shares of the host. */
  readonly mounted: readonly string[]
  /** The mount points from /etc/fstab that are above, at or below the paths, and where nothing is mounted. */
  readonly missing: readonly string[]
}

/** Reads the mount tables of a host. Fails with `unreachable` if the host is offline. */
export function disksOf(host: RemoteHost | undefined, paths: readonly string[], programs: Programs): Async<Disks> {
  const isRelated = (disk: string): boolean => paths.some((path) => isWithin(disk, path) || isWithin(path, disk))
  return query(TABLES, [], host, programs).map(([mounts = '', fstab = '']) => ({
    mounted: mountedDisks(mounts),
    missing: missingDisks(fstab, mounts).filter((disk) => isRelated(disk)),
  }))
}
