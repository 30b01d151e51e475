import type {ClusterCapacity, MoveUnit} from '../placement/capacity.js'

/** The assigned node of each unit, by number. */
interface Assignment {
  readonly places: ReadonlyMap<MoveUnit, number>
  /** Units for which no node was found. */
  readonly dropped: readonly MoveUnit[]
  /** True if it is certain that no assignment places more units. */
  readonly exhaustive: boolean
}

/** Maximum number of checks whether a unit fits on a node. A search takes well below a second. */
const ASSIGNMENT_BUDGET = 1_500_000

/**
 * Assigns a node to each unit, all at the same time: bin packing with constraints. The first attempt goes by score, which
 * balances the cluster well. If a unit is left over, the second attempt packs tightly, and then an exhaustive search follows
 * within the budget. The board is not changed.
 * @param budget see `ASSIGNMENT_BUDGET`
 */
export function assignUnits(
  board: ClusterCapacity,
  units: readonly MoveUnit[],
  budget = ASSIGNMENT_BUDGET,
): Assignment {
  const order = [...units].sort(byDemand)
  let best: Draft | undefined
  for (const choose of [bestScoringNode, fullestNode]) {
    const draft = greedy(board, order, choose)
    if (best === undefined || draft.dropped.length < best.dropped.length) best = draft
    if (best.dropped.length === 0) return {...best, exhaustive: true}
  }

  const incumbent = best ?? {places: new Map<MoveUnit, number>(), dropped: []}
  const end = board.steps + budget
  for (let drops = minDrops(board, order); drops < incumbent.dropped.length; drops++) {
    const search = new Search(board, end)
    const found = search.find(order, drops)
    if (found !== undefined) return {...improveScores(board, found, order), exhaustive: !search.exhausted}
    if (search.exhausted) return {...incumbent, exhaustive: false}
  }

  return {...incumbent, exhaustive: true}
}

interface Draft {
  readonly places: Map<MoveUnit, number>
  readonly dropped: MoveUnit[]
}

type Choice = (board: ClusterCapacity, unit: MoveUnit, nodes: readonly number[]) => number | undefined

const firstVmid = ({guests}: MoveUnit): number => guests[0]?.vmid ?? 0

/** Sorts large units first, because small ones fit into the gaps. */
function byDemand(a: MoveUnit, b: MoveUnit): number {
  return b.memoryBytes - a.memoryBytes || firstVmid(a) - firstVmid(b)
}

function fitting(board: ClusterCapacity, unit: MoveUnit): number[] {
  return [...board.nodes.keys()].filter((node) => board.fits(unit, node))
}

function bestScoringNode(board: ClusterCapacity, unit: MoveUnit, nodes: readonly number[]): number | undefined {
  return highest(nodes, (node) => board.score(unit, node).score)
}

function fullestNode(board: ClusterCapacity, _: MoveUnit, nodes: readonly number[]): number | undefined {
  return highest(nodes, (node) => -board.freeMemory(node))
}

/** The node with the highest value; the first one if several are equal. */
function highest(nodes: readonly number[], value: (node: number) => number): number | undefined {
  let best: {node: number; value: number} | undefined
  for (const node of nodes) {
    const own = value(node)
    if (best === undefined || own > best.value) best = {node, value: own}
  }

  return best?.node
}

function greedy(board: ClusterCapacity, order: readonly MoveUnit[], choose: Choice): Draft {
  const places = new Map<MoveUnit, number>()
  const dropped: MoveUnit[] = []
  for (const unit of order) {
    const node = choose(board, unit, fitting(board, unit))
    if (node !== undefined) {
      board.arrive(unit, node)
      places.set(unit, node)
    } else if (!placeByDisplacing(board, unit, places)) {
      dropped.push(unit)
    }
  }

  for (const [unit, node] of places) board.undoArrive(unit, node)
  return {places, dropped}
}

