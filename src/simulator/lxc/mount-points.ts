import {parsePropertyString} from '../../domain/text/property-string.js'
import {PveError} from '../kernel/pve-error.js'
import type {GuestConfig} from '../kernel/state.js'
import {formatDiskSize} from '../storage/volumes.js'
import {parseDiskSize} from '../views/disks.js'

/** `STORAGE:GIB`: a new volume. */
export const NEW_DISK = /^([^\s:]+):(\d+(?:\.\d+)?)$/

/** `rootfs`, `mpN` or `unusedN` of a container. */
export interface MountPoint {
  /** Volume id, or path of a device or directory. */
  readonly volume: string
  readonly type: 'bind' | 'device' | 'volume'
  /** Size in bytes. */
  readonly size?: number
  /** The other options, as they were written. */
  readonly rest: ReadonlyMap<string, string>
}

/**
 * Parses a mount point.
 * @throws PveError 500 `format error` with the details if it is missing or incomplete
 */
export function parseMountPoint(key: string, value: number | string | undefined): MountPoint {
  const parts = parsePropertyString(String(value ?? ''), {defaultKey: 'volume'})
  const volume = parts.get('volume')
  const missing = ['volume', ...(/^mp\d/.test(key) ? ['mp'] : [])].filter((name) => !parts.has(name))
  if (volume === undefined || missing.length > 0) {
    const text = 'property is missing and it is not optional'
    throw new PveError(500, 'format error', Object.fromEntries(missing.map((name) => [name, text])))
  }

  const size = parseDiskSize(parts.get('size') ?? '')
  const rest = new Map([...parts].filter(([name]) => name !== 'volume' && name !== 'size'))
  return {volume, type: mountType(volume), ...(size !== undefined && {size}), rest}
}

function mountType(volume: string): MountPoint['type'] {
  if (volume.startsWith('/dev/')) return 'device'
  return volume.startsWith('/') ? 'bind' : 'volume'
}

/** Formats a mount point like the server: volume, path, then the other options in alphabetical order. */
export function printMountPoint({volume, size, rest}: MountPoint): string {
  const parts = new Map(rest)
  if (size !== undefined) parts.set('size', formatDiskSize(size))
  return printSorted(volume, parts, 'mp')
}

/** Formats `HEAD,first=…`, then the other options in alphabetical order. `yes` and `no` become 1 and 0. */
function printSorted(head: string | undefined, parts: ReadonlyMap<string, string>, first: string): string {
  const keys = [...parts.keys()].sort((a, b) => Number(b === first) - Number(a === first) || (a < b ? -1 : 1))
  const texts = keys.map((key) => `${key}=${parts.get(key)}`)
  return [...(head === undefined ? [] : [head]), ...texts].join(',')
}

/** The root file system and the mount points of a configuration, in the order in which they are mounted. */
export function mountPoints(
  config: GuestConfig,
  {unused = false} = {},
): readonly (readonly [key: string, mountPoint: MountPoint])[] {
  const index = (key: string): number => Number(/\d+$/.exec(key)?.[0] ?? -1)
  const pattern = unused ? /^(?:rootfs|mp\d+|unused\d+)$/ : /^(?:rootfs|mp\d+)$/
  const rank = (key: string): number => ['rootfs', 'mp', 'unused'].findIndex((prefix) => key.startsWith(prefix))
  return Object.keys(config)
    .filter((key) => pattern.test(key))
    .sort((a, b) => rank(a) - rank(b) || index(a) - index(b))
    .map((key) => [key, parseMountPoint(key, config[key])] as const)
}

/** True if one of the configurations contains a volume. */
export function usesVolume(configs: readonly GuestConfig[], volid: string): boolean {
  return configs.some((config) => mountPoints(config).some(([, {volume}]) => volume === volid))
}

/** A network interface as the server stores it, with a MAC address and its type. */
export function printNetwork(value: string, newAddress: () => string): string {
  const parts = parsePropertyString(value)
  if (!parts.has('hwaddr')) parts.set('hwaddr', newAddress())

  parts.set('type', 'veth')
  return printSorted(undefined, parts, 'name')
}

/** Replaces the MAC address of a network interface. */
export function withNewAddress(value: string, newAddress: () => string): string {
  const parts = parsePropertyString(value)
  parts.delete('hwaddr')
  return printNetwork([...parts].map(([key, text]) => `${key}=${text}`).join(','), newAddress)
}
