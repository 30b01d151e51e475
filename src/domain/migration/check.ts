import type {ClusterResources} from '../cluster/resources.js'
import {guestLabel} from '../guest.js'
import {ClusterCapacity, memoryShortage} from '../placement/capacity.js'
import type {PlacementFacts} from '../placement/facts.js'
import type {PlacementPolicy} from '../placement/reach.js'

interface KnownMove {
  readonly vmid: number
  readonly to: string
  readonly with?: readonly number[]
}

/**
 * Returns the reasons why a saved plan can no longer be carried out. Ignores guests that have already moved, and
 * assumes that the others move at the same time.
 */
export function planObstacles(
  facts: PlacementFacts,
  leaving: string,
  moves: readonly KnownMove[],
  policy: PlacementPolicy,
): string[] {
  const board = new ClusterCapacity(facts, policy, new Set([leaving]))
  const known = new Map(facts.guests.map((guest) => [guest.vmid, guest]))
  const seen = new Set<number>()
  return moves.flatMap((move) => {
    const guests = [move.vmid, ...(move.with ?? [])].flatMap((vmid) => {
      const guest = known.get(vmid)
      return guest === undefined || guest.node === move.to || seen.has(vmid) ? [] : [guest]
    })
    for (const {vmid} of guests) seen.add(vmid)
    if (guests.length === 0) return []

    const names = guests.map((guest) => guestLabel(guest)).join(', ')
    const node = board.nodeIndex(move.to)
    if (node < 0) return [`${names}: node ${move.to} not found`]

    const unit = board.unit(guests)
    const anchor = board.anchor(unit)
    const obstacle = anchor ?? board.obstacle(unit, node)
    if (obstacle !== undefined) return [`${names}: ${anchor === undefined ? `${move.to}: ` : ''}${obstacle}`]

    board.arrive(unit, node)
    return []
  })
}

/**
 * Returns the reason why a node lacks the memory for another guest right now, or undefined if it has enough.
 * @param coming memory of guests that are migrating to the node, in bytes
 */
export function memoryObstacle(
  {nodes}: Pick<ClusterResources, 'nodes'>,
  node: string,
  bytes: number,
  coming: number,
  policy: PlacementPolicy,
): string | undefined {
  if (bytes === 0) return undefined

  const targetNode = nodes.find((entry) => entry.node === node)
  if (targetNode?.memoryBytes === undefined || targetNode.memoryUsedBytes === undefined) {
    return `the memory of ${node} is unknown`
  }

  const left = targetNode.memoryBytes * policy.memoryCeiling - targetNode.memoryUsedBytes - coming
  return left >= bytes ? undefined : `${node}: ${memoryShortage(left, bytes, policy)}`
}
