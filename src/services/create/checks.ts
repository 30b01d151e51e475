import {err, ok, okAsync, Result, ResultAsync, safeTry} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {compact} from '../../domain/compact.js'
import {creationOn, type CreationDefaults} from '../../domain/create/defaults.js'
import {numberedNames} from '../../domain/create/names.js'
import {ownerOf} from '../../domain/device/deletion.js'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {guestNoun, commandTopic} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {checkVmid} from '../../domain/guest/vmid.js'
import {checkConditions} from '../../domain/guest/wait-condition.js'
import {withoutGuest} from '../../domain/placement/planned-guest.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {PoolRepository} from '../../repositories/cluster/pools.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {OptionCheck} from '../guest-config/option-check.js'
import {Inventory} from '../lookup/inventory.js'
import type {ApplyOptions} from '../operation/plan.js'
import {singleGuests} from './batch.js'
import {checkFirstBoot} from './first-boot-checks.js'
import type {GuestKind, NumberedGuest, PlacedGuest} from './kind.js'
import {laterSteps} from './report.js'
import type {GuestBatch, GuestCreateRequest} from './request.js'
import {checkScriptRoute} from './setup-script.js'
import {TakenCheck} from './taken.js'

/** A batch with the names of all its guests. */
export interface NamedBatch<R> extends GuestBatch<R> {
  readonly names: readonly string[]
  /** Static addresses of the guests. */
  readonly addresses: readonly string[]
}

/** Refuses requests that are invalid in themselves or for the server's release, and then reads the cluster's lists. */
export function checkRequests<R extends GuestCreateRequest>(
  pve: Pve,
  kind: GuestKind<R>,
  requested: readonly GuestBatch<R>[],
): ResultAsync<{batches: NamedBatch<R>[]; resources: ClusterResources}, Failure> {
  return safeTry(async function* () {
    // The guests of a batch share all options, so those with static addresses each need their own.
    const split: GuestBatch<R>[] = []
    for (const batch of requested) {
      if (kind.addresses(batch.request).length === 0) split.push(batch)
      else split.push(...(yield* singleGuests(kind, batch)))
    }

    const batches = yield* Result.combine(
      split.map((batch) => checkBatch(kind, batch).mapErr((failed) => withGuestName(failed, batch, split))),
    )
    yield* checkTogether(batches)
    yield* ResultAsync.combine(batches.map(({request}) => kind.checkRelease?.(pve, request) ?? okAsync()))

    const storages = batches.flatMap(({request}) => possibleStorages(kind, request))
    const resources = yield* pve.repository(Inventory).current({storages})
    const leaving = batches.flatMap(({request}) => request.leaving ?? [])
    return ok({batches, resources: leaving.reduce(withoutGuest, resources)})
  })
}

/** The storages that a request names, or may get from its defaults. */
function possibleStorages<R extends GuestCreateRequest>(kind: GuestKind<R>, request: R): string[] {
  const {defaults, machineClass, nodeDefaults, requested} = request.layers
  const layers = [requested, machineClass, defaults, ...Object.values(nodeDefaults)]
  return [...kind.storages(request), ...compact(layers.map((layer) => layer?.storage))]
}

function checkBatch<R extends GuestCreateRequest>(
  kind: GuestKind<R>,
  batch: GuestBatch<R>,
): Result<NamedBatch<R>, Failure> {
  const {count, request} = batch
  const {name, start, vmid, waitFor} = request
  return safeTry(function* () {
    if (vmid !== undefined) yield* checkVmid(vmid)

    yield* checkConditions(waitFor, kind.type, false)
    if (waitFor.length > 0 && !start) {
      return fail('usage', `--wait-for needs a started ${guestNoun(kind.type)}`, {
        hint: 'Add --start',
        details: {field: 'wait-for'},
      })
    }

    if (kind.check !== undefined) yield* kind.check(request)

    const addresses = kind.addresses(request)
    const names = count === undefined ? [yield* checkGuestName(name)] : yield* numberedNames(name, count)
    return ok({...batch, request: {hasSiblings: names.length > 1, ...request}, names, addresses})
  })
}

/** Refuses names, VMIDs and addresses that are taken, and storages and pools that do not exist. Returns warnings. */
export function checkAvailable<R extends GuestCreateRequest>(
  pve: Pve,
  kind: GuestKind<R>,
  {addresses, names, request}: NamedBatch<R>,
  resources: ClusterResources,
): ResultAsync<string[], Failure> {
  const possibleNodes = resources.nodes.filter(({node}) => request.node === undefined || node === request.node)
  const defaults = possibleNodes.map(({node}) => creationOn(node, request.layers))
  const pools = new Set(compact(defaults.map(({pool}) => pool)))
  return pve
    .service(TakenCheck)
    .check(request, names, addresses, resources)
    .andThrough(() => checkStorages(kind, request, defaults, resources))
    .andThrough(() => ResultAsync.combine([...pools].map((pool) => pve.repository(PoolRepository).check(pool))))
}

