/**
 * An application's database and its files must be of one age. A database that is newer than the files knows some that
 * are gone, and Syncthing then deletes them on every other device.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {isWithinAny} from '../../../backup/changes/paths.js'
import {quotedPath} from '../../../backup/changes/wording.js'
import type {Autopilot} from '../../../core/autopilot.js'
import {METADATA_FOLDER} from '../../../core/drivers/metadata.js'
import {isWithin, linkFreePaths} from '../../../core/programs/paths.js'
import {toBytes} from '../../../core/programs/tar-format.js'
import type {Component} from '../../../core/settings/component.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import type {Backup, FileEntry} from '../../../core/state/catalog-records.js'
import {findStores} from '../../../core/stores.js'
import {listHost} from './survey.js'
import {innermost} from './tree.js'

/** A database server, SQLite file or store in a backup. */
export interface StoredDatabase {
  readonly name: string
  /** Its file or folder, as the backup names it. */
  readonly path: string
  readonly isFile: boolean
  /** The latest modification time of its files in the backup, in seconds since 1970. Absent if it was dumped. */
  readonly modifiedAt?: number
}

interface Subject {
  readonly autopilot: Autopilot
  readonly service: ServiceSettings
  readonly backup: Backup
}

/** Returns the file or data directory of a backed-up database. Undefined for other components, and for remote servers. */
export function databasePath({database, leftOut, name, paths = []}: Component): string | undefined {
  if (database === undefined || leftOut !== undefined) return undefined
  return [name, ...paths].find((path) => path.startsWith('/') && !isWithin(path, METADATA_FOLDER))
}

/** Returns the databases of a backup on the service's host, including the stores that count as one. */
export function storedDatabases({components = []}: Backup, files: Iterable<FileEntry>): StoredDatabase[] {
  const databases = new Map<string, StoredDatabase>()
  for (const [path, {standsAlone, title}] of findStores(files)) {
    if (!standsAlone) databases.set(path, {name: `${title} in ${path}`, path, isFile: false})
  }

  for (const component of components) {
    const path = databasePath(component)
    const isFile = component.database?.engine === 'sqlite'
    if (path !== undefined) databases.set(path, {name: component.name, path, isFile})
  }

  for (const {modifiedAt, path, type} of databases.size === 0 ? [] : files) {
    const database = databases.get(innermost(path.replace(/-wal$/, ''), databases) ?? '')
    if (database === undefined || type !== 'file' || modifiedAt === undefined) continue

    databases.set(database.path, {...database, modifiedAt: Math.max(modifiedAt, database.modifiedAt ?? 0)})
  }

  return [...databases.values()]
}

/**
 * Returns the databases of which any file on the host was written after the backup. Fails like `listHost`.
 * @param locate returns the present location of a path in the backup
 */
export function changedDatabases(
  {autopilot, backup, service}: Subject,
  databases: readonly StoredDatabase[],
  locate: (path: string) => string,
): ResultAsync<StoredDatabase[], Failure> {
  const site = {host: service.host, programs: autopilot.programs, service: service.name, protectedPaths: []}
  return safeTry(async function* () {
    const changed = new Set<StoredDatabase>()
    for (const database of databases) {
      const located = locate(database.path)
      const [current = located] = yield* linkFreePaths([located], site)
      // The slash follows a folder that is a symbolic link.
      const paths = database.isFile ? [current, `${current}-wal`] : [`${current}/`]
      yield* listHost({...site, roots: paths.map((path) => ({path: toBytes(path)}))}, ({mtime, size, type}) => {
        // The times in the backup come from the host's own clock, but may lack the fraction of a second.
        const isNewer =
          Number(mtime) * 1000 > backup.time || Math.floor(Number(mtime)) > (database.modifiedAt ?? Infinity)
        if (type === 'file' && size > 0 && isNewer) changed.add(database)
      })
    }

    return ok([...changed])
  })
}

/**
 * True if an application may write to a path of its backup. For a Compose project, that takes a writable mount. Other
 * services are assumed to write to everything but their configuration.
 */
export function isWritten(path: string, {backup, service}: Omit<Subject, 'autopilot'>): boolean {
  const mounts = (backup.components ?? []).flatMap((component) => component.mounts ?? [])
  if (mounts.length === 0) return path !== service.compose && !isWithin(path, '/etc')

  const writable = mounts.filter(({isReadOnly}) => !isReadOnly).map((mount) => mount.path)
  return isWithinAny(path, writable)
}

/** Explains the danger of older files in a folder beside a database that has changed. */
export function newerDatabaseText({name}: StoredDatabase, folder: string): string {
  const ages = `the database (${quotedPath(name)}) is newer than the backup of ${quotedPath(folder)}`
  return `${ages}, so it may know files that are gone. A sync server deletes such files on your other devices`
}
