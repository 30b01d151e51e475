import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {cloneObstacle} from '../../domain/create/clone-check.js'
import {checkNewNames, vmidTaken} from '../../domain/create/names.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestType, type GuestOnNode} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import type {NativeLine} from '../../domain/guest/native-command.js'
import {checkVmid} from '../../domain/guest/vmid.js'
import type {NodeRequirements} from '../../domain/placement/placement.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {PoolRepository} from '../../repositories/cluster/pools.js'
import {isSnapshotMissing} from '../../repositories/failure.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {Visibility} from '../access/visibility.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {resolveGuest} from '../lookup/guests.js'
import {Inventory} from '../lookup/inventory.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {checkNoWait} from './checks.js'
import {
  allocateVmids,
  chooseNodes,
  claimName,
  cloneOrCreate,
  waitForTask,
  migrateAndConfigure,
  start,
} from './create.js'
import {cloneSource} from './from-template.js'
import type {NumberedGuest, PlacedGuest} from './kind.js'
import {nativeCommands} from './native.js'
import type {PlacementReport} from './placement.js'
import type {GuestCreateRequest} from './request.js'
import {TakenCheck} from './taken.js'

interface GuestCloneRequest extends Pick<NodeRequirements, 'memoryCeiling' | 'vmidsOn'> {
  readonly type: GuestType
  /** Name or VMID. */
  readonly source: string
  readonly name: string
  /** Allow a name that is numeric, or that another guest already has, and a start with the source's static address. */
  readonly allowDuplicate?: boolean
  readonly start?: boolean
  readonly linked: boolean
  readonly snapshot?: string
  /** Target node. Undefined: the node of the source; `auto`: the best node. */
  readonly target?: string
  readonly storage?: string
  /** Format of the copied disks; VMs only. */
  readonly format?: string
  readonly overcommit?: boolean
  readonly pool?: string
  readonly vmid?: number
  readonly description?: string
}

/** The JSON output of `clone --dry-run`. Do not change the meaning of released fields. */
export interface ClonePreview extends GuestOnNode {
  readonly name: string
  readonly source: {
    readonly kind: 'guest' | 'template'
    readonly name?: string
    readonly vmid: number
    readonly node: string
    readonly snapshot?: string
  }
  readonly linked: boolean
  readonly placement: PlacementReport
  readonly commands?: readonly NativeLine[]
  readonly warnings?: readonly Prose[]
}

/** The JSON output of `clone`. Without waiting, it has `upid` instead of `status` and `task`. */
export interface ClonedGuest extends ClonePreview {
  readonly changed: true
  readonly status?: string
  readonly task?: TaskReport
  readonly upid?: string
}

interface CloneSource {
  readonly guest: Guest
  /** The configuration to clone: the current one, or that of the snapshot. */
  readonly config: Readonly<Record<string, unknown>>
}

/**
 * `vm clone` and `lxc clone`: clones any guest, on its own node or on one that shares its storage. These are the steps
 * of `planGuests`. The only setting that they may change is `onboot`.
 */
export function planClone(pve: Pve, request: GuestCloneRequest): ResultAsync<Plan<ClonePreview, ClonedGuest>, Failure> {
  const {description, format, linked, name, pool, snapshot, storage, type, vmid} = request
  return safeTry(async function* () {
    yield* checkGuestName(name)
    if (vmid !== undefined) yield* checkVmid(vmid)

    const resources = yield* pve.repository(Inventory).current({storages: storage === undefined ? [] : [storage]})
    const free = checkFree(request, resources)
    if (free.isErr()) yield* pve.service(TakenCheck).explain(free.error, resources.guests)

    const {config, guest: original} = yield* findSource(pve, request, resources)
    const creation = creationRequest(request, original, resources)
    const target = creation.node ?? original.node
    const question = {source: original, config, linked, target, ...defined({snapshot, storage})}
    const obstacle = cloneObstacle(question, resources)
    if (obstacle !== undefined) return err(obstacle)
    if (pool !== undefined) yield* pve.repository(PoolRepository).check(pool)

    const source = cloneSource(pve, {
      type,
      request: creation,
      copies: [original],
      isExact: true,
      linked,
      description,
      format,
      snapshot,
      readConfig: () => okAsync(config),
      options: () => ok({}),
      storages: () => [],
    })

    const placed = yield* chooseNodes(source, {names: [name], request: creation}, [], resources)
    // A clone is complete before its start, so it needs no marker.
    const [{marker: _marker, ...guest}] = (yield* allocateVmids(pve, placed, resources)) as [NumberedGuest]
    const commands = nativeCommands(guest)
    return ok(
      makePlan({
        preview: {...previewClone(request, original, guest, guest.firstVmid), commands},
        warnings: guest.warnings,
        commands,
        apply: (options) => clone(pve, request, original, guest, options),
      }),
    )
  })
}

