import {DamagedArchiveError} from '../../../domain/backup/damage.js'
import {ByteReader} from '../../../domain/shell/byte-reader.js'
import {MIB} from '../../../domain/units.js'
import {pacedCollection} from '../../core/programs/garbage.js'
import type {Chunks} from '../../core/programs/streams.js'
import {ClusterQueue} from './cluster-queue.js'
import {encodeExtent, encodeHeader, readExtent, readHeader} from './vma-format.js'

const MAX_WAITING_BYTES = 64 * MIB
/** The share of the limit that stays when clusters must leave early. Leaving in batches keeps the sorting rare. */
const KEPT_SHARE = 0.75
/** 64 TiB. A forged header must not make us allocate a bitmap of any size. */
const MAX_CLUSTERS = 2 ** 30
/** Reading and sorting this many clusters of 64 KiB leaves about 32 MiB of garbage. */
const CLUSTERS_PER_COLLECTION = 256

/**
 * Rewrites a VMA archive so that equal disks give equal extents. QEMU gives each archive a new UUID, and its workers
 * interleave the clusters differently each time. The result is an ordinary archive, because the format allows any order.
 * Throws a `DamagedArchiveError` if the archive is incomplete or corrupt, and an `Error` if it is not understood.
 * @param maxWaitingBytes the memory for clusters that arrive early. Beyond it, those furthest ahead leave early.
 */
export async function* sortVma(chunks: Chunks, maxWaitingBytes = MAX_WAITING_BYTES): Chunks {
  const reader = new ByteReader(chunks)
  const header = await readHeader(reader)
  const clusterCount = [...header.disks.values()].reduce((sum, count) => sum + count, 0)
  if (clusterCount > MAX_CLUSTERS) throw new Error('its disks are larger than 64 TiB')

  const disks = new Map([...header.disks].map(([id, count]) => [id, new ClusterQueue(count)]))
  const queues = [...disks.values()]
  const collect = pacedCollection(CLUSTERS_PER_COLLECTION)
  yield encodeHeader(header)

  for (let extent = await readExtent(reader, header); extent; extent = await readExtent(reader, header)) {
    for (const cluster of extent) {
      const queue = disks.get(cluster.disk)
      if (queue === undefined) throw new Error('it has a cluster of an unknown disk')

      for (const ready of queue.add(cluster)) yield* encodeExtent(ready)
      if (bytesIn(queues) > maxWaitingBytes) yield* sendFurthest(queues, maxWaitingBytes * KEPT_SHARE)
      // Empty clusters leave little garbage, and a large disk has millions of them.
      if (cluster.mask !== 0) collect()
    }
  }

  if (!queues.every((queue) => queue.isComplete)) throw new DamagedArchiveError('it is incomplete')
}

function bytesIn(queues: readonly ClusterQueue[]): number {
  return queues.reduce((sum, {bytes}) => sum + bytes, 0)
}

/** Yields extents of the clusters that are furthest ahead, until at most `keptBytes` wait. */
function* sendFurthest(queues: readonly ClusterQueue[], keptBytes: number): Generator<Buffer> {
  const groups = queues.flatMap((queue) => queue.waiting().map((group) => ({...group, queue})))
  for (const {number, queue} of groups.sort((a, b) => b.lead - a.lead)) {
    if (bytesIn(queues) <= keptBytes) return

    yield* encodeExtent(queue.takeEarly(number))
  }
}
