import {guestLabel} from '../guest.js'
import {naturalOrder} from '../text/natural-order.js'
import {formatSize} from '../text/size.js'
import {runningMemory, type PlacementFacts, type PlacementGuest} from './facts.js'
import {haPreference} from './ha-rules.js'
import {migrationBlocker, copiedDisks, PlaceIndex, reachObstacle, type PlacementPolicy} from './reach.js'
import {freeShare, findSimilarGuests, calculateScore, type Score} from './score.js'

/** Guests that move together: those that positive resource affinities tie to each other, or a single guest. */
export interface MoveUnit {
  /** The guests, sorted by VMID; never empty. */
  readonly guests: readonly PlacementGuest[]
  /** Memory that all guests of the unit need on a node. */
  readonly memoryBytes: number
  /** Free space that copied volumes need on each node, by storage. */
  readonly copies: readonly ReadonlyMap<string, number>[]
  /** Numbers of the negative affinities that apply to the unit; one entry for each guest in each rule. */
  readonly apart: readonly number[]
  /** Why the unit can never move to a node, for each node; undefined if it can. */
  readonly out: readonly (string | undefined)[]
}

/** Describes why a node has too little memory for a guest. */
export function memoryShortage(leftBytes: number, neededBytes: number, {memoryCeiling}: PlacementPolicy): string {
  const limit = memoryCeiling === 1 ? 'free' : `left below ${Math.round(memoryCeiling * 100)}%`
  return `${formatSize(Math.max(0, leftBytes))} of memory ${limit}, ${formatSize(neededBytes)} needed`
}

/**
 * Simulates a cluster while guests move, to find out what fits where. Nodes are numbered in natural order of their names. `steps`
 * counts the checks whether a unit fits on a node, for search budgets.
 */
export class ClusterCapacity {
  readonly nodes: readonly string[]
  readonly index: PlaceIndex
  steps = 0
  private readonly number: ReadonlyMap<string, number>
  readonly #load: number[]
  readonly #ceiling: readonly (number | undefined)[]
  private readonly room: Map<string, number>[]
  private readonly negatives: {readonly name: string; readonly vmids: ReadonlySet<number>}[]
  private readonly apartAt: number[][]
  private readonly where: Map<number, number>

  constructor(
    facts: PlacementFacts,
    readonly policy: PlacementPolicy,
    private readonly leaving: ReadonlySet<string> = new Set(),
  ) {
    this.index = new PlaceIndex(facts)
    const nodes = [...facts.nodes].sort((a, b) => naturalOrder(a.node, b.node))
    this.nodes = nodes.map(({node}) => node)
    this.number = new Map(this.nodes.map((node, number) => [node, number]))
    this.where = new Map(facts.guests.map(({node, vmid}) => [vmid, this.nodeIndex(node)]))
    this.#load = nodes.map(({memoryUsedBytes = 0}) => memoryUsedBytes)
    this.#ceiling = nodes.map(({memoryBytes, memoryUsedBytes}) =>
      memoryBytes === undefined || memoryUsedBytes === undefined ? undefined : memoryBytes * policy.memoryCeiling,
    )
    this.room = nodes.map(() => new Map())
    for (const {node, storage, totalBytes, usedBytes} of facts.storages) {
      const at = this.number.get(node)
      if (at !== undefined && totalBytes !== undefined && usedBytes !== undefined) {
        this.room[at]?.set(storage, totalBytes - usedBytes)
      }
    }

