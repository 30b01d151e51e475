import {isWithin} from '../../core/programs/paths.js'
import type {ServerState} from './state.js'

/**
 * Unraid's merged view of the same-named folders on all disks and pools. `/mnt/user0` is the same view without the
 * pools.
 */
const SHARES = '/mnt/user'
const MERGED = ['user', 'user0']
/** The folders in /mnt that Unraid's Unassigned Devices plugin uses. They are not part of any Unraid share. */
const UNASSIGNED = ['addons', 'disks', 'remotes', 'rootshare']

/**
 * Splits an Unraid path into the name of its mount under /mnt and the remainder. For example, `/mnt/cache/appdata`
 * gives `cache` and `/appdata`.
 */
function split(path: string): {readonly mount: string; readonly rest: string} | undefined {
  const [, mount, rest = ''] = /^\/mnt\/([^/]+)(\/.*)?$/s.exec(path) ?? []
  return mount === undefined || UNASSIGNED.includes(mount) ? undefined : {mount, rest}
}

/**
 * Converts a path on an Unraid disk or pool to its share path: /mnt/disk1/media becomes /mnt/user/media. Other paths
 * are returned unchanged.
 */
export function sharePath(path: string): string {
  const parts = split(path)
  return parts === undefined ? path : SHARES + parts.rest
}

export function isOnShare(path: string): boolean {
  return split(path) !== undefined
}

/** True for a path in one of Unraid's merged views (/mnt/user or /mnt/user0), which show the files of several disks. */
export function isMerged(path: string): boolean {
  return MERGED.includes(split(path)?.mount ?? '')
}

/**
 * If a path belongs to an unmounted Unraid pool or disk, returns the mount point, such as `/mnt/cache`. Unraid keeps
 * /mnt in RAM, so files written to that path would be lost at the next boot.
 * @param mounted the mount points of the server, including filesystems that Unraid does not manage
 */
export function missingMount(
  path: string,
  {disks}: Pick<ServerState, 'disks'>,
  mounted: readonly string[],
): string | undefined {
  const mount = split(path)?.mount
  if (mount === undefined || MERGED.includes(mount)) return undefined

  const point = `/mnt/${mount}`
  const isManaged = disks.some(({fsStatus, slot}) => slot === mount && fsStatus === 'Mounted')
  const isOther = mounted.some((other) => isWithin(other, point) && isWithin(path, other))
  return isManaged || isOther ? undefined : point
}

/** Returns the mount points of unmountable Unraid disks and pools that may hold files under the given paths. */
export function unreadableMounts(paths: readonly string[], {disks}: Pick<ServerState, 'disks'>): string[] {
  return disks
    .filter(({fsStatus = ''}) => /^unmountable/i.test(fsStatus))
    .filter(({slot}) => paths.some((path) => isMerged(path) || split(path)?.mount === slot))
    .map(({slot}) => `/mnt/${slot}`)
}

/** Returns the equivalents of a path on each Unraid disk and pool, and in /mnt/user and /mnt/user0. */
export function aliasesOf(path: string, {disks}: Pick<ServerState, 'disks'>): string[] {
  const parts = split(path)
  if (parts === undefined) return [path]

  const slots = disks.filter(({fsStatus, type}) => type !== 'Flash' && fsStatus !== undefined).map(({slot}) => slot)
  return [...new Set([parts.mount, ...MERGED, ...slots])].map((mount) => `/mnt/${mount}${parts.rest}`)
}

/**
 * Unraid shows the same files under several paths. This maps each redundant path to the path that covers it. For
 * example, /mnt/cache/appdata maps to /mnt/user/appdata, which combines the files of all disks.
 */
export function duplicatePaths(paths: readonly string[]): Map<string, string> {
  const rank = (path: string): number => MERGED.toReversed().indexOf(split(path)!.mount)
  const shows = (outer: string, inner: string): boolean =>
    split(outer)!.mount !== split(inner)!.mount &&
    (isMerged(outer) || isMerged(inner)) &&
    isWithin(sharePath(inner), sharePath(outer)) &&
    (sharePath(inner) !== sharePath(outer) || rank(outer) > rank(inner))
  const onShares = paths.filter((path) => isOnShare(path))
  return new Map(
    onShares.flatMap((inner) => {
      const outer = onShares.find((other) => shows(other, inner))
      return outer === undefined ? [] : [[inner, outer] as const]
    }),
  )
}
