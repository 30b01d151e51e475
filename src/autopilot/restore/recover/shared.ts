/** Several services may use one folder. A recovery restores it once, from the newest backup, and then keeps it. */

import {isWithin, overlaps} from '../../core/programs/paths.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {storedPaths, unsavedPaths, type ServiceBackup} from './paths.js'

export function isOnSameHost(one: ServiceSettings, other: ServiceSettings): boolean {
  return one.host?.destination === other.host?.destination
}

/**
 * Returns, for each service, the names of those that must be restored first, because they bring back a folder that it
 * uses. The map lists a service after those, and has no cycles.
 */
export function providersByService(subjects: readonly ServiceBackup[]): Map<string, string[]> {
  const ranked = byPreference(subjects)
  const providers = new Map<string, string[]>()
  const visited = new Set<ServiceBackup>()

  function provides(other: ServiceBackup, user: ServiceBackup): boolean {
    if (other === user || !isOnSameHost(other.service, user.service)) return false
    if (overlap(storedPaths(other), storedPaths(user))) return ranked.indexOf(other) < ranked.indexOf(user)
    return overlap(storedPaths(other), unsavedPaths(user))
  }

  function visit(user: ServiceBackup): void {
    if (visited.has(user)) return

    visited.add(user)
    const earlier = ranked.filter((other) => provides(other, user))
    for (const other of earlier) visit(other)

    const names = earlier.map(({service}) => service.name).filter((name) => providers.has(name))
    providers.set(user.service.name, names)
  }

  for (const subject of subjects) visit(subject)
  return providers
}

/**
 * Sorts the newest backup run first. Within one run, a Docker service comes first, because only it can load the dumps
 * of its containers. Then an outer folder comes before an inner one, which preserves the hard links between them.
 */
function byPreference(subjects: readonly ServiceBackup[]): ServiceBackup[] {
  const startOfRun = ({backup}: ServiceBackup): number =>
    Math.min(...subjects.filter((other) => other.backup.run === backup.run).map((other) => other.backup.time))
  const isDocker = ({service}: ServiceBackup): number => Number(service.type === 'docker')

  function countAround(subject: ServiceBackup): number {
    const own = storedPaths(subject)
    const isAround = (folder: string): boolean => !own.includes(folder) && own.some((path) => isWithin(path, folder))
    return subjects.filter((other) => storedPaths(other).some(isAround)).length
  }

  return subjects.toSorted(
    (a, b) =>
      startOfRun(b) - startOfRun(a) ||
      isDocker(b) - isDocker(a) ||
      countAround(a) - countAround(b) ||
      b.backup.time - a.backup.time,
  )
}

function overlap(some: readonly string[], others: readonly string[]): boolean {
  return some.some((path) => others.some((other) => overlaps(path, other)))
}
