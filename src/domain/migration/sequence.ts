import type {ClusterCapacity, MoveUnit} from '../placement/capacity.js'

/** A unit and its new node, by number. */
export interface Arrival {
  readonly unit: MoveUnit
  readonly node: number
}

interface Sequence {
  /** The moves, ordered so that each target has enough free memory. */
  readonly steps: readonly SequenceStep[]
  /** Units that never fit on their target. All other units are in `steps`. */
  readonly stuck: readonly Arrival[]
  /** Highest memory usage of each node during the moves. */
  readonly peak: readonly number[]
}

interface SequenceStep extends Arrival {
  /** VMIDs of guests that must have left the target node first. */
  readonly after: readonly number[]
}

/** Maximum number of checks whether a unit fits on a node. */
const SEQUENCE_BUDGET = 20_000

/**
 * Finds an order of moves to given nodes. Moving guests count on both nodes. Uses a depth-first search if the simple
 * order gets stuck.
 *
 * Each move waits for all earlier departures from its target, so any number of moves can run at the same time.
 */
export function sequenceMoves(
  board: ClusterCapacity,
  arrivals: readonly Arrival[],
  budget = SEQUENCE_BUDGET,
): Sequence {
  const order = orderOf(board, arrivals, budget)
  const departed = board.nodes.map((): number[] => [])
  const peak = board.nodes.map((_, node) => board.load(node))
  const steps = order.map((arrival): SequenceStep => {
    const {node, unit} = arrival
    const after = [...(departed[node] ?? [])].sort((a, b) => a - b)
    for (const {vmid} of unit.guests) departed[board.nodeIndex(board.whereIs(vmid) ?? '')]?.push(vmid)

    board.arrive(unit, node)
    peak[node] = Math.max(peak[node] ?? 0, board.load(node))
    board.settle(unit, node)
    return {...arrival, after}
  })
  return {steps, peak, stuck: arrivals.filter((arrival) => !order.includes(arrival))}
}

/** Moves each unit as soon as it fits on its target. Searches for another order only if that can help. */
function orderOf(board: ClusterCapacity, arrivals: readonly Arrival[], budget: number): readonly Arrival[] {
  const undo: (() => void)[] = []
  const order: Arrival[] = []
  for (let rest = arrivals, before = 0; rest.length > 0 && rest.length !== before;) {
    before = rest.length
    rest = rest.filter((arrival) => {
      if (!board.fits(arrival.unit, arrival.node)) return true

      undo.push(board.carry(arrival.unit, arrival.node))
      order.push(arrival)
      return false
    })
  }

  for (const back of undo.reverse()) back()

  const left = new Set(
    arrivals.flatMap(({unit}) => unit.guests.map(({vmid}) => board.nodeIndex(board.whereIs(vmid) ?? ''))),
  )
  const hopeful = arrivals.some((arrival) => !order.includes(arrival) && left.has(arrival.node))
  const other = hopeful ? longestOrder(board, arrivals, budget) : []
  return other.length > order.length ? other : order
}

function longestOrder(board: ClusterCapacity, arrivals: readonly Arrival[], budget: number): readonly Arrival[] {
  const end = board.steps + budget
  const tried = new Set<string>()
  let best: Arrival[] = []
  const done: Arrival[] = []
  const descend = (rest: readonly Arrival[]): boolean => {
    if (done.length > best.length) best = [...done]
    if (rest.length === 0) return true

    // The result depends only on the remaining units, so each set of them is tried once.
    const state = rest.map(({unit}) => unit.guests[0]?.vmid).join()
    if (tried.has(state)) return false

    tried.add(state)
    for (const arrival of rest) {
      if (board.steps > end) return false
      if (!board.fits(arrival.unit, arrival.node)) continue

      const undo = board.carry(arrival.unit, arrival.node)
      done.push(arrival)
      const complete = descend(rest.filter((other) => other !== arrival))
      undo()
      if (complete) return true

      done.pop()
    }

    return false
  }

  descend(arrivals)
  return best
}
