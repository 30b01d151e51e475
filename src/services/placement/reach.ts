import {err, ok, okAsync, type Result, type ResultAsync} from 'neverthrow'
import {NAMED} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {parseStorageId} from '../../domain/device/disks.js'
import {DEFAULT_BRIDGE} from '../../domain/device/net-spec.js'
import type {Failure} from '../../domain/failure.js'
import type {CpuLevel} from '../../domain/placement/cpu-level.js'
import {mappingId, type DeviceNeed, type GuestNeeds} from '../../domain/placement/facts.js'
import type {VolumeSpaceNeed} from '../../domain/placement/new-guest.js'
import {GUEST_CONTENT, isUnlisted} from '../../domain/storage/content.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {MappingRepository, type ResourceMapping} from '../../repositories/cluster/mappings.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {Service} from '../service.js'
import {insufficientSpace, overcommitWarning, StorageCheck} from '../storage/check.js'

/** Requirements of a new guest, apart from memory. */
export interface ReachNeeds extends Pick<GuestNeeds, 'bridges' | 'devices' | 'snippets'> {
  /** Why the guest cannot run on this node, regardless of the requirements below. */
  readonly obstacle?: string | undefined
  readonly cpu?: CpuLevel | undefined
  /** Space for its new volumes, and for those of guests that will be created before it. */
  readonly storages?: readonly VolumeSpaceNeed[]
  /** True if the guest will be started. Proxmox VE checks the CPU, bridges, devices and snippets only then. */
  readonly starts?: boolean
  /** Allow overcommitting thin storage. */
  readonly overcommit?: boolean
}

type SpaceNeeds = Pick<ReachNeeds, 'overcommit' | 'storages'>

interface SpaceVerdict {
  readonly shortage?: Failure | undefined
  /** Warning for volumes that fit now, but can outgrow a thin storage. */
  readonly overcommitted?: string | undefined
}

interface NodeVerdict {
  /** True if the guest can be created on the node, maybe with warnings. */
  readonly isPossible: boolean
  /** Why to try another node; undefined if this one meets all requirements. */
  readonly reason: string | undefined
  readonly shortage?: Failure
  readonly warnings: readonly string[]
}

export type WithWarnings<P> = P & {readonly warnings: readonly string[]}

/** Checks the CPU level, bridges, mapped devices and free space for new guests, starting with the best node. */
export class ReachCheck extends Service {
  private readonly bridges = new Map<string, ResultAsync<string[], Failure>>()
  private readonly cpuFlags = new Map<string, Promise<string[]>>()
  readonly #mappings = new Map<DeviceNeed['kind'], ResultAsync<ResourceMapping[], Failure>>()

  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly mappings = this.pve.repository(MappingRepository)
  private readonly storages = this.pve.repository(NodeStorageRepository)
  private readonly access = this.pve.repository(AccessRepository)

  /**
   * Returns the best node that meets all requirements. If there is none, it returns the best node on which Proxmox VE
   * would create the guest, with warnings: one whose thin storage is overcommitted, or one that lacks a CPU flag, bridge,
   * device or snippet for a guest that stays stopped.
   * @param place chooses among the remaining nodes
   * @param refused receives the reason for each other node
   */
  async placeWith<P extends object>(
    place: (refused: ReadonlyMap<string, string>) => Result<P, Failure>,
    getNode: (placed: P) => string,
    needsOn: (node: string, placed: P) => Promise<ReachNeeds> | ReachNeeds,
    refused: Map<string, string>,
  ): Promise<Result<WithWarnings<P>, Failure>> {
    let full: Failure | undefined
    let fallback: WithWarnings<P> | undefined
    for (;;) {
      const placed = place(refused)
      if (placed.isErr()) {
        if (fallback !== undefined) return ok(fallback)
        return err(full === undefined ? placed.error : {...full, message: placed.error.message})
      }

      const node = getNode(placed.value)
      if (refused.has(node)) return ok({...placed.value, warnings: []})

      const {isPossible, reason, shortage, warnings} = await this.judgeNode(node, await needsOn(node, placed.value))
      if (reason === undefined) return ok({...placed.value, warnings})

      refused.set(node, reason)
      full ??= shortage
      if (isPossible) fallback ??= {...placed.value, warnings}
    }
  }

  private async judgeNode(node: string, needs: ReachNeeds): Promise<NodeVerdict> {
    const lack = await this.unmetRequirement(node, needs)
    const isExcluded = needs.obstacle !== undefined || (lack !== undefined && needs.starts)
    if (isExcluded) return {isPossible: false, reason: lack, warnings: []}

    const {shortage, overcommitted} = await this.space(node, needs)
    if (shortage !== undefined) return {isPossible: false, reason: shortage.message, shortage, warnings: []}

    const warnings = compact([lack !== undefined && `the guest cannot start on ${node} yet: ${lack}`, overcommitted])
    return {isPossible: true, reason: lack ?? overcommitted, warnings}
  }

  /** Returns `no-capacity` if a storage of the node has not enough space for the new volumes. */
  async shortage(node: string, needs: SpaceNeeds): Promise<Failure | undefined> {
    return (await this.space(node, needs)).shortage
  }

