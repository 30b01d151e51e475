import {nodeObstacle} from '../node/node.js'
import {ClusterCapacity} from '../placement/capacity.js'
import type {PlacementFacts, PlacementGuest} from '../placement/facts.js'
import {bestFirst, type NodeCandidate, type Placement, type Rejection} from '../placement/placement.js'
import type {PlacementPolicy} from '../placement/reach.js'
import {groupOf} from './groups.js'

/**
 * Where an existing guest could run: all nodes with their scores, or the reason why they are excluded. The present node is a
 * candidate too, unless it takes no guests. Guests that HA keeps together with this one would move too.
 */
export function explainGuest(
  facts: PlacementFacts,
  guest: PlacementGuest,
  policy: PlacementPolicy,
): Placement<NodeCandidate> {
  const board = new ClusterCapacity(facts, policy)
  const group = groupOf(guest, facts)
  const unit = board.unit(
    group.filter(({node}) => node === guest.node),
    group.filter(({node}) => node !== guest.node),
  )
  const anchor = board.anchor(unit)
  const candidates: NodeCandidate[] = []
  const rejected: Rejection[] = []
  for (const [number, node] of board.nodes.entries()) {
    const here = node === guest.node
    const nodeEntry = board.index.node(node)
    const off = nodeEntry === undefined ? undefined : nodeObstacle(nodeEntry)
    const reason = here ? unit.out[number] : (off ?? anchor ?? board.obstacle(unit, number))
    if (reason !== undefined) {
      rejected.push({
        node,
        reason,
        ...(!here && off === undefined && anchor === undefined && board.lacksMemory(unit, number) && {lacks: 'memory'}),
      })
      continue
    }

    const memory = board.totalMemory(number)
    candidates.push({
      node,
      ...(memory !== undefined && {
        freeMemoryAfterBytes: memory - board.load(number) - (here ? 0 : unit.memoryBytes),
      }),
      guestCount: facts.guests.filter((guest) => guest.node === node && !guest.template).length,
      ...board.score(unit, number),
    })
  }

  return {candidates: bestFirst(candidates), rejected}
}
