/** Parses mount tables. See proc(5) and fstab(5). */

import {posix} from 'node:path'
import {isWithin} from './paths.js'

/**
 * For shell scripts, the folder in /proc that has the mount tables of the host. In a view, those of `self` also list the
 * protected folders, which would look like disks.
 */
export const HOST_PROCESS = '/proc/${VIEW_HOST_PID:-self}'

/** An entry of /proc/mounts or /etc/fstab. */
export interface Mount {
  readonly source: string
  readonly point: string
  readonly type: string
  readonly options: string
}

/** An entry of /proc/PID/mountinfo, which unlike /proc/mounts tells the source of a bind mount. */
export interface MountInfo {
  /** The filesystem's device number, as `MAJOR:MINOR`. */
  readonly device: string
  /** The folder of the filesystem that appears at `point`. */
  readonly root: string
  readonly point: string
  readonly type: string
  readonly source: string
}

/** Decodes a field of a mount table, in which a space is `\040`. */
function unescapeOctal(field: string): string {
  return field.replaceAll(/\\([0-7]{3})/g, (_match, octal: string) => String.fromCodePoint(Number.parseInt(octal, 8)))
}

/** Parses /proc/mounts or /etc/fstab, as text or as a byte string. */
export function parseMounts(table: string): Mount[] {
  const mounts: Mount[] = []
  for (const line of table.split('\n')) {
    // `\s` would also match the byte 0xA0, which is part of many UTF-8 characters.
    const fields = line.match(/[^\t\r ]+/g) ?? []
    const [source = '', point = '', type = '', options = ''] = fields.map((field) => unescapeOctal(field))
    if (point === '' || source.startsWith('#')) continue

    mounts.push({source, point: point.replace(/(.)\/+$/, '$1'), type, options})
  }

  return mounts
}

export function parseMountinfo(table: string): MountInfo[] {
  const lines = table.split('\n').map((line) => line.split(' ').map((field) => unescapeOctal(field)))
  return lines
    .filter((fields) => fields.includes('-'))
    .map((fields) => {
      const [device = '', root = '', point = ''] = fields.slice(2)
      const [type = '', source = ''] = fields.slice(fields.indexOf('-') + 1)
      return {device, root, point, type, source}
    })
}

/** Returns the mount that holds a real path. Of several at one point, the last one covers the others. */
export function mountOf<T extends Pick<Mount, 'point'>>(path: string, mounts: readonly T[]): T | undefined {
  const around = mounts.filter(({point}) => isWithin(path, point))
  return around.toSorted((a, b) => a.point.length - b.point.length).at(-1)
}

/** Returns the other paths at which bind mounts show a real folder, a part of it, or a mount below it. */
export function aliasesOf(folder: string, mounts: readonly MountInfo[]): string[] {
  const below = mounts.map(({point}) => point).filter((point) => isWithin(point, folder))
  const aliases = new Set<string>()
  for (const path of new Set([folder, ...below])) {
    const own = mountOf(path, mounts)
    if (own === undefined) continue

    const inFilesystem = posix.join(own.root, posix.relative(own.point, path))
    for (const other of mounts.filter(({device}) => device === own.device)) {
      const isPart = isWithin(other.root, inFilesystem)
      if (!isPart && !isWithin(inFilesystem, other.root)) continue

      const alias = isPart ? other.point : posix.join(other.point, posix.relative(other.root, inFilesystem))
      if (mountOf(alias, mounts) === other && !isWithin(alias, folder)) aliases.add(alias)
    }
  }

  return [...aliases]
}