function clone(
  pve: Pve,
  request: GuestCloneRequest,
  original: Guest,
  guest: NumberedGuest,
  options: ApplyOptions,
): ResultAsync<ClonedGuest, Failure> {
  return safeTry(async function* () {
    yield* checkNoWait(guest, options)
    const pending = yield* cloneOrCreate(pve, guest, options)
    const facts = (newid: number) => ({
      ...previewClone(request, original, pending.guest, newid),
      changed: true as const,
    })
    const {upid, vmid} = pending.running
    if (options.detach === true) return ok({...facts(vmid), ...defined({upid})})

    const made = yield* waitForTask(pve, pending, options)
    yield* claimName(pve, made, options)
    if (guest.request.start || guest.setup.configure !== undefined) {
      yield* start(pve, made, yield* migrateAndConfigure(pve, made, options))
    }

    const status = await pve.repository(GuestRepository).status(made.fresh).unwrapOr('unknown')
    return ok({...facts(made.fresh.vmid), status, ...defined({task: made.task})})
  })
}

function findSource(
  pve: Pve,
  {snapshot, source, type}: GuestCloneRequest,
  {guests}: ClusterResources,
): ResultAsync<CloneSource, Failure> {
  const repository = pve.repository(GuestRepository)
  return resolveGuest(guests, type, source)
    .asyncAndThen((guest) => okAsync(guest))
    .orElse((missing) => pve.service(Visibility).explain<Guest>(missing, guests.length))
    .andThen((listed) =>
      followingMigration(pve.repository(Inventory), listed, (guest) =>
        ResultAsync.combine([repository.config(guest, defined({snapshot})), repository.status(guest)] as const).map(
          ([config, status]) => ({guest: {...guest, status} as Guest, config}),
        ),
      ).mapErr((failed) => (snapshot === undefined ? failed : aboutSnapshot(failed, listed, snapshot))),
    )
}

/** Expresses a clone as a request of `vm create` that has no defaults but the VMID ranges. */
function creationRequest(request: GuestCloneRequest, original: Guest, {nodes}: ClusterResources): GuestCreateRequest {
  const {
    allowDuplicate,
    memoryCeiling,
    name,
    overcommit,
    pool,
    storage,
    target = original.node,
    vmid,
    vmidsOn,
  } = request
  return {
    name,
    start: request.start ?? false,
    waitFor: [],
    removeOnFailure: false,
    rootLogin: false,
    ...defined({node: target === 'auto' ? undefined : target, vmid, memoryCeiling, overcommit, allowDuplicate}),
    layers: {
      requested: {...defined({pool, storage}), tags: original.tags},
      nodeDefaults: Object.fromEntries(nodes.map(({node}) => [node, defined({vmids: vmidsOn?.(node)})])),
      defaults: {},
    },
  }
}

function previewClone(
  {linked, snapshot, target}: GuestCloneRequest,
  original: Guest,
  {name, node, placement, type, warnings}: PlacedGuest,
  vmid: number,
): ClonePreview {
  return {
    vmid,
    name,
    type,
    node,
    linked,
    source: {
      kind: original.template ? 'template' : 'guest',
      ...defined({name: original.name, vmid: original.vmid, node: original.node, snapshot}),
    },
    placement: target === undefined ? {...placement, reason: 'node of the source'} : placement,
    ...(warnings.length > 0 && {warnings}),
  }
}

function checkFree(
  {allowDuplicate, name, storage, vmid}: GuestCloneRequest,
  {guests, storages}: ClusterResources,
): Result<void, Failure> {
  const wrong = vmidTaken(vmid, guests) ?? (storage === undefined ? undefined : unknownStorage(storage, storages))
  if (wrong !== undefined) return err(wrong)
  return allowDuplicate === true ? ok(undefined) : checkNewNames([name], guests)
}

function aboutSnapshot(failed: Failure, guest: Guest, snapshot: string): Failure {
  if (!isSnapshotMissing(failed)) return failed
  return failure('not-found', `${guestLabel(guest)} has no snapshot "${snapshot}"`, {
    hint: prose`See: ${homelab`proxmox snapshot list ${guest.vmid}`}`,
    details: {reason: 'snapshot-unknown', vmid: guest.vmid, snapshot},
  })
}
