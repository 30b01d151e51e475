import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import type {TargetNode} from './target.js'
import type {NameMapping, MappedKind} from './types.js'

export type Names = Readonly<Record<MappedKind, readonly string[]>>

/** The new storage, bridge and node names that the user has chosen with `--map`, by old name. */
type UserMap = Readonly<Record<MappedKind, ReadonlyMap<string, string>>>

export const CHOSEN = 'chosen with --map'

const KINDS: readonly MappedKind[] = ['storage', 'bridge', 'node']

/**
 * Parses the values of `--map`, which rename nodes, storages and bridges during a recovery. The format is
 * `KIND:OLD=NEW`; `KIND:` is optional if the old name is unambiguous. Fails with `usage` for a malformed value, an
 * unknown name, or two replacements for one name.
 * @param old the names in the lost cluster
 * @param available the names that can replace them
 */
export function parseUserMap(values: readonly string[], old: Names, available: Names): Result<UserMap, Failure> {
  const map = {
    storage: new Map<string, string>(),
    bridge: new Map<string, string>(),
    node: new Map<string, string>(),
  }
  for (const value of values.flatMap((text) => text.split(','))) {
    const invalid = (reason: string, hint: string) =>
      fail<UserMap>('usage', `--map: invalid value "${value}": ${reason}`, {hint, details: {field: 'map', value}})
    const [, prefix, from, to] = /^(?:(storage|bridge|node):)?([\w.-]+)=([\w.-]+)$/.exec(value.trim()) ?? []
    if (from === undefined || to === undefined) {
      return invalid(
        'expected KIND:OLD=NEW',
        'For example: storage:local-lvm=local-zfs, bridge:vmbr1=vmbr0 or node:pve2=pve',
      )
    }

    const allowed = KINDS.filter((kind) => prefix === undefined || kind === prefix)
    const [kind, other] = allowed.filter((candidate) => old[candidate].includes(from))
    if (kind === undefined) {
      const kindLabel = prefix ?? 'storage, bridge or node'
      const known = allowed.map((candidate) => `${listOf(old[candidate])} (${candidate}s)`).join('; ')
      return invalid(`the old cluster had no ${kindLabel} named ${from}`, `Use a name from the old cluster: ${known}`)
    }

    if (other !== undefined) {
      return invalid(
        `${from} is both a ${kind} and a ${other}, so --map is ambiguous`,
        `Use ${kind}:${value} or ${other}:${value}`,
      )
    }

    if (!available[kind].includes(to)) {
      return invalid(`the new cluster has no ${kind} named ${to}`, `Use one of ${listOf(available[kind])}`)
    }

    const earlier = map[kind].get(from) ?? to
    if (earlier !== to) {
      return invalid(`${from} is already mapped to ${earlier} by another --map`, 'Remove one of the two --map values')
    }

    map[kind].set(from, to)
  }

  return ok(map)
}

const listOf = (names: readonly string[]): string => [...new Set(names)].sort().join(', ') || 'none'

/** Maps each node of the old cluster to the node that replaces it. */
export interface NodeMap {
  readonly mapping: readonly NameMapping[]
  /**
   * Returns the new node that replaces the node named `old`. If there is no mapping for that name, returns the node
   * with the most memory.
   */
  of(old: string): TargetNode
}

/**
 * Maps the old cluster's nodes to the new ones. A node is matched by name if possible. The remaining old nodes are
 * distributed over the new nodes that had no match.
 */
export function mapNodes(
  old: readonly string[],
  nodes: readonly TargetNode[],
  chosen: ReadonlyMap<string, string>,
): NodeMap {
  const named = (name: string) => nodes.find((node) => node.name === name)
  const largest = nodes.reduce((best, node) => (node.memoryBytes > best.memoryBytes ? node : best))
  const spare = nodes.filter(({name}) => !old.includes(name))
  const missing = old.filter((name) => named(name) === undefined).sort()
  const of = (name: string) => named(chosen.get(name) ?? name) ?? spare[missing.indexOf(name) % spare.length] ?? largest
  const mapping = old
    .filter((name) => of(name).name !== name)
    .map((from): NameMapping => {
      const reason = chosen.has(from) ? CHOSEN : 'the new cluster has no online node with this name'
      return {kind: 'node', from, to: of(from).name, reason}
    })
  return {mapping, of}
}

/** Removes duplicates from a list. */
export function distinct<T>(items: readonly T[]): T[] {
  return [...new Map(items.map((item) => [JSON.stringify(item), item])).values()]
}
