import {guestLabel, guestRef, type GuestRef} from '../guest.js'
import {ClusterCapacity, type MoveUnit} from '../placement/capacity.js'
import {runningMemory, takesMemory, type PlacementFacts, type PlacementGuest} from '../placement/facts.js'
import type {Rejection} from '../placement/placement.js'
import {copiedDisks, type CopiedDisk, type PlacementPolicy} from '../placement/reach.js'
import type {ScorePart} from '../placement/score.js'
import {assignUnits} from './assignment.js'
import {groupOf} from './groups.js'

/** VMs are migrated online, running containers are restarted. */
export type MoveMode = 'offline' | 'online' | 'restart'

export interface PlannedMove extends GuestRef {
  readonly from: string
  readonly to: string
  readonly manner: MoveMode
  /** Needed on both nodes during the move; 0 for a stopped guest. */
  readonly memoryBytes: number
  /** Disks to copy to the target; absent if all are on shared storage. */
  readonly copies?: readonly CopiedDisk[]
  /** VMIDs whose moves must finish first. */
  readonly after?: readonly number[]
  /** VMIDs of the guests that HA moves together with this guest. */
  readonly with?: readonly number[]
  /** Score of the target node; absent if the user chose the node. */
  readonly score?: number
  readonly parts?: readonly ScorePart[]
}

/** A guest that should move but cannot. */
export interface BlockedGuest extends GuestRef {
  readonly node: string
  readonly running: boolean
  /** Set if the guest is managed by HA. */
  readonly ha?: true
  readonly reason: string
  /** Why each node was rejected; absent if the guest is blocked regardless of the node. */
  readonly rejected?: readonly Rejection[]
}

/** A guest that is not meant to move. */
export interface StayingGuest extends GuestRef {
  readonly node: string
  readonly reason: 'stopped' | 'template'
}

/** Memory usage of a node before, during and after the moves. */
export interface NodeMemoryPlan {
  readonly node: string
  readonly memoryBytes?: number
  /** Memory limit for guests; absent if the memory of the node is unknown. */
  readonly ceilingBytes?: number
  readonly beforeBytes: number
  /** Highest possible usage at any moment. */
  readonly peakBytes: number
  readonly afterBytes: number
}

/** What to do if running guests cannot move: abort the plan, leave them running, or shut them down. */
export type BlockedPolicy = 'fail' | 'leave' | 'shutdown'

export interface MoveOptions {
  /** Nodes to empty; they take no guests. */
  readonly leaving: readonly string[]
  readonly policy: PlacementPolicy
  readonly blocked: BlockedPolicy
  /** Whether stopped guests move as well. */
  readonly stopped: 'move' | 'stay'
  /** How long to search: see `ASSIGNMENT_BUDGET`. */
  readonly budget?: number
}

/** Where each guest goes. Deterministic. */
export interface MovePlan {
  /** False if guests are blocked and the blocked policy is `fail`. */
  readonly possible: boolean
  /** The moves in start order. Several may run at the same time if `after` allows it. */
  readonly moves: readonly PlannedMove[]
  /** Guests to shut down where they are. */
  readonly shutdowns: readonly BlockedGuest[]
  /** All guests that cannot move, including those in `shutdowns`. Stopped guests do not make the plan impossible. */
  readonly blocked: readonly BlockedGuest[]
  readonly staying: readonly StayingGuest[]
  readonly nodes: readonly NodeMemoryPlan[]
  /** False: the search ran out of budget, and a plan that moves more guests may exist. */
  readonly exhaustive: boolean
  /** Number of checks whether a guest fits on a node. */
  readonly steps: number
}

/**
 * Finds new nodes for the guests of some nodes without breaking a hard constraint at any step: resources (`reachObstacle`), memory (`PlacementPolicy`; a moving
 * guest counts on both nodes) and `HaRules`. Only guests of the leaving nodes move, so the usage of the targets only grows, and the moves are safe in any order.
 */
export function planMoves(facts: PlacementFacts, options: MoveOptions): MovePlan {
  const {blocked: whenBlocked, budget, policy, stopped} = options
  const leaving = new Set(options.leaving)
  const board = new ClusterCapacity(facts, policy, leaving)
  const {groups, staying} = splitLeaving(facts, leaving, stopped)
  const blocked: BlockedGuest[] = []
  const units: MoveUnit[] = []
  for (const {guests, stays} of groups) {
    const unit = board.unit(guests, stays)
    const anchor = board.anchor(unit)
    const lost = anchor ?? (unit.out.every((reason) => reason !== undefined) ? 'no node can take it' : undefined)
    if (lost === undefined) {
      units.push(unit)
    } else {
      blocked.push(
        ...unit.guests.map((guest) =>
          blockedGuest(guest, lost, anchor === undefined ? rejections(board, unit) : undefined),
        ),
      )
    }
  }

  const assigned = assignUnits(board, units, budget)
  const before = board.nodes.map((_, node) => board.load(node))
  const moves: PlannedMove[] = []
  for (const unit of units.filter((candidate) => assigned.places.has(candidate)).sort(largestFirst)) {
    const node = assigned.places.get(unit) ?? 0
    const score = board.score(unit, node)
    board.arrive(unit, node)
    moves.push(...movesOf(board, unit, node, score))
  }

  // All moves may run at the same time.
  const peak = board.nodes.map((_, node) => board.load(node))
  for (const unit of assigned.dropped) {
    blocked.push(
      ...unit.guests.map((guest) =>
        blockedGuest(guest, 'no node has enough memory for it and the others', rejections(board, unit)),
      ),
    )
  }

  for (const [unit, node] of assigned.places) board.settle(unit, node)

  blocked.sort((a, b) => a.vmid - b.vmid)
  const held = new Map(facts.guests.map((guest) => [guest.vmid, shutdownObstacle(guest)]))
  const stuck = blocked.filter(({running}) => running)
  const shutdowns = whenBlocked === 'shutdown' ? stuck.filter(({vmid}) => held.get(vmid) === undefined) : []
  return {
    possible: whenBlocked === 'leave' || stuck.length === shutdowns.length,
    moves,
    shutdowns,
    blocked:
      whenBlocked === 'shutdown'
        ? blocked.map((guest) => (guest.running ? {...guest, reason: withObstacle(guest, held)} : guest))
        : blocked,
    staying,
    nodes: memoryPlan(board, before, peak),
    exhaustive: assigned.exhaustive,
    steps: board.steps,
  }
}

