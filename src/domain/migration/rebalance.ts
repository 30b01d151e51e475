import type {PlacementPolicy} from '../placement/reach.js'
import {nodeObstacle} from '../node/node.js'
import {ClusterCapacity, type MoveUnit} from '../placement/capacity.js'
import {groupOf} from './groups.js'
import {memoryPlan, movesOf, type NodeMemoryPlan, type PlannedMove} from './plan.js'
import {takesMemory, type PlacementFacts, type PlacementGuest} from '../placement/facts.js'

/** Minimum decrease of the imbalance for each move. */
const MIN_GAIN = 0.01

export interface RebalanceOptions {
  readonly policy: PlacementPolicy
  /** Maximum number of guests to move. */
  readonly maxMoves: number
}

/** Moves that balance the memory usage of the nodes. */
export interface RebalancePlan {
  readonly moves: readonly PlannedMove[]
  /** See `imbalanceOf`. */
  readonly imbalanceBefore: number
  readonly imbalanceAfter: number
  readonly nodes: readonly NodeMemoryPlan[]
  /** Number of checks whether a guest fits on a node. */
  readonly steps: number
}

/**
 * The imbalance of a cluster: the standard deviation of the nodes' memory usage, 0 if all nodes are equally full. Nodes that take
 * no guests are not counted.
 * @param shares memory usage of each node, 0..1
 */
export function imbalanceOf(shares: readonly number[]): number {
  if (shares.length === 0) return 0
  const mean = shares.reduce((sum, share) => sum + share, 0) / shares.length
  return Math.sqrt(shares.reduce((sum, share) => sum + (share - mean) ** 2, 0) / shares.length)
}

/**
 * Finds the few moves that help most, one after another. Each guest moves at most once. Every move lowers the imbalance by at
 * least `MIN_GAIN`, so the plan is never worse than doing nothing, and breaks no hard constraint at any step. Guests that HA keeps
 * together are not moved.
 */
export function planRebalance(facts: PlacementFacts, {maxMoves, policy}: RebalanceOptions): RebalancePlan {
  const board = new ClusterCapacity(facts, policy)
  const taking = [...board.nodes.keys()].filter((number) => {
    const node = board.index.node(board.nodes[number] ?? '')
    return node !== undefined && nodeObstacle(node) === undefined && board.ceiling(number) !== undefined
  })
  const measure = (changes: ReadonlyMap<number, number> = new Map()): number =>
    imbalanceOf(taking.map((node) => (board.load(node) + (changes.get(node) ?? 0)) / (board.memoryOf(node) ?? 1)))
  const movable = facts.guests
    .filter((guest) => takesMemory(guest) && !guest.template && groupOf(guest, facts).length === 1)
    .sort((a, b) => a.vmid - b.vmid)
    .map((guest) => board.unit([guest]))
    .filter((unit) => board.anchor(unit) === undefined)
  const before = board.nodes.map((_, node) => board.load(node))
  const peak = [...before]
  const imbalanceBefore = measure()
  const departed = board.nodes.map((): number[] => [])
  const moves: PlannedMove[] = []
  const moved = new Set<MoveUnit>()
  while (moves.length < maxMoves) {
    const best = bestMove(board, movable, moved, taking, measure)
    if (best === undefined || measure() - best.imbalance < MIN_GAIN) break
    const {node, unit} = best
    const [guest] = unit.guests as [PlacementGuest]
    moves.push(
      ...movesOf(
        board,
        unit,
        node,
        undefined,
        [...(departed[node] ?? [])].sort((a, b) => a - b),
      ),
    )
    moved.add(unit)
    departed[board.numberOf(guest.node)]?.push(guest.vmid)
    board.arrive(unit, node)
    board.settle(unit, node)
    peak[node] = Math.max(peak[node] ?? 0, board.load(node))
  }

  return {
    moves,
    imbalanceBefore,
    imbalanceAfter: measure(),
    nodes: memoryPlan(board, before, peak),
    steps: board.steps,
  }
}

function bestMove(
  board: ClusterCapacity,
  movable: readonly MoveUnit[],
  moved: ReadonlySet<MoveUnit>,
  taking: readonly number[],
  measure: (changes: ReadonlyMap<number, number>) => number,
): {unit: MoveUnit; node: number; imbalance: number} | undefined {
  let best: {unit: MoveUnit; node: number; imbalance: number} | undefined
  for (const unit of movable) {
    if (moved.has(unit)) continue
    const from = board.numberOf(unit.guests[0]?.node ?? '')
    for (const node of taking) {
      if (node === from || !board.fits(unit, node)) continue
      const imbalance = measure(
        new Map([
          [from, -unit.memoryBytes],
          [node, unit.memoryBytes],
        ]),
      )
      if (best === undefined || imbalance < best.imbalance) best = {unit, node, imbalance}
    }
  }

  return best
}
