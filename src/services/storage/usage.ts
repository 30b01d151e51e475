import {ok, okAsync, Result, ResultAsync} from 'neverthrow'
import {isSafetyCopy} from '../../domain/backup/safety-copy.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {StorageAccess} from '../../domain/cluster/stalled.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest, GuestType} from '../../domain/guest.js'
import type {StorageDefinition} from '../../domain/storage/definition.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {NodeStorageRepository, type StorageState, type Volume} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {fanOut} from '../operation/fan-out.js'
import {Service} from '../service.js'
import {definitionOf, listableStorages, offlineStorages, type Bounds, type StoragePlace} from './storages.js'

interface VolumeSum {
  readonly count: number
  /** The size of the files, or the disk size that guests see. Thin disks and deduplicated backups use less. */
  readonly sizeBytes: number
  /** Absent if the used space of any volume is unknown. */
  readonly usedBytes?: number
}

/** The used space of a storage by content type. */
export interface StorageUsage {
  readonly storage: string
  /** Absent on shared storage. */
  readonly node?: string
  readonly type: string
  readonly shared: boolean
  readonly totalBytes?: number
  readonly usedBytes?: number
  readonly freeBytes?: number
  /** Used space as a fraction from 0 to 1. */
  readonly usedFraction?: number
  /** By content type: `images`, `rootdir`, `iso`, …; absent if they could not be listed. */
  readonly volumes?: Readonly<Record<string, VolumeSum>>
  readonly error?: string
}

/** The used space of a guest on all storages. */
export interface GuestUsage {
  readonly vmid: number
  /** Absent for a deleted guest, or one that you are not allowed to see. */
  readonly name?: string
  readonly type?: GuestType
  readonly node?: string
  readonly disks?: VolumeSum
  readonly backups?: VolumeSum
  /** Time of the newest backup, ISO 8601 UTC. */
  readonly newestBackupAt?: string
  readonly storages: readonly string[]
}

interface UsageReport {
  readonly storages: readonly StorageUsage[]
  readonly guests: readonly GuestUsage[]
  /** Storages that could not be listed. */
  readonly failed: readonly Failure[]
  /** Storages that are missing because their nodes are offline. */
  readonly offline: readonly StoragePlace[]
}

type Listed = StoragePlace & {readonly volumes: readonly Volume[] | undefined; readonly error?: Failure}

/** The used space of storages by content type and by guest. */
export class StorageUsageService extends Service {
  private readonly definitions = this.pve.repository(StorageRepository)
  private readonly nodeStorages = this.pve.repository(NodeStorageRepository)

  /** @param names all storages if empty */
  usage(names: readonly string[], bounds: Bounds): ResultAsync<UsageReport, Failure> {
    return ResultAsync.combine([this.definitions.list(), this.cluster.resources()] as const).andThen(
      ([all, resources]) =>
        (names.length === 0 ? ok(all) : Result.combine(names.map((name) => definitionOf(name, all)))).asyncMap(
          (definitions) => this.report(definitions, resources, bounds, {isNamed: names.length > 0}),
        ),
    )
  }

  private async report(
    definitions: readonly StorageDefinition[],
    resources: ClusterResources,
    bounds: Bounds,
    access: StorageAccess,
  ): Promise<UsageReport> {
    const places = listableStorages(definitions, resources)
    const [states, listed] = await Promise.all([this.statesOf(places, bounds), this.listed(places, bounds, access)])
    return {
      storages: listed
        .map((nodeStorage) => usageOf(nodeStorage, definitions, states.get(nodeStorage.node)))
        .sort((a, b) => naturalOrder(a.storage, b.storage) || naturalOrder(a.node, b.node)),
      guests: guestUsages(listed, resources.guests),
      failed: compact(listed.map(({error}) => error)),
      offline: offlineStorages(definitions, resources),
    }
  }

