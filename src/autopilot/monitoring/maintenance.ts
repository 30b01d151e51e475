/** The names in maintenance windows. */

import {didYouMean} from '../../domain/text/suggest.js'
import {Inventory} from '../../services/lookup/inventory.js'
import type {Autopilot} from '../core/autopilot.js'
import {monitored, serviceOf, type Monitored} from '../core/settings/monitored.js'
import type {AutopilotSettings} from '../core/settings/settings.js'

/** A service's name covers its components. A node's name covers its storages. The monitor adds its guests. */
export function isCovered(subject: Monitored, name: string): boolean {
  const isOfNode = ['capacity', 'node', 'storage'].includes(subject.kind) && subject.key.split('/')[0] === name
  return subject.name === name || serviceOf(subject) === name || isOfNode
}

/** Returns the names in maintenance windows that are no services. They may be nodes. */
export function otherNamesInWindows({monitoring, services, skipped}: AutopilotSettings): string[] {
  const known = new Set([...services, ...skipped].map(({name}) => name))
  return [...new Set(monitoring.maintenance.flatMap((window) => window.services ?? []))].filter(
    (name) => !known.has(name),
  )
}

/** Returns a warning for each name that covers nothing. Returns none while the cluster's nodes are unknown. */
export async function unmatchedWindowWarnings(autopilot: Autopilot, isOnline: boolean): Promise<string[]> {
  const {health, settings} = autopilot
  const recorded = [...health.last().values()]
  const hasCluster = settings.monitoring.cluster
  const listed = isOnline && hasCluster ? await listNodes(autopilot) : undefined
  const nodes = listed ?? recorded.filter(({kind}) => kind === 'node').map(({key}) => key)
  if (hasCluster && nodes.length === 0) return []

  const subjects = [...recorded, ...nodes.map((node) => monitored('node', node)), monitored('internet')]
  const names = [...settings.services.map(({name}) => name), ...nodes]
  return otherNamesInWindows(settings)
    .filter((name) => !subjects.some((subject) => isCovered(subject, name)))
    .map((name) => {
      const fix = didYouMean(name, names) || 'Name a service or a node'
      return `monitoring.maintenance names "${name}", which matches nothing, so that window silences no alert for it. ${fix}`
    })
}

async function listNodes(autopilot: Autopilot): Promise<string[] | undefined> {
  const resources = await (await autopilot.cluster()).asyncAndThen((pve) => pve.repository(Inventory).resources())
  return resources.map(({nodes}) => nodes.map(({node}) => node)).unwrapOr(undefined)
}