/** Proxmox VE does not shut down locked or paused guests. */
function shutdownObstacle({lock, status}: PlacementGuest): string | undefined {
  if (lock !== undefined) return `it is locked (${lock})`
  return status === 'paused' ? 'it is paused' : undefined
}

function withObstacle({reason, vmid}: BlockedGuest, held: ReadonlyMap<number, string | undefined>): string {
  const obstacle = held.get(vmid)
  if (obstacle === undefined) return reason
  return reason === obstacle
    ? `${reason}; it cannot be shut down either`
    : `${reason}; it cannot be shut down either, because ${obstacle}`
}

/**
 * Splits guests into groups that leave and guests that stay. If HA keeps guests together and one of them moves, all of
 * them move, even stopped ones.
 */
function splitLeaving(
  facts: PlacementFacts,
  leaving: ReadonlySet<string>,
  stopped: 'move' | 'stay',
): {groups: {guests: PlacementGuest[]; stays: PlacementGuest[]}[]; staying: StayingGuest[]} {
  const here = facts.guests.filter(({node}) => leaving.has(node)).sort((a, b) => a.vmid - b.vmid)
  const goes = (guest: PlacementGuest) => !guest.template && (stopped === 'move' || takesMemory(guest))
  const seen = new Set<number>()
  const groups: {guests: PlacementGuest[]; stays: PlacementGuest[]}[] = []
  for (const guest of here) {
    if (seen.has(guest.vmid) || !goes(guest)) continue

    const group = groupOf(guest, facts)
    const guests = group.filter(({node}) => leaving.has(node))
    for (const {vmid} of guests) seen.add(vmid)

    groups.push({guests, stays: group.filter(({node}) => !leaving.has(node))})
  }

  const staying = here
    .filter(({vmid}) => !seen.has(vmid))
    .map((guest): StayingGuest => ({
      ...guestRef(guest),
      node: guest.node,
      reason: guest.template ? 'template' : 'stopped',
    }))
  return {groups, staying}
}

/** The moves that bring a unit to a node. */
export function movesOf(
  board: ClusterCapacity,
  {guests}: MoveUnit,
  node: number,
  score?: {readonly score: number; readonly parts: readonly ScorePart[]},
  after: readonly number[] = [],
): PlannedMove[] {
  const to = board.nodes[node] ?? ''
  return guests
    .filter((guest) => guest.node !== to)
    .map((guest) => {
      const copies = copiedDisks(guest, to, board.index, board.policy)
      const company = guests.filter(({vmid}) => vmid !== guest.vmid).map(({vmid}) => vmid)
      return {
        ...guestRef(guest),
        from: guest.node,
        to,
        manner: moveMode(guest),
        memoryBytes: runningMemory(guest),
        ...(copies.length > 0 && {copies}),
        ...(after.length > 0 && {after}),
        ...(company.length > 0 && {with: company}),
        ...score,
      }
    })
}

function moveMode(guest: PlacementGuest): MoveMode {
  if (!takesMemory(guest)) return 'offline'
  return guest.type === 'qemu' ? 'online' : 'restart'
}

/** Why a unit cannot move to each of the other nodes. */
export function rejections(board: ClusterCapacity, unit: MoveUnit): Rejection[] {
  const homes = new Set(unit.guests.map(({node}) => node))
  return [...board.nodes.entries()].flatMap(([number, node]) => {
    const reason = homes.has(node) ? undefined : board.obstacle(unit, number)
    return reason === undefined ? [] : [{node, reason}]
  })
}

export function blockedGuest(guest: PlacementGuest, reason: string, rejected?: readonly Rejection[]): BlockedGuest {
  const why = (rejected ?? []).map(({node, reason: own}) => `${node}: ${own}`).join('; ')
  return {
    ...guestRef(guest),
    node: guest.node,
    running: takesMemory(guest),
    ...(guest.ha !== undefined && {ha: true}),
    reason: why === '' ? reason : `${reason} (${why})`,
    ...(rejected !== undefined && {rejected}),
  }
}

export function memoryPlan(
  board: ClusterCapacity,
  before: readonly number[],
  peak: readonly number[],
): NodeMemoryPlan[] {
  return board.nodes.map((node, number) => {
    const memoryBytes = board.totalMemory(number)
    const ceiling = board.ceiling(number)
    return {
      node,
      ...(memoryBytes !== undefined && {memoryBytes}),
      ...(ceiling !== undefined && {ceilingBytes: Math.floor(ceiling)}),
      beforeBytes: before[number] ?? 0,
      peakBytes: peak[number] ?? 0,
      afterBytes: board.load(number),
    }
  })
}

export function blockedText(blocked: readonly BlockedGuest[]): string {
  return blocked.map((guest) => `${guestLabel(guest)}: ${guest.reason}`).join('; ')
}

function largestFirst(a: MoveUnit, b: MoveUnit): number {
  return b.memoryBytes - a.memoryBytes || (a.guests[0]?.vmid ?? 0) - (b.guests[0]?.vmid ?? 0)
}
