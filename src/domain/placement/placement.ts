import type {ClusterResources} from '../cluster/resources.js'
import {defined} from '../defined.js'
import {defaultDiskFormat} from '../device/disk-format.js'
import type {Guest, GuestType} from '../guest.js'
import {freeVmid, type VmidSpan} from '../guest/vmid.js'
import {canHoldDisks} from '../storage/storage.js'
import {ClusterCapacity} from './capacity.js'
import type {PlacementGuest} from './facts.js'
import {NO_HA_RULES} from './ha-rules.js'
import {PLACEMENT_POLICY} from './reach.js'
import {findSimilarGuests, nameGroup, type ScorePart} from './score.js'

/** Requirements of a new clone. */
export interface CloneRequirements extends NodeRequirements {
  /** The template and its copies on other nodes, any of which can be cloned. Never empty. */
  readonly copies: readonly Guest[]
  /** Storage of the disks on a node; undefined: that of the template's disks. */
  readonly storageOn: (node: string) => string | undefined
  /** Requested disk format. */
  readonly format?: string
  readonly routes?: CloneRoutes | undefined
}

/** For nodes that cannot be cloned to directly: the route with a migration, or why there is none. */
export type CloneRoutes = ReadonlyMap<string, CloneRoute | string>

/** A node that can take the guest. */
export interface NodeCandidate {
  readonly node: string
  /** Absent if the login may not see the node's memory usage. */
  readonly freeMemoryAfterBytes?: number
  readonly guestCount: number
  /** Total score of the node; higher is better. */
  readonly score?: number
  /** The parts of the score. */
  readonly parts?: readonly ScorePart[]
}

/** A node that can take a clone. */
export type Candidate = CloneRoute & NodeCandidate

/** How a clone gets to its node. */
export interface CloneRoute {
  /** The template to clone. If it is on another node, the request needs a target, or a migration follows. */
  readonly source: Guest
  readonly storage: string | undefined
  /** Present if the clone is made on the template's node first, by default on the template's storage. */
  readonly migration?: {readonly cloneStorage: string | undefined}
  /** Format of the copied disks; absent: that of the source, or the default of the storage. */
  readonly format?: string
}

export interface Rejection {
  readonly node: string
  readonly reason: string
  /** Present if the node would be eligible with more memory or more free VMIDs. */
  readonly lacks?: 'memory' | 'vmids'
}

export interface Placement<C extends NodeCandidate = Candidate> {
  /** Eligible nodes, the best first. */
  readonly candidates: readonly C[]
  readonly rejected: readonly Rejection[]
}

export interface NodeRequirements {
  /** Memory that the guest needs to start; see `startMemory`. */
  readonly memoryBytes: number | undefined
  /** True if the guest will be started. Otherwise memory only ranks the nodes, unless there is a `memoryCeiling`. */
  readonly starts?: boolean
  /** Nodes that the server has already refused, with the reason. */
  readonly refused: ReadonlyMap<string, string>
  /**
   * Name of the guest. Guests whose names differ only in their number (`web-1`, `web-2`) are spread across nodes. If
   * there are no such guests, guests with the same tags are spread instead.
   */
  readonly name?: string
  readonly tags?: readonly string[]
  /** Never place two guests whose names differ only in their number on one node. */
  readonly spread?: boolean
  /** Prefer the nodes with the fewest such guests to those with a better score, as long as they have the memory. */
  readonly hasSiblings?: boolean | undefined
  /** The user's limit, see `PlacementPolicy`; undefined: a guest that starts may use all free memory. */
  readonly memoryCeiling?: number
  /** Range of VMIDs for guests on a node; undefined: any VMID. */
  readonly vmidsOn?: (node: string) => VmidSpan | undefined
}

/** The template to clone for a guest on `node`, or why there is none. */
function sourceFor(node: string, requirements: CloneRequirements, resources: ClusterResources): Guest | string {
  const online = new Set(resources.nodes.filter((n) => n.status === 'online').map((n) => n.node))
  const own = requirements.copies.find((copy) => copy.node === node)
  if (own !== undefined) return own

  const reachable = requirements.copies.filter((copy) => online.has(copy.node))
  const home = [...new Set(requirements.copies.map((copy) => copy.node))].join(', ')
  if (reachable.length === 0) return `the template is on ${home}, which is offline`

  // Cloning to another node needs a shared storage.
  const type = cloneType(requirements)
  const shared = (on: string) =>
    new Set(
      resources.storages
        .filter((s) => s.node === on && s.shared && s.available && canHoldDisks(s, type))
        .map((s) => s.storage),
    )
  const here = shared(node)
  const source = reachable.find((copy) => [...shared(copy.node)].some((storage) => here.has(storage)))
  return source ?? `no copy of the template on this node, and no shared disk storage with ${home}`
}

