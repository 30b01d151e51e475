import type {ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {GuestOptions} from '../../domain/guest-config/options.js'
import {
  commandTopic,
  guestLabel,
  guestNoun,
  parseTags,
  type Guest,
  type GuestStatus,
  type GuestType,
} from '../../domain/guest.js'
import type {CurrentGuestStatus, HistorySpan, UsagePoint} from '../../domain/guest/current-status.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import {Secret} from '../../domain/text/secret.js'
import {isNotStarted} from '../failure.js'
import {
  asFlag,
  asNumber,
  asText,
  requestChangeOrTask,
  requestRecord,
  requestRows,
  requestTask,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'
import {GuestApi, type GuestRef} from './guest-api.js'
import {parseGuestStatus, pointFrom} from './status.js'

export interface ShutdownOptions {
  /** Time limit of the shutdown; Proxmox VE's default is 60 s. */
  readonly timeoutSeconds?: number
  /** Stop the guest if the time limit is exceeded. */
  readonly force?: boolean
}

export interface DeleteOptions {
  /** Also remove the guest from backup jobs, replication jobs and HA. */
  readonly purge?: boolean
  /** Also remove disks with this VMID that are in no configuration. */
  readonly unreferencedDisks?: boolean
}

export interface CloneOptions {
  readonly newid: number
  readonly name: string
  readonly full: boolean
  /** Clone this snapshot instead of the current state. */
  readonly snapname?: string
  /** Target node; only set if it differs from the source's. */
  readonly target?: string
  readonly storage?: string
  /** VMs only: `raw`, `qcow2`, `vmdk`. */
  readonly format?: string
  readonly pool?: string
  readonly description?: string
}

/** Which version of the configuration to read: the current one without pending changes, or that of a snapshot. Default: with pending changes. */
export interface ConfigView {
  readonly current?: boolean
  readonly snapshot?: string
}

/** Requests that VMs and containers have in common: `/nodes/{node}/qemu|lxc/{vmid}`. Each change returns a UPID. */
export class GuestRepository extends GuestApi {
  /**
   * The VMs or containers of a node with their current status; `GET /nodes/{node}/qemu|lxc`. Paused VMs are listed as `running`,
   * and pools and HA states are absent.
   */
  list(node: string, type: GuestType): ResultAsync<Guest[], Failure> {
    return requestRows(`list the ${guestNoun(type)}s of node ${node}`, () => this.api.nodes.$(node)[type].$get()).map(
      (rows) => rows.map((row) => guestFrom(row, type, node)),
    )
  }

  /** The configuration, by default including pending changes; `GET …/config`. */
  config(guest: GuestRef, {current, snapshot}: ConfigView = {}): ResultAsync<Fields, Failure> {
    const query = {...(current === true && {current}), ...defined({snapshot})}
    return requestRecord(`read the configuration of ${guestLabel(guest)}`, () => this.at(guest).config.$get(query))
  }

  /** `running`, `stopped`, or a state of QEMU such as `paused` (from `qmpstatus`). */
  status(guest: GuestRef): ResultAsync<string, Failure> {
    return this.current(guest).map(({status}) => status)
  }

  /** `GET …/status/current`. It queries QEMU or the kernel, so it is never outdated. */
  current(guest: GuestRef): ResultAsync<CurrentGuestStatus, Failure> {
    return requestRecord(`read the state of ${guestLabel(guest)}`, () => this.at(guest).status.current.$get()).map(
      (row) => parseGuestStatus(row, guest),
    )
  }

  /** The bytes that a guest has read from its disks since it started. */
  diskReadBytes(guest: GuestRef): ResultAsync<number | undefined, Failure> {
    return requestRecord(`read the state of ${guestLabel(guest)}`, () => this.at(guest).status.current.$get()).map(
      (row) => asNumber(row.diskread),
    )
  }

  /** `GET …/rrddata`: averages, oldest first. */
  history(guest: GuestRef, span: HistorySpan): ResultAsync<UsagePoint[], Failure> {
    return requestRows(`read the history of ${guestLabel(guest)}`, () =>
      this.at(guest).rrddata.$get({timeframe: span, cf: 'AVERAGE'}),
    ).map((rows) =>
      rows
        .filter((row) => asNumber(row.time) !== undefined)
        .map((row) => pointFrom(row, guest))
        .sort((a, b) => (a.time < b.time ? -1 : 1)),
    )
  }

  start(guest: GuestRef): ResultAsync<string, Failure> {
    return requestTask(`start ${guestLabel(guest)}`, () => this.at(guest).status.start.$post())
  }

  /** @param options.overruleShutdown aborts a running shutdown first; since 8.2, and not with HA */
  stop(guest: GuestRef, {overruleShutdown = false} = {}): ResultAsync<string, Failure> {
    const body = overruleShutdown ? {'overrule-shutdown': true} : {}
    return requestTask(`stop ${guestLabel(guest)}`, () => this.at(guest).status.stop.$post(body as never))
  }

  shutdown(guest: GuestRef, options: ShutdownOptions = {}): ResultAsync<string, Failure> {
    const body = {
      ...(options.timeoutSeconds !== undefined && {timeout: options.timeoutSeconds}),
      ...(options.force === true && {forceStop: true}),
    }
    return requestTask(`shut down ${guestLabel(guest)}`, () => this.at(guest).status.shutdown.$post(body))
  }

  /** Reboots the guest's operating system, and applies pending changes of its configuration. */
  reboot(guest: GuestRef, options: ShutdownOptions = {}): ResultAsync<string, Failure> {
    const {timeoutSeconds} = options
    const body = timeoutSeconds === undefined ? {} : {timeout: timeoutSeconds}
    return requestTask(`reboot ${guestLabel(guest)}`, () => this.at(guest).status.reboot.$post(body))
  }

  delete(guest: GuestRef, options: DeleteOptions = {}): ResultAsync<string, Failure> {
    const query = {
      ...(options.purge === true && {purge: true}),
      ...(options.unreferencedDisks === true && {'destroy-unreferenced-disks': true}),
    }
    return requestTask(`delete ${guestLabel(guest)}`, () => this.at(guest).$delete(query))
  }

  /**
   * `POST …/clone`. The task runs on the source's node and has the source's VMID, whatever the target is. A container is locked
   * until the task ends (docs/proxmox/guests.md, "Cloning a container").
   */
  clone(source: GuestRef, options: CloneOptions): ResultAsync<string, Failure> {
    const body = cloneParameters(source.type, options)
    return requestTask(`clone ${guestLabel(source)} to VMID ${options.newid}`, () =>
      this.at(source).clone.$post(body as never),
    ).mapErr((failed) =>
      source.type === 'lxc' && isNotStarted(failed)
        ? {
            ...failed,
            hint: prose`${guestLabel(source)} and the new container ${options.newid} are still locked. On node ${source.node}: ${runOn('node', source.node)`pct unlock ${source.vmid} && pct unlock ${options.newid}`}. Then delete the new container: ${homelab`proxmox lxc delete ${options.newid}`}`,
          }
        : failed,
    )
  }

  /** `POST …/template`. Returns the UPID for a VM, but nothing for a container, although that also starts a task. */
  convertToTemplate(guest: GuestRef): ResultAsync<string | undefined, Failure> {
    return requestChangeOrTask(`convert ${guestLabel(guest)} to a template`, () => this.at(guest).template.$post())
  }
}

/**
 * Returns a guest's name if it is a valid DNS name. Proxmox VE lists unnamed guests with a placeholder such as `VM
 * 113`.
 */
function nameFrom(value: unknown): string | undefined {
  const name = asText(value)
  return name !== undefined && /^[A-Za-z0-9][A-Za-z0-9.-]*$/.test(name) ? name : undefined
}

/** Parses a guest from `/cluster/resources` or from the list of its node; `maxcpu` there is our `cpus`. */
export function guestFrom(row: Fields, type: GuestType, node: string): Guest {
  return defined({
    vmid: asNumber(row.vmid) ?? 0,
    name: nameFrom(row.name),
    type,
    node,
    status: (asText(row.status) ?? 'unknown') as GuestStatus,
    template: asFlag(row.template),
    tags: parseTags(asText(row.tags)),
    pool: asText(row.pool),
    lock: asText(row.lock),
    haState: asText(row.hastate),
    cpus: asNumber(row.maxcpu) ?? asNumber(row.cpus),
    cpuUsage: asNumber(row.cpu),
    memoryBytes: asNumber(row.maxmem),
    memoryUsedBytes: asNumber(row.mem),
    diskBytes: asNumber(row.maxdisk),
    diskUsedBytes: type === 'lxc' ? asNumber(row.disk) : undefined,
    diskReadBytes: asNumber(row.diskread),
    diskWriteBytes: asNumber(row.diskwrite),
    netInBytes: asNumber(row.netin),
    netOutBytes: asNumber(row.netout),
    uptimeSeconds: asNumber(row.uptime),
  })
}

/** The parameters of a clone by their names in the API. */
export function cloneParameters(
  type: GuestType,
  {name, ...options}: CloneOptions,
): Record<string, boolean | number | string> {
  const {newid, ...rest} = options
  return {newid, [type === 'qemu' ? 'name' : 'hostname']: name, ...rest}
}

/** Requests that only VMs have: `/nodes/{node}/qemu/…`. */
export class QemuRepository extends GuestApi {
  reset(vm: GuestRef): ResultAsync<string, Failure> {
    return requestTask(`reset ${guestLabel(vm)}`, () => this.at(vm).status.reset.$post())
  }

  /** @param toDisk true: save the memory to disk and stop the VM; false: pause it */
  suspend(vm: GuestRef, toDisk: boolean): ResultAsync<string, Failure> {
    const body = toDisk ? {todisk: true} : {}
    return requestTask(`suspend ${guestLabel(vm)}`, () => this.at(vm).status.suspend.$post(body))
  }

  resume(vm: GuestRef): ResultAsync<string, Failure> {
    return requestTask(`resume ${guestLabel(vm)}`, () => this.at(vm).status.resume.$post())
  }
}

/** Converts options to request parameters. This is the only place that reveals their secrets. */
export function revealed(parameters: GuestOptions): Record<string, boolean | number | string> {
  return Object.fromEntries(
    Object.entries(parameters).map(([key, value]) => [key, value instanceof Secret ? value.reveal() : value]),
  )
}

/** Creates VMs and containers that are not clones: `POST /nodes/{node}/qemu` and `POST /nodes/{node}/lxc`. */
export class NewGuestRepository extends Repository {
  /** Starts a `qmcreate` or `vzcreate` task on the node. If it fails, Proxmox VE removes what it has created. */
  create(
    type: GuestType,
    node: string,
    vmid: number,
    name: string,
    parameters: GuestOptions,
  ): ResultAsync<string, Failure> {
    const at = this.api.nodes.$(node)
    const body = revealed(parameters)
    return requestTask(
      `create ${guestLabel({type, vmid, name})}`,
      // The types of proxmox-api allow only four disks and NICs; Proxmox VE supports up to 32 of them.
      () => (type === 'qemu' ? at.qemu.$post({vmid, ...body}) : at.lxc.$post({vmid, ...body} as never)),
    ).mapErr((failed) =>
      isNotStarted(failed) ? leftLocked(failed, {type, node, vmid, name}, parameters['force'] === true) : failed,
    )
  }
}

/**
 * The failure if the task did not start. The VMID is already taken by then, and the empty guest stays locked, so a retry needs
 * another VMID.
 * @param replaces true if an existing guest was to be overwritten by a backup; it is locked now
 */
function leftLocked(failed: Failure, guest: GuestRef, replaces: boolean): Failure {
  const {node, type, vmid} = guest
  const tool = type === 'qemu' ? 'qm' : 'pct'
  const hint = replaces
    ? prose`${guestLabel(guest)} is unchanged, but still locked. On node ${node}: ${runOn('node', node)`${tool} unlock ${vmid}`}`
    : prose`An empty, locked guest is left at VMID ${vmid}. To unlock it, on node ${node}: ${runOn('node', node)`${tool} unlock ${vmid}`}. Then delete it: ${homelab`proxmox ${commandTopic(type)} delete ${vmid}`}`
  return {...failed, ...(!replaces && {kind: 'vmid-conflict'}), hint, details: {...failed.details, vmid, node}}
}
