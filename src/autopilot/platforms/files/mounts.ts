import {ok, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {prose} from '../../../domain/text/advice.js'
import {missingDisks, mountedDisks, type MountTables} from '../../core/backup-folder.js'
import {HOST_PROCESS} from '../../core/programs/mountinfo.js'
import {overlaps} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {queryPaths, type PathQuery} from '../../core/programs/queries.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {runOnHost} from '../../core/programs/sudo.js'

export const MOUNT_TABLES: PathQuery<MountTables> = {
  script: `for file in ${HOST_PROCESS}/mounts /etc/fstab; do cat "$file" 2>/dev/null; printf '\\0'; done`,
  parse: ([mounts = '', fstab = '']) => ({mounts, fstab}),
}

interface Disks {
  /** The mount points of all disks and network shares of the host. */
  readonly mounted: readonly string[]
  /** The /etc/fstab mount points that are not mounted and that overlap with a backed-up path. */
  readonly missing: readonly string[]
}

/** Reads the mount tables of a host. Fails with `unreachable` if the host is offline. */
export function mountTablesOf(host: RemoteHost | undefined, programs: Programs): ResultAsync<MountTables, Failure> {
  return queryPaths([MOUNT_TABLES], [], host, programs).map(([tables]) => tables)
}

/** Tells which disks of a host are mounted. Fails like `mountTablesOf`. */
export function disksOf(
  host: RemoteHost | undefined,
  paths: readonly string[],
  programs: Programs,
): ResultAsync<Disks, Failure> {
  return mountTablesOf(host, programs).map((tables) => disksIn(tables, paths))
}

/** Like `disksOf`, for mount tables that were already read. */
export function disksIn({fstab, mounts}: MountTables, paths: readonly string[]): Disks {
  const isRelated = (disk: string): boolean => paths.some((path) => overlaps(disk, path))
  return {mounted: mountedDisks(mounts), missing: missingDisks(fstab, mounts).filter((disk) => isRelated(disk))}
}

/**
 * Fails with `refused` if a disk that the paths need is not mounted. Writing to them would then fill the filesystem
 * underneath the mount point.
 */
export function checkDisks(
  host: RemoteHost | undefined,
  paths: readonly string[],
  programs: Programs,
): ResultAsync<void, Failure> {
  return disksOf(host, paths, programs).andThen(({missing: [unmounted]}) => {
    if (unmounted === undefined) return ok()
    return fail('refused', `no disk is mounted on ${unmounted}, although /etc/fstab lists one`, {
      hint: prose`To mount it: ${runOnHost(host)`mount ${unmounted}`}. If the disk no longer exists, remove it from /etc/fstab`,
    })
  })
}
