/** The rules for the paths that `docker diff` lists. */

import {posix} from 'node:path'
import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Container} from '../compose/types.js'

const SYSTEM_FOLDERS = ['/dev', '/proc', '/run', '/sys', '/var/run']
const PACKAGE_MANAGERS = ['apk', 'apt', 'dnf', 'dpkg', 'pacman', 'PackageKit', 'rpm', 'yum', 'zypp']
/** The next image brings its own. */
const PACKAGE_DATABASES = [
  '/lib/apk',
  '/nix/var',
  '/usr/lib/apk',
  '/usr/lib/sysimage',
  '/usr/share/rpm',
  ...PACKAGE_MANAGERS.map((name) => `/var/lib/${name}`),
]
const DISPOSABLE_PATHS = [...SYSTEM_FOLDERS, ...PACKAGE_DATABASES]
/** Matches `tmp`, `.cache`, `__pycache__` and `Code Cache`, but not `geocache` or `templates`. */
const DISPOSABLE_FOLDER = /^(?:\.npm|\.pnpm-store|[._]?te?mp|(?:.*[._ -])?(?:ca|py)?caches?_*)$/i
/** Images clone their plugins, and browsers keep an SQLite file of certificates. */
const TOOL_FOLDER = /^\.(?:git|pki)$/i
const LOG_OR_PACKAGE_FOLDER = /\/(?:logs?|node_modules|(?:dist|site)-packages)\//i

/** Packages install into these. Some systems have the last three outside /usr. */
export const SOFTWARE = /^\/(?:usr|opt|s?bin|lib|lib64)\//
/** Each `docker cp` is a process. With more files than this, their folders are read instead. */
const MAX_READS = 24

/** True if a container has added the path, and false if its image has that path too. */
export type LayerChanges = ReadonlyMap<string, boolean>

/** Parses the output of `docker diff`, without the deleted paths. */
export function parseChanges(printed: string): Result<LayerChanges, Failure> {
  if (printed.trim() !== '' && !/^[ACD] \//m.test(printed)) {
    return fail('unexpected', 'docker diff printed a list of files in an unknown format')
  }

  const changes = new Map<string, boolean>()
  // A name may contain a line break.
  for (const record of printed.replace(/\n$/, '').split(/\n(?=[ACD] \/)/)) {
    const path = record.slice(2)
    if (/^[AC] \/./s.test(record) && posix.resolve(path) === path) changes.set(path, record.startsWith('A'))
  }

  return ok(changes)
}

/** True for a file that is no database or volume worth keeping, because of the folder that it is in. */
export function isDisposable(path: string): boolean {
  return isTemporary(path) || foldersOf(path).some((name) => TOOL_FOLDER.test(name))
}

/** False for the files in temporary, cache, log and package folders. */
export function isWorthSaving(path: string): boolean {
  return !isTemporary(path) && !LOG_OR_PACKAGE_FOLDER.test(path)
}

/** True for the files in temporary and cache folders, and for the databases of package managers. */
export function isTemporary(path: string): boolean {
  return (
    DISPOSABLE_PATHS.some((folder) => isWithin(path, folder)) ||
    foldersOf(path).some((name) => DISPOSABLE_FOLDER.test(name))
  )
}

/** Returns the names of the folders that lead to a file. */
export function foldersOf(path: string): string[] {
  return path.split('/').slice(1, -1)
}

/** Returns the folders that contain a path, outermost first, and without the root. */
export function ancestorsOf(path: string): string[] {
  return foldersOf(path).map((_, index, names) => `/${names.slice(0, index + 1).join('/')}`)
}

export function mountPointsOf({mounts}: Pick<Container, 'mounts'>): string[] {
  return mounts.map(({destination}) => posix.resolve('/', destination))
}

/**
 * Chooses few paths that together contain the given ones.
 * @param mounts no chosen folder contains one of them, because a mount may hold terabytes
 * @param avoided folders that are not chosen in place of their contents
 */
export function pathsToRead(
  paths: readonly string[],
  mounts: readonly string[],
  avoided?: ReadonlySet<string>,
): string[] {
  const depthOf = (path: string): number => path.split('/').length - 1
  const isTooWide = (folder: string): boolean =>
    avoided?.has(folder) === true || mounts.some((mount) => isWithin(mount, folder))

  // Docker garbles a name that is not UTF-8, so such a file is found only through its folder.
  const readable = (path: string): string => {
    const folder = path.replace(/\/[^/]*\uFFFD.*/s, '')
    return folder === '' || isTooWide(folder) ? path : folder
  }

  let chosen = [...new Set(paths.map(readable))]
  const deepest = paths.reduce((most, path) => Math.max(most, depthOf(path)), 0)
  for (let depth = deepest; depth > 1 && chosen.length > MAX_READS; depth--) {
    const widened = chosen.map((path) => {
      const folder = posix.dirname(path)
      return depthOf(path) === depth && !isTooWide(folder) ? folder : path
    })
    chosen = [...new Set(widened)]
  }

  return chosen
}