  /** The states of storages by node. */
  private async statesOf(
    places: readonly StoragePlace[],
    {parallel, signal}: Bounds,
  ): Promise<ReadonlyMap<string, readonly StorageState[]>> {
    const nodes = [...new Set(places.map(({node}) => node))]
    const done = await fanOut(
      nodes,
      (node) => node,
      (node) => this.nodeStorages.listAll(node),
      {parallel, signal},
    )
    return new Map(done.map((result) => [result.target, result.ok ? result.value : []]))
  }

  private async listed(
    places: readonly StoragePlace[],
    {parallel, signal}: Bounds,
    access: StorageAccess,
  ): Promise<Listed[]> {
    const done = await fanOut(
      places,
      ({node, storage}) => `${storage} on ${node}`,
      (place) =>
        this.nodeStorages
          .volumes(place.node, place.storage, {}, access)
          .map((volumes): Listed => ({...place, volumes}))
          .orElse((error) => okAsync<Listed, Failure>({...place, volumes: undefined, error})),
      {parallel, signal},
    )
    return done.flatMap((result) => (result.ok ? [result.value] : []))
  }
}

function usageOf(
  {error, node, shared, storage, volumes}: Listed,
  definitions: readonly StorageDefinition[],
  states: readonly StorageState[] = [],
): StorageUsage {
  const state = states.find((storageState) => storageState.storage === storage && storageState.active)
  const {freeBytes, totalBytes, usedBytes} = state ?? {}
  return {
    storage,
    ...(!shared && {node}),
    type: definitions.find((definition) => definition.storage === storage)?.type ?? '',
    shared,
    ...defined({totalBytes, usedBytes, freeBytes}),
    ...(totalBytes !== undefined &&
      usedBytes !== undefined &&
      totalBytes > 0 && {usedFraction: usedBytes / totalBytes}),
    ...(volumes && {volumes: sumsByContent(volumes)}),
    ...(error && {error: error.message}),
  }
}

function sumsByContent(volumes: readonly Volume[]): Record<string, VolumeSum> {
  const kinds = [...new Set(volumes.map(({content}) => content))].sort()
  return Object.fromEntries(kinds.map((kind) => [kind, sumOf(volumes.filter(({content}) => content === kind))]))
}

function sumOf(volumes: readonly Volume[]): VolumeSum {
  const all = volumes.every(({usedBytes}) => usedBytes !== undefined)
  return {
    count: volumes.length,
    sizeBytes: volumes.reduce((sum, {sizeBytes = 0}) => sum + sizeBytes, 0),
    ...(all && {usedBytes: volumes.reduce((sum, {usedBytes = 0}) => sum + usedBytes, 0)}),
  }
}

/** Guests with volumes, by VMID. */
function guestUsages(listed: readonly Listed[], guests: readonly Guest[]): GuestUsage[] {
  const owned = new Map<number, {readonly storage: string; readonly volume: Volume}[]>()
  for (const {storage, volumes = []} of listed) {
    for (const volume of volumes) {
      if (volume.vmid === undefined) continue

      const list = owned.get(volume.vmid)
      if (list === undefined) owned.set(volume.vmid, [{storage, volume}])
      else list.push({storage, volume})
    }
  }

  const known = new Map(guests.map((guest) => [guest.vmid, guest]))
  return [...owned]
    .sort(([a], [b]) => a - b)
    .map(([vmid, entries]): GuestUsage => {
      const guest = known.get(vmid)
      const disks = entries.flatMap(({volume}) => (volume.content === 'backup' ? [] : [volume]))
      const backups = entries.flatMap(({volume}) => (volume.content === 'backup' ? [volume] : []))
      const newest = backups
        .filter(({notes, volume}) => !isSafetyCopy(volume, notes))
        .map(({createdAt}) => createdAt)
        .filter((time) => time !== undefined)
        .sort()
        .at(-1)
      return {
        vmid,
        ...(guest?.name !== undefined && {name: guest.name}),
        ...(guest && {type: guest.type, node: guest.node}),
        ...(disks.length > 0 && {disks: sumOf(disks)}),
        ...(backups.length > 0 && {backups: sumOf(backups)}),
        ...(newest !== undefined && {newestBackupAt: newest}),
        storages: [...new Set(entries.map(({storage}) => storage))].sort(naturalOrder),
      }
    })
}
