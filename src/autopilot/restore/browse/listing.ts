import path from 'node:path'
import {ok, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {BackupPart} from '../../core/drivers/restorer.js'
import {lossyForms} from '../../core/programs/file-names.js'
import {isWithin} from '../../core/programs/paths.js'
import {absoluteName} from '../../core/programs/tar.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {FileEntry, Backup} from '../../core/state/catalog-records.js'
import {listFiles, partOf} from '../../platforms/files/restore-part.js'
import {isSearchable} from './search.js'

export interface WantedPath {
  /** The path to look up in the backup. It may be relative to one of the service's folders. */
  readonly wanted: string
  /** True to look up `wanted` only as an absolute path, without also searching for it inside the service's folders. */
  readonly isExact?: boolean
}

/** Returns the absolute paths that a wanted path may mean, the likeliest first. */
export function candidatePaths(service: ServiceSettings, backup: Backup, {isExact, wanted}: WantedPath): string[] {
  const components = (backup.components ?? []).map(({name}) => name)
  const roots = isExact ? ['/'] : [...service.paths, ...components, '/']
  const paths = roots.map((root) => absoluteName(path.join('/', root, wanted)))
  return [...new Set([...paths, ...paths.flatMap(lossyForms)])]
}

/** Finds a file or folder in a backup, and lists everything in it except for directories. Fails with `not-found`. */
export function findPath(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  {isExact = false, wanted}: WantedPath,
): ResultAsync<{readonly path: string; readonly files: readonly FileEntry[]}, Failure> {
  const paths = candidatePaths(service, backup, {isExact, wanted})
  return listFiles(autopilot, service, backup, {paths, select: withoutChecksum}).andThen((listed) => {
    const found = paths.find((candidate) => listed.some((file) => isWithin(file.path, candidate)))
    if (found === undefined) {
      const dumped = backup.components?.find(
        ({database, paths: stored}) => database?.method === 'dump' && stored?.some((part) => paths.includes(part)),
      )
      if (dumped !== undefined) {
        return fail(
          'not-found',
          `${shortBackupId(backup.id)} contains a dump of the database ${dumped.name}, not its files`,
          {
            hint: `To restore the database, restore ${service.name} with --in-place and without --path. To get only the dump file, use --path ${dumped.paths?.[0]}`,
          },
        )
      }

      const relativePathNote =
        isExact || service.paths.length === 0 ? '' : `Relative paths are resolved from ${service.paths.join(' or ')}. `
      const search = prose`If the file was deleted, search all backups: ${homelab`autopilot backup find ${path.basename(wanted)} ${service.name}`}`
      const browse = prose`If the file was deleted, choose an older backup with --before. To list the files: ${homelab`autopilot backup files ${service.name}`}`
      return fail('not-found', `${shortBackupId(backup.id)} does not contain ${wanted}`, {
        isDefinite: true,
        hint: prose`${relativePathNote}${isSearchable(autopilot, service) ? search : browse}`,
      })
    }

    return ok({path: found, files: listed.filter((file) => file.type !== 'directory' && isWithin(file.path, found))})
  })
}

/**
 * Finds a file or folder in a backup, and returns its path, file count and size for a restore. Fails with `not-found`.
 */
export function findPart(
  autopilot: Autopilot,
  service: ServiceSettings,
  backup: Backup,
  wanted: WantedPath,
): ResultAsync<BackupPart, Failure> {
  return findPath(autopilot, service, backup, wanted).map(({files, path: found}) => partOf(found, files))
}

/**
 * Drops the checksum and other fields that are only needed to compare backups. This halves the memory use of a long
 * file list.
 */
export function withoutChecksum({link, path: file, sizeBytes, type}: FileEntry): FileEntry {
  return {path: file, type, ...defined({sizeBytes, link})}
}
