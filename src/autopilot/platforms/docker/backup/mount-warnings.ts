import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {toBytes} from '../../../core/programs/tar-format.js'
import type {Component} from '../../../core/settings/component.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {excludedBy} from '../../files/in-place/exclusions.js'
import {realPaths} from './describe.js'
import {storedPathOf, type ApplicationRecord} from './record.js'
import {IN_VOLUME} from './roots.js'

/** Warns about each entry of `exclude_mounts` that is backed up as a part of `roots`. Fails like `Programs.run`. */
export function ignoredExclusions(
  {exclude, excludedMounts = [], host}: Pick<ServiceSettings, 'exclude' | 'excludedMounts' | 'host'>,
  roots: readonly string[],
  programs: Programs,
): ResultAsync<string[], Failure> {
  if (excludedMounts.length === 0) return okAsync([])

  const folders = roots.map((root) => ({name: toBytes(root), path: toBytes(root)}))
  const isExcluded = excludedBy(exclude, folders)
  return realPaths(excludedMounts, {host, programs}).map((resolved) => {
    const warnings: string[] = []
    for (const [mount, path] of resolved) {
      const root = roots.find((folder) => isWithin(path, folder))
      if (root === undefined || isExcluded(toBytes(`${path}/`))) continue

      warnings.push(
        `exclude_mounts has no effect on ${mount}, because the backup contains all of ${root}. A restore in place replaces its files. To leave it out, add ${path} to the exclude setting`,
      )
    }

    return warnings
  })
}

/**
 * Warns about each mount that a container has gained since a backup.
 * @param used the paths that a backup would contain now. Backups do not list other mounts, so their age is unknown.
 */
export function detachedMounts(
  current: ApplicationRecord,
  components: readonly Component[],
  used: readonly string[],
): string[] {
  if (components.length === 0) return []

  const recorded = components.flatMap(({mounts = []}) => mounts)
  const warnings: string[] = []
  for (const {mounts, name, service} of current.containers) {
    // Backups list mounts only for the services of readable Compose files.
    const hasMountList = service !== undefined && recorded.length > 0
    for (const {destination, source, volume} of mounts) {
      const path = storedPathOf(current, source)
      if (!used.some((root) => isWithin(path, root))) continue

      const atMountPoint = recorded.filter((mount) => mount.service === service && mount.destination === destination)
      const earlier = hasMountList ? atMountPoint.map((mount) => mount.path) : components.map((stored) => stored.name)
      // A restore follows a symbolic link to its current target.
      const isKnownLink = path !== source && atMountPoint.length > 0
      if (isKnownLink || earlier.some((stored) => isWithin(portable(path), portable(stored)))) continue

      warnings.push(
        `the restore detaches ${volume ?? source} from ${name} (${destination}), because the backup does not have that mount`,
      )
    }
  }

  return warnings
}

/** Replaces the folder of a volume with its name, because Docker's root folder may have moved. */
function portable(path: string): string {
  return IN_VOLUME.exec(path)?.[2] ?? path
}
