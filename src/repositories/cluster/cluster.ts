import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {CephHealth, ClusterLogEntry, HaStatus} from '../../domain/cluster/health.js'
import type {ClusterMember, ClusterResources, ClusterStatus} from '../../domain/cluster/resources.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {parseVmidRange, type VmidRange} from '../../domain/guest/vmid.js'
import type {ClusterNode, NodeStatus} from '../../domain/node/node.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {isParameterRefused, isVmidForbidden, isVmidTaken} from '../failure.js'
import {guestFrom} from '../guest/guests.js'
import {
  asFlag,
  asNumber,
  asPropertyString,
  asText,
  record,
  requestAndParse,
  requestRecord,
  requestRows,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'

const nextId = z.union([z.string(), z.number()])

/** Resources, members and options of the cluster: `/cluster/…`. */
export class ClusterRepository extends Repository {
  /** All resources that the login may see; `GET /cluster/resources`. */
  resources(type?: 'node' | 'storage' | 'vm'): ResultAsync<ClusterResources, Failure> {
    return requestRows('list the cluster resources', () =>
      this.api.cluster.resources.$get(type === undefined ? {} : {type}),
    ).map((rows) => {
      const nodes: ClusterNode[] = []
      const guests: Guest[] = []
      const storages: NodeStorage[] = []
      for (const row of rows) {
        // Node names are used in API paths and in commands that users copy, so unusual ones are ignored.
        if (!/^[\w.-]+$/.test(asText(row.node) ?? '')) continue
        if (row.type === 'qemu' || row.type === 'lxc') guests.push(guestFrom(row, row.type, asText(row.node) ?? ''))
        else if (row.type === 'node') nodes.push(nodeFrom(row))
        else if (row.type === 'storage') storages.push(storageFrom(row))
      }

      return {nodes, guests, storages}
    })
  }

  /** Membership and quorum; `GET /cluster/status`. */
  status(): ResultAsync<ClusterStatus, Failure> {
    return requestRows('read the cluster status', () => this.api.cluster.status.$get()).map((rows) => {
      const cluster = rows.find((row) => row.type === 'cluster')
      const answering = asText(rows.find((row) => row.type === 'node' && asFlag(row.local))?.name)
      return {
        ...(cluster !== undefined && {
          cluster: {
            name: asText(cluster.name) ?? '',
            quorate: asFlag(cluster.quorate),
          },
        }),
        members: rows.filter((row) => row.type === 'node').map((row) => memberFrom(row)),
        ...(answering !== undefined && {answering}),
      }
    })
  }

  /** The lowest free VMID. It is not reserved. `GET /cluster/nextid` */
  nextId(): ResultAsync<number, Failure> {
    return requestAndParse('get a free VMID', () => this.api.cluster.nextid.$get(), nextId).map(Number)
  }

  /**
   * Fails with the server's reason if a new guest cannot have this VMID; `GET /cluster/nextid`. The kind is
   * `vmid-conflict` for every refusal of the VMID, however it is worded, unless the datacenter forbids that VMID.
   */
  checkNewVmid(vmid: number): ResultAsync<void, Failure> {
    return requestAndParse(`check VMID ${vmid}`, () => this.api.cluster.nextid.$get({vmid}), nextId)
      .map(() => undefined)
      .mapErr((failed): Failure => {
        if (!isParameterRefused(failed, 'vmid') || isVmidForbidden(failed)) return failed
        return {...failed, kind: 'vmid-conflict', details: {...failed.details, reason: 'vmid-taken', vmid}}
      })
  }

  /**
   * True if no guest has this VMID, including guests that the login may not see. The datacenter may still forbid a new
   * guest with it.
   */
  isFree(vmid: number): ResultAsync<boolean, Failure> {
    return this.checkNewVmid(vmid)
      .map(() => true)
      .orElse((failed) => {
        if (isVmidForbidden(failed)) return ok(true)
        return isVmidTaken(failed) ? ok(false) : err(failed)
      })
  }

  /** Options of the datacenter by their names in Proxmox VE; `GET /cluster/options` (needs Sys.Audit on `/`). */
  options(): ResultAsync<Fields, Failure> {
    return requestRecord('read the datacenter options', () => this.api.cluster.options.$get())
  }

  /** The longest lifetime of a new API token in seconds; undefined if the datacenter has no limit. */
  maxTokenLifetime(): ResultAsync<number | undefined, Failure> {
    return this.options().map((options) => {
      const seconds = /(?:^|,)max-lifetime=([1-9]\d*)/.exec(asPropertyString(options['token-policy']) ?? '')?.[1]
      return seconds === undefined ? undefined : Number(seconds)
    })
  }

  /** The range that new VMIDs are chosen from. */
  vmidRange(): ResultAsync<VmidRange, Failure> {
    // Recent releases return an object, older ones a property string.
    return this.options().map((options) => parseVmidRange(asPropertyString(options['next-id'])))
  }
}

function nodeFrom(row: Fields): ClusterNode {
  return defined({
    node: asText(row.node) ?? '',
    status: (asText(row.status) ?? 'unknown') as NodeStatus,
    cpus: asNumber(row.maxcpu),
    cpuUsage: asNumber(row.cpu),
    memoryBytes: asNumber(row.maxmem),
    memoryUsedBytes: asNumber(row.mem),
    diskBytes: asNumber(row.maxdisk),
    diskUsedBytes: asNumber(row.disk),
    uptimeSeconds: asNumber(row.uptime),
    haState: asText(row.hastate),
    architecture: asText(row['host-arch']),
  })
}

function storageFrom(row: Fields): NodeStorage {
  return defined({
    storage: asText(row.storage) ?? '',
    node: asText(row.node) ?? '',
    available: row.status === 'available',
    shared: asFlag(row.shared),
    type: asText(row.plugintype),
    content: (asText(row.content) ?? '').split(',').filter((kind) => kind !== ''),
    totalBytes: asNumber(row.maxdisk),
    usedBytes: asNumber(row.disk),
  })
}

function memberFrom(row: Fields): ClusterMember {
  return defined({
    node: asText(row.name) ?? '',
    online: asFlag(row.online),
    ip: asText(row.ip),
  })
}

const SEVERITIES = ['emerg', 'alert', 'crit', 'err', 'warning', 'notice', 'info', 'debug']

/** Log, HA status and Ceph status of the cluster: `/cluster/log`, `/cluster/ha/status`, `/cluster/ceph`. */
export class ClusterInfoRepository extends Repository {
  /** Log entries, newest first; without Sys.Syslog on `/`, only those of the login itself. `GET /cluster/log` */
  log(limit: number): ResultAsync<ClusterLogEntry[], Failure> {
    return requestRows('read the cluster log', () => this.api.cluster.log.$get({max: limit})).map((rows) =>
      rows.map((row) => ({
        time: new Date((asNumber(row.time) ?? 0) * 1000).toISOString(),
        node: asText(row.node) ?? '',
        user: asText(row.user) ?? '',
        service: asText(row.tag) ?? '',
        severity: SEVERITIES[asNumber(row.pri) ?? 6] ?? 'info',
        message: asText(row.msg) ?? '',
      })),
    )
  }

  /** `GET /cluster/ha/status/current` (needs Sys.Audit on `/`). */
  ha(): ResultAsync<HaStatus, Failure> {
    return requestRows('read the state of high availability', () => this.api.cluster.ha.status.current.$get()).map(
      (rows) => {
        const master = asText(rows.find((row) => row.type === 'master')?.node)
        const fencing = rows.find((row) => row.type === 'fencing')
        return {
          quorate: asFlag(rows.find((row) => row.type === 'quorum')?.quorate),
          ...(master !== undefined && {master}),
          ...defined({fencing: asText(fencing?.['armed-state']), resourceMode: asText(fencing?.['resource_mode'])}),
          services: rows
            .filter((row) => row.type === 'service')
            .map((row) => ({
              id: asText(row.sid) ?? '',
              node: asText(row.node) ?? '',
              state: asText(row.state) ?? asText(row.crm_state) ?? 'unknown',
            })),
        }
      },
    )
  }

  /** The IDs of the resources that the HA manager still keeps running or moves; `GET /cluster/ha/status/current`. */
  activeHaResources(): ResultAsync<string[], Failure> {
    return requestRows('read the state of high availability', () => this.api.cluster.ha.status.current.$get()).map(
      (rows) =>
        rows
          .filter((row) => row.type === 'service' && !['error', 'stopped'].includes(asText(row.crm_state) ?? 'stopped'))
          .map((row) => asText(row.sid) ?? ''),
    )
  }

  /** Ceph's health; undefined if Ceph is not installed. `GET /cluster/ceph/status` */
  cephHealth(): ResultAsync<CephHealth | undefined, Failure> {
    return requestRecord('read the state of Ceph', () => this.api.cluster.ceph.status.$get())
      .map((row) => {
        const {checks, status} = fieldsIn(row.health)
        const problems = Object.values(fieldsIn(checks)).map((check) =>
          asText(fieldsIn(fieldsIn(check).summary).message),
        )
        return {status: asText(status) ?? 'unknown', problems: problems.filter((text) => text !== undefined)}
      })
      .orElse((failed) => withoutCeph(failed, undefined))
  }

  /**
   * True if Ceph is recovering, so that taking another node down could make data unavailable. False without Ceph. `GET
   * /cluster/ceph/status`
   */
  cephRecovers(): ResultAsync<boolean, Failure> {
    return requestRecord('read the state of Ceph', () => this.api.cluster.ceph.status.$get())
      .map((row) => {
        const states = (row.pgmap as {readonly pgs_by_state?: readonly Fields[]} | undefined)?.pgs_by_state ?? []
        return states.some((state) => !/^active\+clean\b/.test(asText(state.state_name) ?? ''))
      })
      .orElse((failed) => withoutCeph(failed, false))
  }
}

const fieldsIn = (value: unknown): Fields => record.safeParse(value).data ?? {}

/** Returns `value` if the failure only means that Ceph is not installed. */
function withoutCeph<T>(failed: Failure, value: T): Result<T, Failure> {
  return /not (?:installed|initialized)/.test(failed.message) ? ok(value) : err(failed)
}
