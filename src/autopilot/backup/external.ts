/**
 * The snapshots that the owner made with restic itself. They never enter the catalog, so nothing can count, copy or
 * prune them. Only the commands that ask for them with `withExternal` see them.
 */

import type {Autopilot} from '../core/autopilot.js'
import type {ExternalSnapshot} from '../core/drivers/destination.js'
import {overlaps} from '../core/programs/paths.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {primaryTarget} from '../core/settings/target.js'
import type {Backup} from '../core/state/catalog-records.js'
import {pathsOf} from './changes/components.js'

const HOST_NAME = /^[\w.-]{1,64}$/

export function isExternalBackup({externalPaths}: Pick<Backup, 'externalPaths'>): boolean {
  return externalPaths !== undefined
}

/** Returns the paths of a service. Those of a Docker application are known from its newest backup. */
export function servicePaths({catalog, settings}: Autopilot, service: ServiceSettings): string[] {
  const [newest] = catalog.replicas(primaryTarget(settings, service))
  const stored = (newest?.receipt.components ?? []).flatMap((component) => pathsOf(component))
  return [...service.paths, ...stored].filter((path) => path.startsWith('/'))
}

/** Returns the snapshots that have files of a service. */
export function externalBackups(
  autopilot: Autopilot,
  service: ServiceSettings,
  snapshots: readonly ExternalSnapshot[],
): Backup[] {
  if (snapshots.length === 0 || autopilot.drivers.source(service).capabilities.asNewGuest) return []

  const own = servicePaths(autopilot, service)
  return snapshots
    .filter(({paths}) => paths.some((path) => path.startsWith('/') && own.some((other) => overlaps(path, other))))
    .map(({computer = '', id, paths, sizeBytes = 0, time}) => ({
      id,
      run: id,
      time,
      sizeBytes,
      service: service.name,
      state: 'unverified',
      from: `restic${HOST_NAME.test(computer) ? ` on ${computer}` : ''} (not ours)`,
      isUnauthenticated: true,
      externalPaths: paths,
    }))
}