/** Places a unit by moving another one that was already placed. */
function placeByDisplacing(board: ClusterCapacity, unit: MoveUnit, places: Map<MoveUnit, number>): boolean {
  for (const [other, node] of places) {
    if (unit.out[node] !== undefined) continue

    board.undoArrive(other, node)
    if (board.fits(unit, node)) {
      board.arrive(unit, node)
      const elsewhere = fullestNode(board, other, fitting(board, other))
      if (elsewhere !== undefined) {
        board.arrive(other, elsewhere)
        places.set(other, elsewhere)
        places.set(unit, node)
        return true
      }

      board.undoArrive(unit, node)
    }

    board.arrive(other, node)
  }

  return false
}

/** The minimum number of units to drop, because the memory of all nodes together is too small. */
function minDrops(board: ClusterCapacity, order: readonly MoveUnit[]): number {
  const room = totalFreeMemory(board)
  let need = order.reduce((sum, unit) => sum + unit.memoryBytes, 0)
  let drops = 0
  for (const unit of order) {
    if (need <= room) break

    need -= unit.memoryBytes
    drops++
  }

  return drops
}

function totalFreeMemory(board: ClusterCapacity): number {
  return [...board.nodes.keys()].reduce((sum, node) => sum + Math.max(0, board.freeMemory(node)), 0)
}

/** Depth-first search that continues with the unit that has the fewest possible nodes. */
class Search {
  /** True if the search ended because of its budget. */
  exhausted = false
  private readonly places = new Map<MoveUnit, number>()
  private readonly dropped: MoveUnit[] = []

  constructor(
    private readonly board: ClusterCapacity,
    private readonly end: number,
  ) {}

  find(units: readonly MoveUnit[], drops: number): Draft | undefined {
    const found = this.descend(units, drops)
    const draft = found ? {places: new Map(this.places), dropped: [...this.dropped]} : undefined
    for (const [unit, node] of this.places) this.board.undoArrive(unit, node)
    return draft
  }

  private descend(rest: readonly MoveUnit[], drops: number): boolean {
    const {board} = this
    if (rest.length === 0) return true
    if (board.steps > this.end) {
      this.exhausted = true
      return false
    }

    // `rest` is sorted by size. At best, the largest units are dropped.
    const least = rest.slice(drops).reduce((sum, unit) => sum + unit.memoryBytes, 0)
    if (least > totalFreeMemory(board)) return false

    let tightest: {unit: MoveUnit; nodes: readonly number[]} | undefined
    for (const unit of rest) {
      const nodes = fitting(board, unit)
      if (tightest === undefined || nodes.length < tightest.nodes.length) tightest = {unit, nodes}
      if (nodes.length === 0) break
    }

    const {nodes, unit} = tightest as {unit: MoveUnit; nodes: readonly number[]}
    const others = rest.filter((other) => other !== unit)
    for (const node of [...nodes].sort((a, b) => board.freeMemory(a) - board.freeMemory(b) || a - b)) {
      board.arrive(unit, node)
      this.places.set(unit, node)
      if (this.descend(others, drops)) return true

      board.undoArrive(unit, node)
      this.places.delete(unit)
      if (this.exhausted) return false
    }

    if (drops === 0) return false

    this.dropped.push(unit)
    if (this.descend(others, drops - 1)) return true

    this.dropped.pop()
    return false
  }
}

/** Moves units to nodes with better scores, because the packing does not have to be as tight as possible. */
function improveScores(board: ClusterCapacity, {dropped, places}: Draft, order: readonly MoveUnit[]): Draft {
  for (const [unit, node] of places) board.arrive(unit, node)

  for (const unit of order) {
    const node = places.get(unit)
    if (node === undefined) continue

    board.undoArrive(unit, node)
    const better = bestScoringNode(board, unit, fitting(board, unit)) ?? node
    board.arrive(unit, better)
    places.set(unit, better)
  }

  for (const [unit, node] of places) board.undoArrive(unit, node)
  return {places, dropped}
}
