import {listItems} from '../text/lines.js'
import {naturalOrder} from '../text/natural-order.js'

/** HA rules of Proxmox VE 9; the groups of older releases are converted to node affinities. */
export interface HaRules {
  readonly nodeAffinities: readonly NodeAffinity[]
  readonly resourceAffinities: readonly ResourceAffinity[]
  /** Rules with a type or an affinity of a newer release. */
  readonly unknown?: readonly {readonly name: string; readonly vmids: ReadonlySet<number>}[]
}

/** Guests and the nodes that HA prefers for them. */
export interface NodeAffinity {
  readonly name: string
  readonly vmids: ReadonlySet<number>
  /** Priority of each node; HA uses the online node with the highest one. */
  readonly nodes: ReadonlyMap<string, number>
  /** If true, the guests never run on other nodes; otherwise only while none of these nodes is online. */
  readonly strict: boolean
  /** True if the rule means all nodes except `nodes`. Placement needs `withPositiveAffinities` first. */
  readonly isNegative?: boolean
}

/** Guests that HA keeps together (`positive`) or apart (`negative`). */
export interface ResourceAffinity {
  readonly name: string
  readonly affinity: 'negative' | 'positive'
  readonly vmids: ReadonlySet<number>
}

export const NO_HA_RULES: HaRules = {nodeAffinities: [], resourceAffinities: []}

/** Priority of nodes that a rule does not name; lower than all others. */
const ELSEWHERE = -1

/** Parses nodes with priorities (`pve1:2,pve2`); the default priority is 0. */
export function readNodePriorities(text: string): Map<string, number> {
  return new Map(
    listItems(text).map((item) => {
      const [node = '', priority = '0'] = item.split(':')
      return [node, Number(priority)] as const
    }),
  )
}

/** Parses `vm:100,ct:101` into VMIDs. The type is ignored, because HA accepts the wrong one too. */
export function readHaResources(text: string): Set<number> {
  return new Set(
    text
      .split(/[\s,;]+/)
      .map((sid) => Number(/^(?:vm|ct):(\d+)$/.exec(sid)?.[1]))
      .filter((vmid) => !Number.isNaN(vmid)),
  )
}

/** The priorities that a negative node affinity stands for: all other nodes, equally preferred. */
export function otherNodes(avoided: ReadonlyMap<string, number>, all: readonly string[]): Map<string, number> {
  return new Map(all.filter((node) => !avoided.has(node)).map((node) => [node, 0]))
}

/** Replaces each negative node affinity with the positive one that has the same effect on these nodes. */
export function withPositiveAffinities(rules: HaRules, nodes: readonly string[]): HaRules {
  const nodeAffinities = rules.nodeAffinities.map(({isNegative, ...rule}) =>
    isNegative === true ? {...rule, nodes: otherNodes(rule.nodes, nodes)} : rule,
  )
  return {...rules, nodeAffinities}
}

/** The name of a rule for this guest that is not understood; undefined if there is none. */
export function unknownRuleOf(vmid: number, {unknown = []}: HaRules): string | undefined {
  return unknown.find(({vmids}) => vmids.has(vmid))?.name
}

/** The node affinity of a guest. Proxmox VE allows at most one. */
export function findNodeAffinity(vmid: number, {nodeAffinities}: HaRules): NodeAffinity | undefined {
  return nodeAffinities.find(({vmids}) => vmids.has(vmid))
}

/**
 * Why HA would not leave a guest on a node; undefined if it would. A strict rule allows only its own nodes. With failback, HA
 * moves a guest to the best node that is online (docs/proxmox/cluster.md, "High availability").
 * @param usable true for nodes that are online and not in maintenance
 */
export function haObstacle(
  vmid: number,
  failback: boolean,
  node: string,
  rules: HaRules,
  usable: (node: string) => boolean,
): string | undefined {
  const unknown = unknownRuleOf(vmid, rules)
  if (unknown !== undefined) return `cannot tell which nodes HA rule ${unknown} allows`

  const rule = findNodeAffinity(vmid, rules)
  if (rule === undefined) return undefined

  const names = [...rule.nodes.keys()].sort(naturalOrder)
  if (rule.strict && !rule.nodes.has(node)) return `HA rule ${rule.name} keeps it on ${names.join(', ')}`
  if (!failback) return undefined

  const own = rule.nodes.get(node) ?? ELSEWHERE
  const better = names.filter((name) => usable(name) && (rule.nodes.get(name) ?? 0) > own)
  const best = Math.max(...better.map((name) => rule.nodes.get(name) ?? 0))
  const [first] = better.filter((name) => rule.nodes.get(name) === best)
  return first === undefined ? undefined : `HA would move it back to ${first} (rule ${rule.name})`
}

/** How much the guest's HA rule prefers a node, 0..1, from the rank of its priority; undefined without a rule. */
export function haPreference(vmid: number, node: string, rules: HaRules): number | undefined {
  const rule = findNodeAffinity(vmid, rules)
  if (rule === undefined) return undefined

  const own = rule.nodes.get(node)
  if (own === undefined) return 0

  const priorities = [...new Set(rule.nodes.values())].sort((a, b) => a - b)
  return (priorities.indexOf(own) + 1) / priorities.length
}