  /** Reads the free space from the node, because the cluster's lists are a few seconds old. */
  private async space(node: string, {overcommit = false, storages = []}: SpaceNeeds): Promise<SpaceVerdict> {
    let overcommitted: string | undefined
    for (const storage of new Set(storages.map((need) => need.storage))) {
      const volumes = storages.filter((need) => need.storage === storage)
      const size = volumes.reduce((sum, {bytes = 0}) => sum + bytes, 0)
      const written = volumes.reduce((sum, {bytes = 0, writtenBytes = bytes}) => sum + writtenBytes, 0)
      const content = volumes.find((need) => need.content !== undefined)?.content
      const types = content === undefined ? GUEST_CONTENT : [content]
      const states = size === 0 ? [] : await this.storages.list(node, types).unwrapOr([])
      const state = states.find((storageState) => storageState.storage === storage)
      if (state === undefined) continue

      const vmDisks = volumes.filter((need) => need.content === 'images')
      const vmDiskBytes = vmDisks.reduce((sum, {bytes = 0}) => sum + bytes, 0)
      const shortage =
        (await this.pve.service(StorageCheck).reservationShortage(state, node, vmDiskBytes)) ??
        insufficientSpace(state, node, size, true) ??
        insufficientSpace(state, node, written, overcommit)
      if (shortage !== undefined) return {shortage}
      if (!overcommit) overcommitted ??= overcommitWarning(state, node, size)
    }

    return {overcommitted}
  }

  /**
   * Returns which requirement a node does not meet, or undefined. Anything that the login may not see is left for the
   * server to check.
   */
  async unmetRequirement(
    node: string,
    {bridges, cpu, devices, obstacle, snippets = []}: ReachNeeds,
  ): Promise<string | undefined> {
    if (obstacle !== undefined) return obstacle
    if (bridges.length > 0) {
      const nodeBridges = (await this.listBridges(node)).unwrapOr<string[]>([])
      const missing = nodeBridges.length === 0 ? undefined : bridges.find((bridge) => !nodeBridges.includes(bridge))
      if (missing !== undefined) return `no bridge ${missing}, only ${[...nodeBridges].sort().join(', ')}`
    }

    for (const device of devices) {
      const known = (await this.listMappings(device.kind)).unwrapOr<ResourceMapping[]>([])
      const mapping = known.find(({id}) => id === device.mapping)
      if (mapping !== undefined && !mapping.nodes.includes(node)) {
        return `no mapped device for ${device.key} (${mappingId(device)})`
      }
    }

    for (const volume of snippets) {
      const lack = await this.lackOfSnippet(node, volume)
      if (lack !== undefined) return lack
    }

    return this.lackOfCpuLevel(node, cpu)
  }

  /** Names the CPU flags that a node lacks. Undefined if it has them all, or if they cannot be read (Sys.Audit). */
  async lackOfCpuLevel(node: string, level: CpuLevel | undefined): Promise<string | undefined> {
    if (level === undefined) return undefined

    const known = this.cpuFlags.get(node) ?? this.nodes.cpuFlags(node).unwrapOr<string[]>([])
    this.cpuFlags.set(node, known)
    const nodeFlags = await known
    const missing = level.flags.filter((flag) => !nodeFlags.includes(flag))
    if (nodeFlags.length === 0 || missing.length === 0) return undefined
    return `the node's CPU does not support ${level.type} (no ${missing.join(', ')})`
  }

  /** Checks that a node has a snippet. Only logins that may manage the storage can list its snippets. */
  private async lackOfSnippet(node: string, volume: string): Promise<string | undefined> {
    const storage = parseStorageId(volume)
    if (storage === undefined) return undefined

    const listed = await this.storages.volumes(node, storage, {content: 'snippets'}, NAMED)
    if (listed.isErr()) {
      return ['not-found', 'refused'].includes(listed.error.kind) ? `storage ${storage} not available` : undefined
    }

    if (listed.value.some((entry) => entry.volume === volume)) return undefined

    const state = (await this.storages.assumed(node).unwrapOr([])).find((entry) => entry.storage === storage)
    if (state === undefined || isUnlisted(state.content, volume)) return undefined

    const path = `/storage/${storage}`
    const own = (await this.access.permissions(path)).unwrapOr<Record<string, unknown>>({})[path]
    const seesAll = typeof own === 'object' && own !== null && 'Datastore.Allocate' in own
    return seesAll ? `file ${volume} not found` : undefined
  }

  /** The bridge for a new guest that names none: the node's only bridge, or else `DEFAULT_BRIDGE`. */
  async defaultBridge(node: string): Promise<string> {
    const [only, another] = (await this.listBridges(node)).unwrapOr<string[]>([])
    return only !== undefined && another === undefined ? only : DEFAULT_BRIDGE
  }

  private listBridges(node: string): ResultAsync<string[], Failure> {
    const known = this.bridges.get(node) ?? this.nodes.bridges(node).orElse(() => okAsync<string[], Failure>([]))
    this.bridges.set(node, known)
    return known
  }

  private listMappings(kind: DeviceNeed['kind']): ResultAsync<ResourceMapping[], Failure> {
    const known =
      this.#mappings.get(kind) ?? this.mappings.list(kind).orElse(() => okAsync<ResourceMapping[], Failure>([]))
    this.#mappings.set(kind, known)
    return known
  }
}
