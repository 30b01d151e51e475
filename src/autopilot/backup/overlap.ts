import {overlaps} from '../core/programs/paths.js'
import {addressOf} from '../core/programs/remote-host.js'
import {canonicalPath} from '../core/settings/platform.js'
import type {ServiceSettings} from '../core/settings/settings.js'

/** Returns the other services that share files with this one. Only the paths in the config file are compared. */
export function servicesSharingFiles(
  service: ServiceSettings,
  services: readonly ServiceSettings[],
): ServiceSettings[] {
  return services.filter(
    (other) =>
      other.name !== service.name && addressOf(other.host) === addressOf(service.host) && overlap(service, other),
  )
}

function overlap(first: ServiceSettings, second: ServiceSettings): boolean {
  return foldersOf(first).some((a) => foldersOf(second).some((b) => overlaps(a, b)))
}

function foldersOf(service: ServiceSettings): readonly string[] {
  const {compose, paths, restorePaths = []} = service
  const folders = [...paths, ...restorePaths, ...(compose === undefined ? [] : [compose])]
  return folders.map((folder) => canonicalPath(service, folder))
}
