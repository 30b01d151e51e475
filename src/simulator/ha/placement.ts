import {compact} from '../../domain/compact.js'
import {otherNodes, readNodePriorities} from '../../domain/placement/ha-rules.js'
import {isAtLeast} from '../../schema/release.js'
import type {World} from '../kernel/world.js'
import type {ServiceRecord} from './records.js'
import type {Resource} from './resources.js'

/** The preferred nodes of a service by priority, and whether it may run on others. */
interface Wish {
  readonly priorities: ReadonlyMap<string, number>
  readonly strict: boolean
  readonly failback: boolean
}

/** True if the cluster has HA rules: since 9.0, after all groups of older versions have been migrated. */
export function hasRules({release, store}: World): boolean {
  return isAtLeast(release, '9.2') && store.of('haGroups').size === 0
}

/** The preferred nodes of a service: from its group, or since 9.0 from its node affinity rule. */
function wishOf(world: World, resource: Resource): Wish | undefined {
  const group = resource.group === undefined ? undefined : world.store.of('haGroups').get(resource.group)
  if (group) {
    return {
      priorities: readNodePriorities(String(group['nodes'] ?? '')),
      strict: group['restricted'] === 1,
      failback: group['nofailback'] !== 1,
    }
  }

  const rule = rulesOf(world, resource.sid).find(({type}) => type === 'node-affinity')
  if (rule === undefined) return undefined

  const listed = readNodePriorities(String(rule['nodes'] ?? ''))
  const members = world.members().map(({node}) => node)
  return {
    priorities: rule['affinity'] === 'negative' ? otherNodes(listed, members) : listed,
    strict: rule['strict'] === 1,
    failback: resource.failback,
  }
}

/** The enabled rules that include a service. */
function rulesOf(world: World, sid: string): readonly {readonly [key: string]: unknown}[] {
  return [...world.store.of('haRules').values()].filter(
    (rule) =>
      rule['disable'] !== 1 &&
      String(rule['resources'] ?? '')
        .split(',')
        .includes(sid),
  )
}

/** Returns the IDs of the services that share a positive affinity rule with a service. */
export function companionsOf(world: World, sid: string): readonly string[] {
  return rulesOf(world, sid)
    .filter((rule) => rule['type'] === 'resource-affinity' && rule['affinity'] === 'positive')
    .flatMap((rule) => String(rule['resources']).split(','))
    .filter((other) => other !== sid)
}

/**
 * Chooses the node of a service: the one it left because of maintenance, or else the present one, if no other is better.
 * Otherwise the best allowed one with the fewest services.
 * @param online nodes to choose from
 * @param current its present node; empty if it has to leave in any case
 * @param avoid a node that the service must leave
 */
export function chooseNode(
  world: World,
  resource: Resource,
  online: readonly string[],
  services: Readonly<Record<string, ServiceRecord>>,
  {maintenanceNode, node: current}: Partial<ServiceRecord>,
  avoid?: string,
): string | undefined {
  const wish = wishOf(world, resource)
  const usable = online.filter((node) => node !== avoid)
  const allowed = wish?.strict === true ? usable.filter((node) => wish.priorities.has(node)) : usable
  const candidates = withAffinity(world, resource, allowed, services)
  // if the rule is not strict, other nodes have the lowest priority
  const priority = (node: string): number => wish?.priorities.get(node) ?? -1
  const highest = Math.max(...candidates.map((node) => priority(node)))
  const best = candidates.filter((node) => priority(node) === highest)
  const failback = wish?.failback ?? resource.failback
  if (!failback && current !== undefined && candidates.includes(current)) return current
  if (maintenanceNode !== undefined && best.includes(maintenanceNode)) return maintenanceNode
  if (current !== undefined && best.includes(current)) return current

  const load = (node: string): number => Object.values(services).filter((service) => service.node === node).length
  return [...best].sort((a, b) => load(a) - load(b) || (a < b ? -1 : 1))[0]
}

/** Limits the nodes to those that the affinity rules between services allow. */
function withAffinity(
  world: World,
  {sid}: Resource,
  nodes: readonly string[],
  services: Readonly<Record<string, ServiceRecord>>,
): readonly string[] {
  let result = nodes
  for (const rule of rulesOf(world, sid)) {
    if (rule['type'] !== 'resource-affinity') continue

    const others = String(rule['resources'])
      .split(',')
      .filter((other) => other !== sid)
    // A migrating service counts on its target. Otherwise a companion that arrives first would be sent back.
    const occupied = new Set(compact(others.map((other) => services[other]?.target ?? services[other]?.node)))
    const fitting = result.filter((node) => occupied.has(node) === (rule['affinity'] === 'positive'))
    if (rule['affinity'] === 'negative') result = fitting
    else if (occupied.size > 0 && fitting.length > 0) result = fitting
  }

  return result
}
