import type {StoragePool, ZfsErrors} from '../node/physical-disk.js'
import type {StorageDefinition} from '../storage/definition.js'
import {shellWord} from '../text/shell-words.js'
import {formatSize} from '../text/size.js'
import {GIB, MIB} from '../units.js'
import type {Diagnosis} from './finding.js'
import type {OnNode} from './node-rules.js'
import {ALMOST_FULL, FULL, type StorageOnNode} from './storage-rules.js'

const FAILED_STATES: ReadonlySet<string> = new Set(['FAULTED', 'REMOVED', 'UNAVAIL'])

/** Lost data is a problem. Errors that ZFS could repair are a warning, and so is a dead cache disk or spare. */
export function zfsErrorFindings(pool: StoragePool & ZfsErrors, onNode: OnNode): Diagnosis[] {
  const {dataErrors, devices, health, name, node} = pool
  const about = {subject: `pool ${name} on ${node}`, fix: onNode(`zpool status -v ${shellWord(name)}`, node)}
  if (dataErrors !== undefined) {
    const evidence = `${dataErrors}; restore the affected files or guests from a backup`
    return [{...about, code: 'pool-data-errors', severity: 'problem', message: 'data is damaged', evidence}]
  }

  // `poolFindings` already reports the disks of a pool that is not online.
  if (health !== 'ONLINE') return []

  const found: Diagnosis[] = []
  const dead = devices.filter(({state = ''}) => FAILED_STATES.has(state))
  if (dead.length > 0) {
    const evidence = dead.map((device) => `${device.name} is ${device.state}`).join('; ')
    found.push({...about, code: 'pool-device-failed', severity: 'warning', message: 'failed disk', evidence})
  }

  const failing = devices.filter((device) => !dead.includes(device) && device.read + device.write + device.checksum > 0)
  if (failing.length > 0) {
    const evidence = failing.map(describeErrors).join('; ')
    found.push({...about, code: 'pool-device-errors', severity: 'warning', message: 'disk errors', evidence})
  }

  return found
}

function describeErrors({checksum, name, read, write}: ZfsErrors['devices'][number]): string {
  return `${name}: ${formatCount(read)} read, ${formatCount(write)} write, ${formatCount(checksum)} checksum errors`
}

/** Proxmox VE drops the unit of a count such as `2.71K` or `2.71M`. Only a fraction shows that there was one. */
function formatCount(count: number): string {
  return Number.isInteger(count) ? String(count) : `at least ${Math.round(count * 1000)}`
}

/** A ZFS pool that is almost full. */
export interface FullPool extends StoragePool {
  /** Used share of the space that datasets can use, 0..1. */
  readonly usedFraction: number
  readonly freeBytes: number
  readonly storages: readonly string[]
}

/** Finds full ZFS pools. Their storages can look empty, because a storage counts only its own dataset as used. */
export function fullPools(pools: readonly StoragePool[], definitions: readonly StorageDefinition[]): FullPool[] {
  const full: FullPool[] = []
  for (const pool of pools) {
    const {allocatedBytes = 0, sizeBytes = 0} = pool
    if (sizeBytes === 0) continue

    const usableBytes = sizeBytes - reserveOf(sizeBytes)
    const usedBytes = Math.min(usableBytes, allocatedBytes)
    const usedFraction = usedBytes / usableBytes
    if (usedFraction < ALMOST_FULL) continue

    const storages = definitions.filter((definition) => isOnPool(definition, pool)).map(({storage}) => storage)
    full.push({...pool, usedFraction, freeBytes: usableBytes - usedBytes, storages})
  }

  return full
}

/** The one finding for a full pool and its storages. Each severity has its own code, so that each sends an alert. */
export function fullPoolFinding({freeBytes, name, node, storages, usedFraction}: FullPool, onNode: OnNode): Diagnosis {
  // Parity and reservations can take some of the remaining space.
  const free = freeBytes === 0 ? 'no free space' : `at most ${formatSize(freeBytes)} free`
  return {
    code: usedFraction < FULL ? 'pool-nearly-full' : 'pool-full',
    severity: usedFraction < FULL ? 'warning' : 'problem',
    subject: `pool ${name} on ${node}`,
    message: `${Math.floor(usedFraction * 100)}% full`,
    evidence: storages.length === 0 ? free : `${free} for ${storages.join(', ')}`,
    fix: onNode(`zfs list -r -o space ${shellWord(name)}`, node),
  }
}

/** True if a pool's finding covers a storage. A warning must not hide that a quota or reservation has filled it. */
export function explains(pool: FullPool, {node, storage, totalBytes = 0, usedBytes = 0}: StorageOnNode): boolean {
  if (pool.node !== node || !pool.storages.includes(storage)) return false
  return pool.usedFraction >= FULL || usedBytes < totalBytes * FULL
}

/** Bytes that a pool lists as free, but no dataset can use (`spa_get_slop_space` in OpenZFS). */
function reserveOf(sizeBytes: number): number {
  const minimum = Math.min(128 * MIB, sizeBytes / 2)
  return Math.floor(Math.max(minimum, Math.min(sizeBytes / 32, 128 * GIB)))
}

/** The API does not name the pool of a directory, so only the default mount points are recognized. */
function isOnPool({enabled, nodes, options, type}: StorageDefinition, {name, node}: StoragePool): boolean {
  if (!enabled || nodes?.includes(node) === false) return false
  if (type === 'zfspool') return `${options['pool']}/`.startsWith(`${name}/`)
  if (type !== 'dir') return false
  return `${options['path']}/`.startsWith(`/${name}/`) || (name === 'rpool' && options['path'] === '/var/lib/vz')
}