    this.negatives = facts.rules.resourceAffinities.filter(({affinity}) => affinity === 'negative')
    this.apartAt = this.negatives.map(({vmids}) => {
      const counts = nodes.map(() => 0)
      for (const vmid of vmids) {
        const at = this.at(vmid)
        if (at >= 0) counts[at] = (counts[at] ?? 0) + 1
      }

      return counts
    })
  }

  get guests(): readonly PlacementGuest[] {
    return this.index.facts.guests
  }

  nodeIndex(node: string): number {
    return this.number.get(node) ?? -1
  }

  private at(vmid: number): number {
    return this.where.get(vmid) ?? -1
  }

  /** The guest's node at this point of the plan. */
  whereIs(vmid: number): string | undefined {
    return this.nodes[this.at(vmid)]
  }

  /** Memory in use on a node at this point of the plan, in bytes. */
  load(node: number): number {
    return this.#load[node] ?? 0
  }

  /** Memory limit of a node. Undefined if its memory is unknown; then it takes no more guests. */
  ceiling(node: number): number | undefined {
    return this.#ceiling[node]
  }

  /** Memory that guests can still use on a node; negative if it is already too full. */
  freeMemory(node: number): number {
    return (this.#ceiling[node] ?? Number.NEGATIVE_INFINITY) - this.load(node)
  }

  totalMemory(node: number): number | undefined {
    return this.index.node(this.nodes[node] ?? '')?.memoryBytes
  }

  /**
   * Combines guests into a unit, with everything that does not change while guests move.
   * @param stays guests that HA keeps together with these, but that do not move; the unit can only go to their node
   */
  unit(guests: readonly PlacementGuest[], stays: readonly PlacementGuest[] = []): MoveUnit {
    const sorted = [...guests].sort((a, b) => a.vmid - b.vmid)
    const apart = sorted.flatMap(({vmid}) =>
      this.negatives.flatMap(({vmids}, number) => (vmids.has(vmid) ? [number] : [])),
    )
    const [clash] = apart.filter((number, at) => apart.indexOf(number) !== at)
    const homes = [...new Set(stays.map(({node}) => node))].sort(naturalOrder)
    const out = this.nodes.map((node) => {
      if (clash !== undefined) return `HA rule ${this.negatives[clash]?.name} separates these guests`
      if (homes.length > 0 && !homes.includes(node)) {
        return `HA keeps it together with ${stays.map((guest) => guestLabel(guest)).join(', ')} on ${homes.join(', ')}`
      }

      for (const guest of sorted) {
        const obstacle = reachObstacle(guest, node, this.index, this.policy, this.leaving)
        if (obstacle !== undefined) return sorted.length === 1 ? obstacle : `${guestLabel(guest)}: ${obstacle}`
      }

      return undefined
    })
    return {
      guests: sorted,
      memoryBytes: sorted.reduce((sum, guest) => sum + runningMemory(guest), 0),
      copies: this.nodes.map((node) => {
        const bytes = new Map<string, number>()
        for (const guest of sorted) {
          for (const disk of copiedDisks(guest, node, this.index, this.policy)) {
            bytes.set(disk.to, (bytes.get(disk.to) ?? 0) + disk.bytes)
          }
        }

        return bytes
      }),
      apart,
      out,
    }
  }

  /** Why no guest of a unit may leave its node; undefined if all may. */
  anchor({guests}: MoveUnit): string | undefined {
    for (const guest of guests) {
      const anchor = migrationBlocker(guest, this.index, this.policy)
      if (anchor !== undefined) {
        return guests.length === 1 ? anchor : `HA keeps it together with ${guestLabel(guest)}: ${anchor}`
      }
    }

    return undefined
  }

  fits(unit: MoveUnit, node: number): boolean {
    this.steps++
    return unit.out[node] === undefined && this.lack(unit, node) === 'none'
  }

  /** Why a unit cannot move to a node now; undefined if it can. */
  obstacle(unit: MoveUnit, node: number): string | undefined {
    const out = unit.out[node]
    if (out !== undefined) return out

    const lack = this.lack(unit, node)
    if (lack === 'none') return undefined
    if (lack === 'blind') return 'its memory is not visible to this user'
    if (lack === 'memory') {
      return memoryShortage(this.freeMemory(node), unit.memoryBytes, this.policy)
    }

    if (lack === 'room') {
      const [storage, bytes] = [...(unit.copies[node] ?? [])].find(([name, need]) => this.free(node, name) < need) ?? [
        '',
        0,
      ]
      return `storage ${storage} has ${formatSize(Math.max(0, this.free(node, storage)))} free, ${formatSize(bytes)} needed`
    }

    const own = new Set(unit.guests.map(({vmid}) => vmid))
    const {name, vmids} = this.negatives[lack] ?? {name: '', vmids: new Set<number>()}
    const rival = this.guests.find(({vmid}) => vmids.has(vmid) && !own.has(vmid) && this.where.get(vmid) === node)
    return `HA rule ${name} keeps it separate from ${rival === undefined ? 'another moving guest' : guestLabel(rival)}`
  }

  /** True if only memory prevents a unit from moving to a node. */
  lacksMemory(unit: MoveUnit, node: number): boolean {
    return unit.out[node] === undefined && this.lack(unit, node) === 'memory'
  }

  /** Starts a move: until `settle`, the unit uses memory on both nodes. */
  arrive(unit: MoveUnit, node: number): void {
    this.count(unit, node, 1)
    for (const [storage, bytes] of unit.copies[node] ?? []) {
      this.room[node]?.set(storage, this.free(node, storage) - bytes)
    }
  }

  /** Undoes `arrive`. */
  undoArrive(unit: MoveUnit, node: number): void {
    this.count(unit, node, -1)
    for (const [storage, bytes] of unit.copies[node] ?? []) {
      this.room[node]?.set(storage, this.free(node, storage) + bytes)
    }
  }

  /** Completes a move: the guests have left their old node. */
  settle(unit: MoveUnit, node: number): void {
    for (const {vmid, ...guest} of unit.guests) {
      const from = this.at(vmid)
      if (from === node || from < 0) continue

      this.#load[from] = (this.#load[from] ?? 0) - runningMemory(guest)
      for (const [number, {vmids}] of this.negatives.entries()) if (vmids.has(vmid)) this.bump(number, from, -1)

      this.where.set(vmid, node)
    }
  }

  /** Moves a unit completely. Returns a function that undoes this. */
  carry(unit: MoveUnit, node: number): () => void {
    const from = unit.guests.map(({vmid}) => this.at(vmid))
    this.arrive(unit, node)
    this.settle(unit, node)
    return () => {
      for (const [at, {vmid, ...guest}] of unit.guests.entries()) {
        const home = from[at] ?? -1
        if (home === node || home < 0) continue

        this.#load[home] = (this.#load[home] ?? 0) + runningMemory(guest)
        for (const [number, {vmids}] of this.negatives.entries()) if (vmids.has(vmid)) this.bump(number, home, 1)

        this.where.set(vmid, home)
      }

      this.undoArrive(unit, node)
    }
  }

  /** Reserves memory for guests that will be started. */
  take(node: number, bytes: number): void {
    this.#load[node] = (this.#load[node] ?? 0) + bytes
  }

  /** Score of a node for a unit at this point of the plan. If the unit is already there, its usage is not counted twice. */
  score(unit: MoveUnit, node: number): Score {
    const [guest] = unit.guests as [PlacementGuest]
    const name = this.nodes[node] ?? ''
    const {cpus, cpuUsage} = this.index.node(name) ?? {}
    const memory = this.totalMemory(node)
    const here = this.where.get(guest.vmid) === node
    const more = here ? 0 : unit.memoryBytes
    const busy = here ? 0 : unit.guests.reduce((sum, guest) => sum + (guest.cpus ?? 0) * (guest.cpuUsage ?? 0), 0)
    const likes = this.likes(guest)
    const preference = guest.ha === undefined ? undefined : haPreference(guest.vmid, name, this.index.facts.rules)
    return calculateScore({
      ...(memory !== undefined && {memory: freeShare(this.load(node) + more, memory)}),
      ...(cpus !== undefined && cpuUsage !== undefined && {cpu: freeShare(cpuUsage * cpus + busy, cpus)}),
      ...(likes !== undefined && {
        spread: 1 - likes.filter((vmid) => this.where.get(vmid) === node).length / likes.length,
      }),
      ...(preference !== undefined && {affinity: preference}),
      // A new guest has no node that it could stay on.
      ...((this.where.get(guest.vmid) ?? -1) >= 0 && {stay: here ? 1 : 0}),
    })
  }

  private readonly likesOf = new Map<number, readonly number[] | undefined>()

  private likes(guest: PlacementGuest): readonly number[] | undefined {
    if (!this.likesOf.has(guest.vmid)) {
      this.likesOf.set(
        guest.vmid,
        findSimilarGuests(guest, this.guests)?.guests.map(({vmid}) => vmid),
      )
    }

    return this.likesOf.get(guest.vmid)
  }

  private free(node: number, storage: string): number {
    return this.room[node]?.get(storage) ?? Number.POSITIVE_INFINITY
  }

  private lack(unit: MoveUnit, node: number): number | 'blind' | 'memory' | 'none' | 'room' {
    if (unit.memoryBytes > 0) {
      if (this.#ceiling[node] === undefined) return 'blind'
      if (this.freeMemory(node) < unit.memoryBytes) return 'memory'
    }

    for (const [storage, bytes] of unit.copies[node] ?? []) if (this.free(node, storage) < bytes) return 'room'

    for (const number of unit.apart) if ((this.apartAt[number]?.[node] ?? 0) > 0) return number
    return 'none'
  }

  private count(unit: MoveUnit, node: number, sign: 1 | -1): void {
    this.#load[node] = (this.#load[node] ?? 0) + sign * unit.memoryBytes
    for (const number of unit.apart) this.bump(number, node, sign)
  }

  private bump(number: number, node: number, by: number): void {
    const counts = this.apartAt[number]
    if (counts !== undefined) counts[node] = (counts[node] ?? 0) + by
  }
}