function cloneType({copies}: CloneRequirements): GuestType {
  return copies[0]?.type ?? 'qemu'
}

/** The template and the storage for a clone on `node`, or why it cannot run there. */
function evaluateCloneNode(
  node: string,
  requirements: CloneRequirements,
  resources: ClusterResources,
): CloneRoute | string {
  const route = requirements.routes?.get(node)
  if (route !== undefined) return route

  const source = sourceFor(node, requirements, resources)
  if (typeof source === 'string') return source

  const storage = requirements.storageOn(node)
  if (storage === undefined) {
    return {source, storage, ...(requirements.format !== undefined && {format: requirements.format})}
  }

  const target = resources.storages.find((s) => s.node === node && s.storage === storage)
  if (target === undefined) return `storage ${storage} not available`
  if (!target.available) return `storage ${storage} not active`
  if (!canHoldDisks(target, cloneType(requirements))) {
    return `storage ${storage} does not allow ${cloneType(requirements) === 'qemu' ? 'disk images' : 'container disks'}`
  }

  if (source.node !== node && !target.shared) {
    return `the template is on ${source.node}, which does not share storage ${storage}`
  }

  const format = requirements.format ?? (source.type === 'qemu' ? defaultDiskFormat(target.type) : undefined)
  return {source, storage, ...(format !== undefined && {format})}
}

/** Ranks the nodes that can take a clone, the best first; see `rankNodes`. */
export function placeClone(requirements: CloneRequirements, resources: ClusterResources): Placement {
  return rankNodes(requirements, resources, (node) => evaluateCloneNode(node, requirements, resources))
}

/**
 * Ranks the nodes that can take a new guest: by score (`score.ts`), then by free memory, then by number of guests, then by name.
 * Nodes that report no memory come last. Constraints and scores are the same as for guests that move (`ClusterCapacity`).
 * @param judge details of the guest on this node, or why it cannot run there
 */
export function rankNodes<Extra extends object>(
  requirements: NodeRequirements,
  resources: ClusterResources,
  judge: (node: string) => Extra | string,
): Placement<Extra & NodeCandidate> {
  const {hasSiblings, memoryBytes, name, refused, starts = false, tags = [], vmidsOn} = requirements
  const memoryCeiling = requirements.memoryCeiling ?? (starts ? 1 : Number.POSITIVE_INFINITY)
  const capacity = new ClusterCapacity({...resources, rules: NO_HA_RULES}, {...PLACEMENT_POLICY, memoryCeiling})

  const newcomer: PlacementGuest = {...NEW_GUEST, tags, ...defined({name, memoryBytes})}
  const unit = capacity.unit([newcomer])
  const similar = findSimilarGuests(newcomer, resources.guests)
  const used = new Set(resources.guests.map(({vmid}) => vmid))

  const candidates: (Extra & NodeCandidate)[] = []
  const rejected: Rejection[] = []
  for (const [number, node] of capacity.nodes.entries()) {
    const verdict = unit.out[number] ?? refused.get(node) ?? spreadObstacle(node, requirements, similar) ?? judge(node)
    if (typeof verdict === 'string') {
      rejected.push({node, reason: verdict})
      continue
    }

    const span = vmidsOn?.(node)
    if (span !== undefined && freeVmid(span, used) === undefined) {
      rejected.push({node, reason: `no free VMID from ${span.first} to ${span.last}`, lacks: 'vmids'})
      continue
    }

    const total = capacity.totalMemory(number)
    // A node without usage values comes last.
    const isUsageUnknown = capacity.ceiling(number) === undefined
    const lack = isUsageUnknown ? undefined : capacity.obstacle(unit, number)
    if (lack !== undefined) {
      rejected.push({node, reason: lack, ...(capacity.lacksMemory(unit, number) && {lacks: 'memory'})})
      continue
    }

    candidates.push({
      node,
      ...verdict,
      ...(!isUsageUnknown &&
        total !== undefined && {freeMemoryAfterBytes: total - capacity.load(number) - unit.memoryBytes}),
      guestCount: resources.guests.filter((guest) => guest.node === node && !guest.template).length,
      ...capacity.score(unit, number),
    })
  }

  const ranked = bestFirst(candidates)
  return {candidates: hasSiblings ? fewestSiblingsFirst(ranked, name, similar) : ranked, rejected}
}

