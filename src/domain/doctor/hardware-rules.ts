import type {CephHealth} from '../cluster/health.js'
import type {DiskCondition, PhysicalDisk, StoragePool} from '../node/physical-disk.js'
import {homelab} from '../text/advice.js'
import {shellWord} from '../text/shell-words.js'
import {type Diagnosis} from './finding.js'
import type {OnNode} from './node-rules.js'

const HOUR_MS = 3_600_000
const HALF_YEAR_MS = 183 * 24 * HOUR_MS
const WORN = 0.9
/** Minimum disk wear for estimating the remaining lifetime. Smaller values are too imprecise. */
const MIN_WEAR = 0.1
/** Temperatures in degrees Celsius that shorten the life of a disk. */
const HOT = {hdd: 55, other: 70}

/** Disks that fail, are almost worn out, or are too hot. */
export function physicalDiskFindings(disks: readonly (DiskCondition & PhysicalDisk)[], nowMs: number): Diagnosis[] {
  return disks.flatMap(({celsius = 0, device, health = 'UNKNOWN', hours, node, wearFraction = 0, ...disk}) => {
    const evidence = [disk.vendor, disk.model, disk.serial].filter(Boolean).join(' ') || device
    const subject = `${device} on ${node}`
    const about = {subject, fix: homelab`proxmox node disk list ${node}`}
    // Assumes that wear grows in proportion to the power-on hours.
    const leftMs =
      wearFraction < MIN_WEAR ? Infinity : ((hours ?? Infinity) * HOUR_MS * (1 - wearFraction)) / wearFraction
    const end = new Date(nowMs + leftMs)
    const forecast = Number.isNaN(end.getTime()) ? '' : `, worn out in about ${monthOf(end)}`
    const isHot = celsius >= (disk.type === 'hdd' ? HOT.hdd : HOT.other)
    const found: (Diagnosis | false)[] = [
      !/^(?:OK|PASSED|UNKNOWN)$/.test(health) && {
        ...about,
        code: 'disk-failing',
        severity: 'problem',
        message: 'disk is failing',
        evidence: `${evidence}, SMART: ${health}`,
      },
      (wearFraction >= WORN || leftMs < HALF_YEAR_MS) && {
        ...about,
        code: 'disk-worn',
        severity: 'warning',
        message: `${Math.round(wearFraction * 100)}% worn`,
        evidence: `${evidence}${forecast}`,
      },
      isHot && {
        ...about,
        code: 'disk-hot',
        severity: 'warning',
        message: 'disk is too hot',
        evidence: `${evidence}, ${celsius} °C`,
      },
    ]
    return found.filter((finding) => finding !== false)
  })
}

const monthOf = (date: Date): string => date.toLocaleDateString('en', {month: 'long', year: 'numeric', timeZone: 'UTC'})

const ALMOST_FULL = 0.8
const FULL = 0.95

export function isMetadataAlmostFull({metadataBytes = 0, metadataUsedBytes = 0}: StoragePool): boolean {
  return metadataBytes > 0 && metadataUsedBytes / metadataBytes >= ALMOST_FULL
}

/** ZFS pools that lack a disk, and thin pools whose metadata is almost full. */
export function poolFindings(pools: readonly StoragePool[], onNode: OnNode): Diagnosis[] {
  return pools.flatMap((pool): Diagnosis[] => {
    const {health = 'ONLINE', metadataBytes = 0, metadataUsedBytes = 0, name, node} = pool
    const subject = `pool ${name} on ${node}`
    if (health !== 'ONLINE') {
      return [
        {
          code: health === 'DEGRADED' ? 'pool-degraded' : 'pool-failed',
          severity: health === 'DEGRADED' ? 'warning' : 'problem',
          subject,
          message: health.toLowerCase(),
          evidence:
            health === 'DEGRADED'
              ? 'a disk is missing or has errors; the data is still there'
              : 'data is not available',
          fix: onNode(`zpool status ${shellWord(name)}`, node),
        },
      ]
    }

    if (!isMetadataAlmostFull(pool)) return []

    const share = metadataUsedBytes / metadataBytes
    return [
      {
        code: 'pool-metadata-full',
        severity: share < FULL ? 'warning' : 'problem',
        subject,
        message: `metadata ${Math.floor(share * 100)}% full`,
        evidence: 'guests cannot write when it is full',
        fix: onNode(`lvextend --poolmetadatasize +1G ${shellWord(name)}`, node),
      },
    ]
  })
}

export function cephFindings(ceph: CephHealth | undefined, onNode: OnNode): Diagnosis[] {
  if (ceph === undefined || ceph.status === 'HEALTH_OK') return []

  const isBroken = ceph.status === 'HEALTH_ERR'
  return [
    {
      code: isBroken ? 'ceph-failed' : 'ceph-degraded',
      severity: isBroken ? 'problem' : 'warning',
      subject: 'Ceph',
      message: isBroken ? 'data is not available' : 'not healthy',
      evidence: ceph.problems.join(', ') || ceph.status,
      fix: onNode('ceph status'),
    },
  ]
}
