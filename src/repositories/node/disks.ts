import {err, ok, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {DiskCondition, PhysicalDisk, StoragePool, ZfsErrors} from '../../domain/node/physical-disk.js'
import {asFlag, asNumber, asText, records, requestRecord, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

/** Physical disks of a node, and the pools on them: `/nodes/{node}/disks/…`. */
export class PhysicalDiskRepository extends Repository {
  /**
   * `GET /nodes/{node}/disks/list` (needs Sys.Audit). Reads SMART values, which can take a while and wakes sleeping
   * disks.
   */
  list(node: string): ResultAsync<PhysicalDisk[], Failure> {
    return requestRows(`list the disks of node ${node}`, () => this.api.nodes.$(node).disks.list.$get()).map((rows) =>
      rows.map((row) => diskFrom(node, row)),
    )
  }

  /**
   * IDs of the node's storage controllers (PCI class 01); `GET /nodes/{node}/hardware/pci` (needs Sys.Audit on `/`).
   */
  controllers(node: string): ResultAsync<string[], Failure> {
    const {pci} = this.api.nodes.$(node).hardware
    return requestRows(`list the PCI devices of node ${node}`, () => pci.$get()).map((rows) => {
      const controllers = rows.filter((row) => asText(row.class)?.startsWith('0x01'))
      return compact(controllers.map((row) => asText(row.id)))
    })
  }

  /** `GET /nodes/{node}/disks/smart` (needs Sys.Audit on `/`) */
  smartData(node: string, device: string): ResultAsync<DiskCondition, Failure> {
    return requestRecord(`read the SMART values of ${device} on node ${node}`, () =>
      this.api.nodes.$(node).disks.smart.$get({disk: device}),
    ).map((row) => conditionFrom(row))
  }

  /** Pools of ZFS and thin pools of LVM; `GET /nodes/{node}/disks/zfs` and `/lvmthin` (need Sys.Audit on `/`). */
  pools(node: string): ResultAsync<StoragePool[], Failure> {
    const {lvmthin, zfs} = this.api.nodes.$(node).disks
    const ofZfs = requestRows(`list the ZFS pools of node ${node}`, () => zfs.$get())
      .map((rows) =>
        rows.map((row) =>
          defined({
            node,
            name: asText(row.name) ?? '',
            health: asText(row.health),
            sizeBytes: asNumber(row.size),
            allocatedBytes: asNumber(row.alloc),
          }),
        ),
      )
      .orElse((failed) => (/not installed/.test(failed.message) ? ok([]) : err(failed)))
    const ofLvm = requestRows(`list the thin pools of node ${node}`, () => lvmthin.$get()).map((rows) =>
      rows.map((row) =>
        defined({
          node,
          name: `${asText(row.vg)}/${asText(row.lv)}`,
          metadataBytes: asNumber(row.metadata_size),
          metadataUsedBytes: asNumber(row.metadata_used),
        }),
      ),
    )
    return ofZfs.andThen((pools) => ofLvm.map((thin): StoragePool[] => [...pools, ...thin]))
  }

  /** `GET /nodes/{node}/disks/zfs/{name}` (needs Sys.Audit on `/`). The list of pools shows none of these errors. */
  zfsErrors(node: string, pool: string): ResultAsync<ZfsErrors, Failure> {
    const {zfs} = this.api.nodes.$(node).disks
    return requestRecord(`read the ZFS pool ${pool} of node ${node}`, () => zfs.$(pool).$get()).map((row) =>
      defined({
        dataErrors: /^(?:[1-9]\d* data errors?|Permanent errors)/.exec(asText(row.errors) ?? '')?.[0],
        devices: devicesBelow(row),
      }),
    )
  }
}

function devicesBelow({children}: Fields): ZfsErrors['devices'] {
  const rows = records.safeParse(children).data ?? []
  return rows.flatMap((row) => [
    {
      name: asText(row.name) ?? '',
      ...defined({state: asText(row.state)}),
      read: asNumber(row.read) ?? 0,
      write: asNumber(row.write) ?? 0,
      checksum: asNumber(row.cksum) ?? 0,
    },
    ...devicesBelow(row),
  ])
}

/**
 * Parses SMART data. SATA disks report a table of attributes, and other disks the text output of `smartctl`. The raw
 * value of an attribute begins with a number: `35 (Min/Max 20/45)`, `20123h+05m`.
 */
function conditionFrom({attributes, text}: Fields): DiskCondition {
  const rows = records.safeParse(attributes).data ?? []
  const lines = asText(text) ?? ''
  const value = (ids: readonly string[], line: RegExp): number | undefined => {
    const [row] = ids.flatMap((id) => rows.filter((disk) => asText(disk.id)?.trim() === id))
    const found = /^\d[\d,]*/.exec((row === undefined ? line.exec(lines)?.[1] : asText(row.raw)) ?? '')
    return found === null ? undefined : Number(found[0].replaceAll(',', ''))
  }

  return defined({
    celsius: value(['194', '190'], /^(?:Current Drive )?Temperature:\s+(\d+) C/m),
    hours: value(['9'], /^(?:Power On Hours:|Accumulated power on time, hours:minutes)\s*(\d[\d,]*)/m),
  })
}

function diskFrom(node: string, row: Fields): PhysicalDisk {
  const life = asNumber(row.wearout)
  const rpm = asNumber(row.rpm)
  return defined({
    node,
    device: asText(row.devpath) ?? '',
    type: known(row.type),
    vendor: known(row.vendor),
    model: known(row.model),
    serial: known(row.serial),
    wwn: known(row.wwn),
    sizeBytes: asNumber(row.size),
    rpm: rpm !== undefined && rpm > 0 ? rpm : undefined,
    health: asText(row.health),
    // `wearout` is the remaining life in percent, or "N/A".
    wearFraction: life === undefined ? undefined : Math.min(1, Math.max(0, (100 - life) / 100)),
    usage: asText(row.used),
    mounted: row.mounted === undefined ? undefined : asFlag(row.mounted),
    osds: osdsFrom(row),
  })
}

/** Trims a value, and treats `unknown` as missing. */
function known(value: unknown): string | undefined {
  const text = asText(value)?.trim()
  return text === undefined || text === '' || text === 'unknown' ? undefined : text
}

/** Returns the Ceph OSDs on a disk. -1 means none; releases before 8 report only one OSD. */
function osdsFrom(row: Fields): number[] | undefined {
  const list = row['osdid-list']
  const ids = compact((Array.isArray(list) ? list : [row.osdid]).map((value) => asNumber(value))).filter(
    (id) => id >= 0,
  )
  return ids.length > 0 ? ids : undefined
}