/**
 * Refuses storages that do not exist on any node. If some nodes have the storage, the placement chooses one of them.
 * @param defaults the guest's values on each possible node
 */
function checkStorages<R extends GuestCreateRequest>(
  kind: GuestKind<R>,
  request: R,
  defaults: readonly CreationDefaults[],
  resources: ClusterResources,
): Result<void, Failure> {
  const {storages} = resources
  const requested = request.layers.requested.storage === undefined ? [] : [request.layers.requested.storage]
  for (const storage of [...requested, ...kind.storages(request)]) {
    const unknown = unknownStorage(storage, storages)
    if (unknown !== undefined) return err(unknown)
  }

  const template = kind.templateToClone?.(request, resources)
  const needsDefault = template === undefined ? kind.needsDefaultStorage(request) : !template.linked
  if (requested.length > 0 || !needsDefault) return ok(undefined)

  // A missing default storage is only a problem if it affects all possible nodes.
  const unknown = defaults.map(({storage}) =>
    storage === undefined ? undefined : unknownStorage(storage, storages, 'configuration'),
  )
  const [first] = unknown
  return first === undefined || unknown.includes(undefined) ? ok(undefined) : err(first)
}

/**
 * Refuses options that the server would refuse, and disks that another guest uses. Proxmox VE allows such a disk, but
 * that destroys its contents. The guests of a batch differ only in their names, so the first one is checked.
 * @returns the guests, with warnings about options that a newer server may reject
 */
export function checkParameters(
  pve: Pve,
  placed: readonly PlacedGuest[],
  {guests}: ClusterResources,
): ResultAsync<PlacedGuest[], Failure> {
  const [guest] = placed
  if (guest === undefined) return okAsync([])

  const {creation, parameters, request, type} = guest
  for (const [key, value] of Object.entries(parameters)) {
    const [volume = ''] = isDiskKey(type, key) ? String(value).split(',') : []
    const owner = guests.find(({vmid}) => vmid === ownerOf(volume))
    if (owner === undefined) continue
    return failAsync('refused', `${volume} belongs to guest ${owner.vmid}`, {
      hint: `To use a copy: --disk STORAGE,import=${shellWord(volume)}`,
      details: {reason: 'volume-of-other', volume, owner: owner.vmid},
    })
  }

  const planned = {type, existing: creation.kind === 'clone', options: parameters}
  return new ResultAsync(pve.service(OptionCheck).check(planned, request.fieldName)).map((warnings) =>
    placed.map((member) => ({...member, warnings: [...member.warnings, ...warnings]})),
  )
}

/** Refuses user data that cannot reach its guest: a VM needs a seed image, and a container needs SSH to its node. */
export function checkUserData(
  pve: Pve,
  guests: readonly NumberedGuest[],
  resources: ClusterResources,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const guest of guests) yield* checkSeed(pve, guest, resources)

    const scriptsByNode = new Map(guests.map(({node, request}) => [node, request.setupScript]))
    for (const [node, script] of scriptsByNode) yield* checkScriptRoute(script, node)

    return ok()
  })
}

/** Refuses a VM that cannot boot from its seed image. Fails like `checkFirstBoot`. */
function checkSeed(pve: Pve, guest: NumberedGuest, resources: ClusterResources): ResultAsync<void, Failure> {
  const {creation, firstVmid, node, parameters, request} = guest
  return safeTry(async function* () {
    if (request.firstBoot === undefined) return ok()

    const inherited = creation.kind === 'clone' ? yield* pve.repository(GuestRepository).config(creation.source) : {}
    const {pool} = creationOn(node, request.layers)
    return checkFirstBoot(
      pve,
      request.firstBoot,
      {vmid: firstVmid, node, pool, config: {...inherited, ...parameters}},
      resources,
    )
  })
}

/** Refuses `--no-wait` if the creation task is not the only step. */
export function checkNoWait(guest: PlacedGuest, {detach}: ApplyOptions): Result<void, Failure> {
  const steps = [...guest.before, ...laterSteps(guest)]
  if (detach !== true || steps.length === 0) return ok(undefined)
  return fail('usage', `--no-wait cannot be combined with further steps: ${steps.join(', ')}`, {
    hint: `Omit --no-wait, or run these steps later with the "proxmox ${commandTopic(guest.type)}" commands`,
  })
}

/** Adds the name of the guest to a failure, if several guests are created. */
export function withGuestName(
  failed: Failure,
  {request}: GuestBatch<GuestCreateRequest>,
  all: readonly unknown[],
): Failure {
  return all.length === 1
    ? failed
    : {...failed, message: `${request.name}: ${failed.message}`, details: {...failed.details, guest: request.name}}
}

/** Refuses names, addresses and VMIDs that several guests of the same command would have. */
export function checkTogether(batches: readonly NamedBatch<GuestCreateRequest>[]): Result<void, Failure> {
  const alone = batches.filter(({request}) => request.allowDuplicate !== true)
  const vmids = batches.flatMap(({names: all, request: {vmid}}) =>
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
