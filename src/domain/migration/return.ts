import {compact} from '../compact.js'
import {guestLabel, guestRef, type GuestRef} from '../guest.js'
import {nodeObstacle} from '../node/node.js'
import {ClusterCapacity} from '../placement/capacity.js'
import {startMemory, takesMemory, type PlacementFacts, type PlacementGuest} from '../placement/facts.js'
import {haObstacle, unknownRuleOf} from '../placement/ha-rules.js'
import {PlaceIndex, type PlacementPolicy} from '../placement/reach.js'
import {groupOf} from './groups.js'
import {
  blockedGuest,
  memoryPlan,
  movesOf,
  rejections,
  type BlockedGuest,
  type NodeMemoryPlan,
  type PlannedMove,
} from './plan.js'
import {sequenceMoves, type Arrival} from './sequence.js'

/** The original node of a guest, from the journal of a drain. */
export interface GuestOrigin {
  readonly vmid: number
  readonly node: string
  /** True if the guest was shut down there and has to be started again. */
  readonly shutDown?: boolean
}

export interface PlannedStart extends GuestRef {
  readonly node: string
  readonly memoryBytes: number
}

/** How guests return to their original nodes. */
export interface ReturnPlan {
  /** Moves in the order to start them; see `PlannedMove.after`. */
  readonly moves: readonly PlannedMove[]
  /** Guests to start after all moves. */
  readonly starts: readonly PlannedStart[]
  readonly blocked: readonly BlockedGuest[]
  /** VMIDs of guests that are already back and need nothing. */
  readonly home: readonly number[]
  /** VMIDs of deleted guests. */
  readonly gone: readonly number[]
  readonly nodes: readonly NodeMemoryPlan[]
  /** Number of checks whether a guest fits on a node. */
  readonly steps: number
}

/**
 * Plans the return without breaking a hard constraint at any step. Guests that HA keeps together move together. Stopped guests
 * are started on their present node.
 */
export function planReturn(
  facts: PlacementFacts,
  origins: readonly GuestOrigin[],
  policy: PlacementPolicy,
  budget?: number,
): ReturnPlan {
  const board = new ClusterCapacity(facts, policy)
  const known = new Map(facts.guests.map((guest) => [guest.vmid, guest]))
  const homes = new Map(origins.filter(({vmid}) => known.has(vmid)).map(({node, vmid}) => [vmid, node]))
  const before = board.nodes.map((_, node) => board.load(node))
  const blocked: BlockedGuest[] = []
  const arrivals: Arrival[] = []
  const seen = new Set<number>()
  const going = new Map<number, string>()
  for (const {vmid} of origins) {
    const guest = known.get(vmid)
    const home = homes.get(vmid)
    if (guest === undefined || home === undefined || guest.node === home || seen.has(vmid)) continue

    const group = groupOf(guest, facts)
    const guests = group.filter((member) => member.node !== home && homes.get(member.vmid) === home)
    const ahead = group.find((member) => (going.get(member.vmid) ?? home) !== home)
    for (const member of guests) seen.add(member.vmid)
    if (ahead !== undefined) {
      const why = `HA keeps it together with ${guestLabel(ahead)}, which moves to ${going.get(ahead.vmid)}`
      blocked.push(...guests.map((member) => blockedGuest(member, why)))
      continue
    }

    const stays = group.filter((member) => !guests.includes(member))
    const unit = board.unit(guests, stays)
    const node = board.nodeIndex(home)
    const anchor = board.anchor(unit) ?? (node < 0 ? `node ${home} no longer exists` : unit.out[node])
    if (anchor === undefined) {
      arrivals.push({unit, node})
      for (const member of guests) going.set(member.vmid, home)
    } else {
      blocked.push(...guests.map((member) => blockedGuest(member, anchor)))
    }
  }

  const {peak, steps, stuck} = sequenceMoves(board, arrivals, budget)
  for (const {node, unit} of stuck) {
    const [why] = rejections(board, unit).filter((rejection) => rejection.node === board.nodes[node])
    blocked.push(
      ...unit.guests.map((guest) =>
        blockedGuest(guest, `${board.nodes[node]}: ${why?.reason ?? 'no possible order of moves'}`),
      ),
    )
  }

  const starts: PlannedStart[] = []
  const shutDownGuests = compact(origins.filter(({shutDown}) => shutDown).map(({vmid}) => known.get(vmid)))
  for (const guest of shutDownGuests) {
    if (guest.status !== 'stopped' || guest.template) continue

    const obstacle = startObstacle(board, guest)
    if (obstacle !== undefined) {
      blocked.push(blockedGuest(guest, obstacle))
      continue
    }

    const node = board.whereIs(guest.vmid) ?? guest.node
    const memoryBytes = guest.memoryBytes ?? 0
    board.take(board.nodeIndex(node), startMemory(guest.type, memoryBytes))
    starts.push({...guestRef(guest), node, memoryBytes})
  }

  const busy = new Set([...seen, ...starts.map(({vmid}) => vmid), ...blocked.map(({vmid}) => vmid)])
  return {
    moves: steps.flatMap(({after, node, unit}) => movesOf(board, unit, node, undefined, after)),
    starts,
    blocked: blocked.sort((a, b) => a.vmid - b.vmid),
    home: [...homes.keys()].filter((vmid) => !busy.has(vmid)).sort((a, b) => a - b),
    gone: origins.filter(({vmid}) => !known.has(vmid)).map(({vmid}) => vmid),
    nodes: memoryPlan(
      board,
      before,
      peak.map((bytes, node) => Math.max(bytes, board.load(node))),
    ),
    steps: board.steps,
  }
}

/**
 * Returns what HA does with guests when the maintenance mode of their node ends: it moves them `back`, or keeps them `elsewhere`,
 * because a rule forbids the node or prefers another one. Other guests stay until they are moved.
 */
export function haReturns(
  facts: PlacementFacts,
  node: string,
): {readonly back: ReadonlySet<number>; readonly elsewhere: ReadonlySet<number>} {
  const {usable} = new PlaceIndex(facts)
  const away = facts.guests
    .filter((guest) => guest.ha !== undefined && guest.node !== node && takesMemory(guest))
    .filter(({vmid}) => unknownRuleOf(vmid, facts.rules) === undefined)
  const kept = ({ha, vmid}: PlacementGuest): boolean =>
    haObstacle(vmid, ha?.failback === true, node, facts.rules, usable) !== undefined
  return {
    back: new Set(away.filter((guest) => guest.ha?.failback === true && !kept(guest)).map(({vmid}) => vmid)),
    elsewhere: new Set(away.filter((guest) => kept(guest)).map(({vmid}) => vmid)),
  }
}

/** Why a guest that was shut down cannot be started on its present node. Memory is no reason: it ran there before. */
function startObstacle(board: ClusterCapacity, guest: PlacementGuest): string | undefined {
  const node = board.whereIs(guest.vmid) ?? guest.node
  const nodeEntry = board.index.node(node)
  const out = nodeEntry === undefined ? 'no such node' : nodeObstacle(nodeEntry)
  if (out !== undefined) return `${node}: ${out}`
  return guest.lock === undefined ? undefined : `it is locked (${guest.lock})`
}
