import {err, ok, Result, ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {creationOn} from '../../domain/create/defaults.js'
import type {RequestedSettings} from '../../domain/create/differences.js'
import {nameWarnings, numberedNames} from '../../domain/create/names.js'
import {ownerOf} from '../../domain/device/deletion.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {fail, type Failure} from '../../domain/failure.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {guestNoun, type GuestType} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {checkVmid, freeVmid} from '../../domain/guest/vmid.js'
import {checkConditions} from '../../domain/guest/wait-condition.js'
import {withPlanned} from '../../domain/placement/planned-guest.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {vmidsFor, type GuestCreateRequest, type GuestBatch} from './request.js'
import {Service} from '../service.js'
import {PoolRepository} from '../../repositories/cluster/pools.js'
import {type Pve} from '../../repositories/pve.js'

import type {ClusterResources} from '../../domain/cluster/resources.js'
import {VmidPicker, type VmidRequest} from './free-vmid.js'
import {OptionCheck} from './option-check.js'
import type {GuestMaker, PlacedGuest, PreparedGuests} from './sources.js'
import {TakenCheck} from './taken.js'

/** The steps of creating a guest that are specific to VMs or containers. */
export interface GuestCreation<R extends GuestCreateRequest> {
  readonly type: GuestType
  /** Refuses invalid or contradictory requests, without asking the server. */
  check(request: R): Result<void, Failure>
  /** Refuses features that the server's release does not have, before anything is sent. */
  checkRelease(request: R): ResultAsync<void, Failure>
  /** Static IP and MAC addresses, which only one guest can have. */
  addresses(request: R): readonly string[]
  /** All storages that the request names. */
  storages(request: R): readonly string[]
  /** True if the request does not name a storage for each disk. */
  needsDefaultStorage(request: R, resources: ClusterResources): boolean
  /** The hardware and options that an existing guest is compared with. */
  settings(request: R): Omit<RequestedSettings, 'creation'>
  makerOf(request: R, resources: ClusterResources): GuestMaker<R>
}

/** A batch with the names of all its guests. */
interface NamedBatch<R> extends GuestBatch<R> {
  readonly names: readonly string[]
  /** Static addresses of the guests. */
  readonly addresses: readonly string[]
}

/** A guest that can be created, and the free VMID to try first. */
export interface PreparedGuest {
  readonly guest: PlacedGuest
  readonly vmid: number
  /** True if another guest may have the same name. */
  readonly sharesName: boolean
  /** True if the caller removes the marker of the unfinished guest. */
  readonly keepsMark: boolean
}

/** Validates a creation with GET requests only: names, VMIDs, source, devices, options, and space for all guests. */
export class GuestPreparation<R extends GuestCreateRequest> extends Service {
  private readonly taken = this.pve.service(TakenCheck)
  private readonly options = this.pve.service(OptionCheck)
  private readonly pools = this.pve.repository(PoolRepository)

  constructor(
    pve: Pve,
    readonly creation: GuestCreation<R>,
  ) {
    super(pve)
  }

  /** Places each guest as if the previous ones already existed. If one cannot be created, all are refused. */
  prepare(batches: readonly GuestBatch<R>[]): ResultAsync<PreparedGuest[], Failure> {
    return Result.combine(
      batches.map((batch) => this.named(batch).mapErr((failed) => withGuestName(failed, batch, batches))),
    )
      .andThen((named) => checkTogether(named).map(() => named))
      .asyncAndThen((named) =>
        ResultAsync.combine(named.map(({request}) => this.creation.checkRelease(request))).map(() => named),
      )
      .andThen((named) =>
        this.cluster
          .current({storages: this.storagesOf(named)})
          .andThen((resources) => new ResultAsync(this.prepareEach(named, resources))),
      )
  }

  private storagesOf(orders: readonly NamedBatch<R>[]): string[] {
    return orders.flatMap(({request}) => {
      const {defaults, machineClass, nodeDefaults, requested} = request.layers
      const layers = [requested, machineClass, defaults, ...Object.values(nodeDefaults)]
      return [...this.creation.storages(request), ...layers.flatMap((layer) => layer?.storage ?? [])]
    })
  }

  private async prepareEach(
    batches: readonly NamedBatch<R>[],
    resources: ClusterResources,
  ): Promise<Result<PreparedGuest[], Failure>> {
    const guests: Omit<PreparedGuest, 'vmid'>[] = []
    const requests: VmidRequest[] = []
    let seen = resources
    for (const batch of batches) {
      const {names, request} = batch
      const placed = await this.taken
        .check(request, names, batch.addresses, resources)
        .andThen(() => this.checkStorages(request, resources))
        .andThen(() => this.checkPools(request, resources))
        .andThen(() => this.creation.makerOf(request, resources).prepare(request, resources))
        .andThen((prepared) => new ResultAsync(placeAll(prepared, batch, seen)))
        .andThen((found) => this.checkDisks(found.guests, resources).map(() => found))
        .andThen((found) => this.checkOptions(request, found.guests).map(() => found))
      if (placed.isErr()) return err(withGuestName(placed.error, batch, batches))
      const sharesName = request.allowDuplicate === true
      const keepsMark = request.handover !== undefined
      guests.push(...placed.value.guests.map((guest) => ({guest, sharesName, keepsMark})))
      requests.push(
        ...placed.value.guests.map(({node, vmid}) => defined({vmid, span: vmidsFor(request).vmidsOn?.(node)})),
      )
      ;({seen} = placed.value)
    }

    const vmids = await this.pve.service(VmidPicker).suggest(requests, resources.guests)
    return vmids.map((all) => guests.map((guest, index) => ({...guest, vmid: all[index] as number})))
  }

  private named(order: GuestBatch<R>): Result<NamedBatch<R>, Failure> {
    const {count, request} = order
    return this.check(request, count)
      .andThen(() =>
        count === undefined ? checkGuestName(request.name).map((name) => [name]) : numberedNames(request.name, count),
      )
      .map((names) => ({...order, names, addresses: this.creation.addresses(request)}))
  }

  /** Refuses disks that another guest uses. Proxmox VE allows that, but it destroys their contents. */
  private checkDisks([guest]: readonly PlacedGuest[], {guests}: ClusterResources): Result<void, Failure> {
    for (const [key, value] of Object.entries(guest?.parameters ?? {})) {
      const [volume = ''] = isDiskKey(this.creation.type, key) ? String(value).split(',') : []
      const owner = guests.find(({vmid}) => vmid === ownerOf(volume))
      if (owner === undefined) continue
      return fail('refused', `${volume} belongs to guest ${owner.vmid}`, {
        hint: `To use a copy: --disk STORAGE,import=${shellWord(volume)}`,
        details: {reason: 'volume-of-other', volume, owner: owner.vmid},
      })
    }

    return ok(undefined)
  }

  /**
   * Checks the options of the first guest. The guests of a batch differ only in their names, which were already
   * checked.
   */
  private checkOptions({fieldOf}: R, [guest]: readonly PlacedGuest[]): ResultAsync<void, Failure> {
    const {parameters = {}, source} = guest ?? {}
    const planned = {type: this.creation.type, existing: source?.kind === 'template', options: parameters}
    return new ResultAsync(this.options.check(planned, fieldOf))
  }

  private check(request: R, count = 1): Result<void, Failure> {
    const {start, vmid, waitFor} = request
    const {type} = this.creation
    return (vmid === undefined ? ok<number, Failure>(0) : checkVmid(vmid))
      .andThen(() => checkConditions(waitFor, type, false))
      .andThen(() =>
        waitFor.length === 0 || start
          ? ok(undefined)
          : fail('usage', `--wait-for needs a started ${guestNoun(type)}`, {
              hint: 'Add --start',
              details: {field: 'wait-for'},
            }),
      )
      .andThen(() => this.creation.check(request))
      .andThen(() => (count > 1 ? checkNoStaticAddress(this.creation.addresses(request)) : ok(undefined)))
  }

  /** Refuses storages that do not exist on any node. If some nodes have the storage, the placement chooses one of them. */
  private checkStorages(request: R, resources: ClusterResources): Result<void, Failure> {
    const {layers, node: named} = request
    const {storages} = resources
    const requested = layers.requested.storage === undefined ? [] : [layers.requested.storage]
    for (const storage of [...requested, ...this.creation.storages(request)]) {
      const unknown = unknownStorage(storage, storages)
      if (unknown !== undefined) return err(unknown)
    }

    if (requested.length > 0 || !this.creation.needsDefaultStorage(request, resources)) return ok(undefined)
    const nodes = resources.nodes.filter(({node}) => named === undefined || node === named)
    // A missing default storage is only a problem if it affects all possible nodes.
    const unknown = nodes.map(({node}) => {
      const {storage} = creationOn(node, layers)
      return storage === undefined ? undefined : unknownStorage(storage, storages, 'configuration')
    })
    const [first] = unknown
    return first === undefined || unknown.includes(undefined) ? ok(undefined) : err(first)
  }

  private checkPools({layers, node: named}: R, {nodes}: ClusterResources): ResultAsync<unknown, Failure> {
    const pools = nodes
      .filter(({node}) => named === undefined || node === named)
      .flatMap(({node}) => creationOn(node, layers).pool ?? [])
    return ResultAsync.combine([...new Set(pools)].map((pool) => this.pools.check(pool)))
  }
}

/** Adds the name of the guest to a failure, if several guests are created. */
function withGuestName(failed: Failure, {request}: GuestBatch<GuestCreateRequest>, all: readonly unknown[]): Failure {
  return all.length === 1
    ? failed
    : {...failed, message: `${request.name}: ${failed.message}`, details: {...failed.details, guest: request.name}}
}

/** Refuses names, addresses and VMIDs that several guests of the same file would have. */
function checkTogether(orders: readonly NamedBatch<GuestCreateRequest>[]): Result<void, Failure> {
  const alone = orders.filter(({request}) => request.allowDuplicate !== true)
  const vmids = orders.flatMap(({names: all, request: {vmid}}) =>
    vmid === undefined ? [] : all.map((_, index) => String(vmid + index)),
  )
  for (const [field, values] of [
    ['name', alone.flatMap(({names}) => names)],
    ['address', alone.flatMap(({addresses}) => [...new Set(addresses)])],
    ['vmid', vmids],
  ] as const) {
    const twice = values.find((value, index) => values.indexOf(value) !== index)
    if (twice !== undefined) {
      return fail('already-exists', `two of the guests would have the ${field === 'vmid' ? 'VMID' : field} ${twice}`, {
        hint: 'Use a different value for each guest',
        details: {field, value: twice},
      })
    }
  }

  return ok(undefined)
}

/** Refuses a static address for several guests. */
function checkNoStaticAddress([address]: readonly string[]): Result<void, Failure> {
  if (address === undefined) return ok(undefined)
  return fail('usage', `cannot combine the static address ${address} with --count`, {
    hint: 'Use DHCP, or create the guests one by one',
    details: {field: 'count', address},
  })
}

/** The next free VMID of the range for a node; undefined without a range. */
function nextInRange(
  request: GuestCreateRequest,
  node: string,
  guests: ClusterResources['guests'],
): number | undefined {
  const span = vmidsFor(request).vmidsOn?.(node)
  return span === undefined ? undefined : freeVmid(span, new Set(guests.map(({vmid}) => vmid)))
}

/** Places guests one after another, as if the previous ones already existed. */
async function placeAll(
  prepared: PreparedGuests,
  {names, request}: NamedBatch<GuestCreateRequest>,
  resources: ClusterResources,
): Promise<Result<{guests: PlacedGuest[]; seen: ClusterResources}, Failure>> {
  const {becomesTemplate = false, vmid: first} = request
  const guests: PlacedGuest[] = []
  let seen = resources
  for (const [index, name] of names.entries()) {
    const guest = {name, ...(first !== undefined && {vmid: first + index})}
    const placed = await prepared.place(guest, seen)
    if (placed.isErr()) {
      const {message} = placed.error
      return err(
        index === 0
          ? placed.error
          : {...placed.error, message: `only ${index} of ${names.length} guests can be placed: ${message}`},
      )
    }

    const namesakes = becomesTemplate ? [] : nameWarnings(name, resources.guests)
    const warnings = [...namesakes, ...placed.value.warnings]
    guests.push({...placed.value, warnings})
    const vmid = guest.vmid ?? nextInRange(request, placed.value.node, seen.guests)
    seen = withPlanned(seen, {...placed.value, ...(vmid !== undefined && {vmid})})
  }

  return ok({guests, seen})
}