/** Prefers the nodes with the fewest guests of the same numbered name, as long as they have the memory. */
function fewestSiblingsFirst<C extends NodeCandidate>(
  ranked: readonly C[],
  name: string | undefined,
  similar: SimilarGuests,
): readonly C[] {
  if (similar?.group !== nameGroup(name)) return ranked

  const isFull = ({freeMemoryAfterBytes = 0}: NodeCandidate) => Number(freeMemoryAfterBytes < 0)
  const siblings = ({node}: NodeCandidate) => similar?.guests.filter((guest) => guest.node === node).length ?? 0
  return ranked.toSorted((a, b) => isFull(a) - isFull(b) || siblings(a) - siblings(b))
}

/** A running guest without requirements, the basis of every new guest. */
const NEW_GUEST = {
  vmid: 0,
  type: 'qemu',
  node: '',
  status: 'running',
  template: false,
  tags: [],
  needs: {disks: [], bridges: [], devices: [], pins: []},
} as const satisfies PlacementGuest

type SimilarGuests = ReturnType<typeof findSimilarGuests<Guest>>

/** Why a guest cannot run on a node because a similar one is already there. */
function spreadObstacle(node: string, {name, spread}: NodeRequirements, similar: SimilarGuests): string | undefined {
  if (spread !== true || similar === undefined || similar.group !== nameGroup(name)) return undefined

  const rival = similar.guests.find((guest) => guest.node === node)
  return rival === undefined ? undefined : `${rival.name} is already there`
}

/** Sorts by score, then free memory, then number of guests. Equal candidates keep their order. */
export function bestFirst<C extends NodeCandidate>(candidates: readonly C[]): C[] {
  const isUsageUnknown = ({freeMemoryAfterBytes}: C): number => Number(freeMemoryAfterBytes === undefined)
  return [...candidates].sort(
    (a, b) =>
      isUsageUnknown(a) - isUsageUnknown(b) ||
      (b.score ?? 0) - (a.score ?? 0) ||
      memoryRank(b) - memoryRank(a) ||
      a.guestCount - b.guestCount,
  )
}

function memoryRank(candidate: NodeCandidate): number {
  return candidate.freeMemoryAfterBytes ?? Number.MIN_SAFE_INTEGER
}

/** Explains to the user why the first candidate was chosen. */
export function placementReason({candidates, rejected}: Placement<NodeCandidate>): string {
  const [best, second] = candidates
  if (best === undefined) return 'no eligible node'
  if (second === undefined) {
    return rejected.length === 0
      ? 'the only node'
      : `the only eligible node: ${rejected.map((r) => `${r.node}: ${r.reason}`).join('; ')}`
  }

  const among = `among ${candidates.length} eligible nodes`
  if (best.freeMemoryAfterBytes === undefined) {
    return `fewest guests ${among} (their memory is not visible to this user)`
  }

  const decisive = decisivePart(best, second)
  if (decisive !== undefined && decisive !== 'memory') return `${WHY[decisive]} ${among}`
  if (decisive === 'memory' && candidates.some((other) => memoryRank(other) > memoryRank(best))) {
    return `largest share of memory free ${among}`
  }

  if (best.freeMemoryAfterBytes !== second.freeMemoryAfterBytes) return `most free memory ${among}`
  if (best.guestCount !== second.guestCount) return `most free memory and fewest guests ${among}`
  return `most free memory ${among} (first by name)`
}

const WHY = {
  affinity: 'preferred by an HA rule',
  cpu: 'most idle CPUs',
  spread: 'spread from similar guests',
  stay: 'current node',
} as const

/** The part of the score that distinguishes the two best nodes; undefined if both have the same score. */
function decisivePart(best: NodeCandidate, second: NodeCandidate): ScorePart['part'] | undefined {
  const points = ({parts = []}: NodeCandidate) => new Map(parts.map((entry) => [entry.part, entry.points]))
  const others = points(second)
  let decisive: {part: ScorePart['part']; lead: number} | undefined
  for (const [part, own] of points(best)) {
    const lead = own - (others.get(part) ?? 0)
    if (lead > (decisive?.lead ?? 0)) decisive = {part, lead}
  }

  return decisive?.part
}
