/** The parts of a service that is no guest of the cluster: its folders, volumes and databases. */

import {homelab, prose, sentences} from '../../../domain/text/advice.js'
import {isPart, isWaived, waiverFor} from '../../backup/catalog/parts.js'
import type {Omission, Part} from '../../backup/catalog/survival.js'
import {pathsOf} from '../../backup/changes/components.js'
import {inline} from '../../config/draft.js'
import type {Autopilot} from '../../core/autopilot.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import {lostWithAny, type Location} from '../../core/settings/location.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {kindOf} from '../../platforms/service-kinds.js'
import type {Locations} from './locations.js'
import type {BackupCandidate} from './replicas.js'

/** Returns the paths that a backup would read now. Without an answer from Docker, only the configured ones are known. */
export async function currentPaths({programs}: Autopilot, service: ServiceSettings): Promise<readonly string[]> {
  if (service.type !== 'docker') return service.paths

  const found = await kindOf(service).layout?.paths(service, programs)
  return found?.unwrapOr(undefined) ?? service.paths
}

/**
 * Lists the components of the newest backup, and the paths that were added since.
 * @param candidates the service's backups, newest first
 */
export function fileParts(
  service: ServiceSettings,
  paths: readonly string[],
  candidates: readonly BackupCandidate[],
  locations: Locations,
): Part[] {
  const recorded = candidates.find(({backup}) => backup.components !== undefined)?.backup.components ?? []
  const added = paths.filter((path) => !recorded.some((component) => covers(component, path))).map((name) => ({name}))
  const components: Component[] = [...recorded, ...added].filter((component) => isPart(component, service))
  if (components.length === 0) {
    return [
      {name: service.name, location: locations.ofMachine(service), replicas: candidates.map(({replica}) => replica)},
    ]
  }

  return components.map((component) => {
    const {name} = component
    const holders = candidates.filter((candidate) => holdsPath(candidate, name))
    const lacking = candidates.find((candidate) => !holders.includes(candidate))
    return {
      name,
      location: locationOf(component, service, locations),
      replicas: holders.map(({replica}) => replica),
      isWaived: isWaived(component, service),
      ...(lacking && {omission: omissionOf(component, lacking, service)}),
    }
  })
}

/** True if a backup has a path or database. One that does not list its contents is taken to have everything. */
export function holdsPath({backup: {components}, gaps}: BackupCandidate, name: string): boolean {
  if (components === undefined) return true

  const around = components.filter((component) => covers(component, name))
  const own =
    around.find((component) => component.name === name) ?? around.sort((a, b) => b.name.length - a.name.length)[0]
  return own !== undefined && own.leftOut === undefined && !gaps.has(own.name)
}

function covers(component: Component, path: string): boolean {
  return [component.name, ...pathsOf(component)].some((own) => isWithin(path, own))
}

function locationOf(component: Component, service: ServiceSettings, locations: Locations): Location {
  const paths = pathsOf(component).filter((path) => path.startsWith('/'))
  if (paths.length === 0) return locations.ofMachine(service)
  return lostWithAny(paths.map((path) => locations.ofPath(service, path)))
}

function omissionOf(component: Component, {gaps}: BackupCandidate, service: ServiceSettings): Omission {
  const {leftOut, name, remedy} = component
  if (leftOut !== undefined) {
    const waiver = `If it needs no backup, add ${inline(waiverFor(component))} to not_backed_up of ${service.name} in the config file`
    return {reason: leftOut, hint: sentences(remedy && prose`To include it: ${remedy}`, waiver)}
  }

  return {
    reason: gaps.get(name) ?? 'it was added after the backup',
    hint: prose`To back it up now: ${homelab`autopilot backup run ${service.name}`}`,
  }
}
