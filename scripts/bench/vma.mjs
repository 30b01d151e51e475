/** Generates the archive of a VM with one disk of incompressible data, in version 1 of Proxmox's VMA format. */

import {createCipheriv, createHash, randomBytes, randomInt} from 'node:crypto'

const CLUSTER_BYTES = 2 ** 16
const BLOCKS_PER_CLUSTER = 16
const ALL_BLOCKS = 0xff_ff
const CLUSTERS_PER_EXTENT = 59
const BLOBS_OFFSET = 12_288
const WORKERS = 16
/** A worker of QEMU's backup job copies 1 MiB at a time. */
const CLUSTERS_PER_TASK = 16
const ZEROS = Buffer.alloc(CLUSTER_BYTES)

/**
 * Yields the buffers of an archive. As with QEMU, every archive has the same disk, but its own UUID and order.
 * @param earlyShare how often a cluster from anywhere on the disk comes first, as after a write of the guest; 0 to 1
 */
export function* vmArchive(diskBytes, earlyShare = 0) {
  const uuid = randomBytes(16)
  const count = Math.ceil(diskBytes / CLUSTER_BYTES)
  yield header(uuid, count * CLUSTER_BYTES)

  const order = [...clusterOrder(count, earlyShare)]
  for (let start = 0; start < count; start += CLUSTERS_PER_EXTENT) {
    const clusters = order.slice(start, start + CLUSTERS_PER_EXTENT)
    yield extentHeader(uuid, clusters)
    for (const cluster of clusters) yield dataOf(cluster)
  }
}

/** Returns a set, which keeps each cluster at the position where it came first. */
function clusterOrder(count, earlyShare) {
  const order = new Set()
  const tasks = []
  let unassigned = 0
  while (order.size < count) {
    while (tasks.length < WORKERS && unassigned < count) {
      tasks.push({next: unassigned, end: Math.min(count, unassigned + CLUSTERS_PER_TASK)})
      unassigned += CLUSTERS_PER_TASK
    }

    if (Math.random() < earlyShare) order.add(randomInt(count))

    const task = tasks[randomInt(tasks.length)]
    order.add(task.next++)
    if (task.next === task.end) tasks.splice(tasks.indexOf(task), 1)
  }

  return order
}

function dataOf(cluster) {
  const counter = Buffer.alloc(16)
  counter.writeUInt32BE(cluster)
  return createCipheriv('aes-128-ctr', Buffer.alloc(16), counter).update(ZEROS)
}

function header(uuid, diskBytes) {
  const bytes = Buffer.alloc(BLOBS_OFFSET + 512)
  // Offset 0 stands for no blob.
  let blobBytes = 1
  const addBlob = (text, field) => {
    bytes.writeUInt32BE(blobBytes, field)
    bytes.writeUInt16LE(text.length, BLOBS_OFFSET + blobBytes)
    bytes.write(text, BLOBS_OFFSET + blobBytes + 2)
    blobBytes += 2 + text.length
  }

  addBlob('qemu-server.conf\0', 2044)
  addBlob('name: bench\n', 3068)
  addBlob('drive-scsi0\0', 4128)
  bytes.writeBigUInt64BE(BigInt(diskBytes), 4136)

  bytes.write('VMA\0')
  bytes.writeUInt32BE(1, 4)
  bytes.set(uuid, 8)
  bytes.writeBigUInt64BE(BigInt(Math.floor(Date.now() / 1000)), 24)
  bytes.writeUInt32BE(BLOBS_OFFSET, 48)
  bytes.writeUInt32BE(blobBytes, 52)
  bytes.writeUInt32BE(bytes.length, 56)
  return withChecksum(bytes, 32)
}

function extentHeader(uuid, clusters) {
  const bytes = Buffer.alloc(512)
  bytes.write('VMAE')
  bytes.writeUInt16BE(clusters.length * BLOCKS_PER_CLUSTER, 6)
  bytes.set(uuid, 8)
  for (const [index, cluster] of clusters.entries()) {
    const slot = 40 + 8 * index
    bytes.writeUInt16BE(ALL_BLOCKS, slot)
    bytes.writeUInt8(1, slot + 3)
    bytes.writeUInt32BE(cluster, slot + 4)
  }

  return withChecksum(bytes, 24)
}

function withChecksum(bytes, offset) {
  bytes.set(createHash('md5').update(bytes).digest(), offset)
  return bytes
}
