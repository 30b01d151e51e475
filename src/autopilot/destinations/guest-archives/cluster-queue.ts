import {DamagedArchiveError} from '../../../domain/backup/damage.js'
import {EXTENT_SLOTS, type Cluster} from './vma-format.js'

/** Estimates of the memory that the objects take, so that a flood of empty clusters is limited too. */
const CLUSTER_OVERHEAD_BYTES = 256
const GROUP_OVERHEAD_BYTES = 1024

/** The clusters that have arrived of those that belong in one extent. */
interface Group {
  /** By their slot. */
  readonly clusters: (Cluster | undefined)[]
  /** The number of its clusters that have neither arrived nor left early. */
  missing: number
  bytes: number
}

/** Holds the clusters of one disk until they are in order. Group N has the clusters from N * `EXTENT_SLOTS` on. */
export class ClusterQueue {
  /** The memory that the waiting clusters take. */
  bytes = 0
  /** The first group that is not complete. */
  private head = 0
  private readonly groups = new Map<number, Group>()
  /** Has a bit for each cluster that has left early. Only the pages with such a bit take memory, 2 MiB per TiB at most. */
  private readonly early: Uint8Array

  constructor(private readonly clusterCount: number) {
    this.early = new Uint8Array(Math.ceil(clusterCount / 8))
  }

  /** True once every cluster has left. */
  get isComplete(): boolean {
    return this.head * EXTENT_SLOTS >= this.clusterCount
  }

  /** Adds a cluster, and returns the extents that are now in order. Throws if it is repeated, or beyond the disk. */
  add(cluster: Cluster): Cluster[][] {
    const {blocks, index} = cluster
    const number = Math.floor(index / EXTENT_SLOTS)
    const slot = index % EXTENT_SLOTS
    if (index >= this.clusterCount) throw new DamagedArchiveError('it has a cluster beyond the end of its disk')

    const group = this.groups.get(number) ?? {clusters: [], missing: this.countAwaited(number), bytes: 0}
    if (number < this.head || group.clusters[slot] !== undefined || this.hasLeftEarly(index)) {
      throw new DamagedArchiveError('it has a cluster twice')
    }

    const bytes = blocks.length + CLUSTER_OVERHEAD_BYTES + (group.bytes === 0 ? GROUP_OVERHEAD_BYTES : 0)
    group.clusters[slot] = cluster
    group.missing--
    group.bytes += bytes
    this.bytes += bytes
    this.groups.set(number, group)
    return number === this.head && group.missing === 0 ? this.takeInOrder() : []
  }

  /** Returns each waiting group with its distance from the head. All of a disk whose turn has not come are furthest. */
  waiting(): {readonly number: number; readonly lead: number}[] {
    const start = this.head === 0 ? -(2 ** 32) : this.head
    return [...this.groups.keys()].map((number) => ({number, lead: number - start}))
  }

  /** Removes a waiting group, and returns its extent. The rest of its clusters will get another one. */
  takeEarly(number: number): Cluster[] {
    const clusters = this.take(number)
    for (const {index} of clusters) this.early[index >>> 3]! |= 1 << (index & 7)
    return clusters
  }

  private takeInOrder(): Cluster[][] {
    const extents: Cluster[][] = []
    while (!this.isComplete) {
      const group = this.groups.get(this.head)
      if ((group?.missing ?? this.countAwaited(this.head)) > 0) break
      if (group !== undefined) extents.push(this.take(this.head))

      this.head++
    }

    return extents
  }

  private take(number: number): Cluster[] {
    const {bytes, clusters} = this.groups.get(number)!
    this.groups.delete(number)
    this.bytes -= bytes
    return clusters.filter((cluster) => cluster !== undefined)
  }

  /** Counts the clusters of a group that have not left early. */
  private countAwaited(number: number): number {
    const end = Math.min((number + 1) * EXTENT_SLOTS, this.clusterCount)
    let count = 0
    for (let index = number * EXTENT_SLOTS; index < end; index++) if (!this.hasLeftEarly(index)) count++
    return count
  }

  private hasLeftEarly(index: number): boolean {
    return (this.early[index >>> 3]! & (1 << (index & 7))) !== 0
  }
}
