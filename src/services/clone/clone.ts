import {err, errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {cloneObstacle} from '../../domain/create/clone-check.js'
import {checkNewNames, nameWarnings, vmidTaken} from '../../domain/create/names.js'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest, type GuestType, type GuestOnNode} from '../../domain/guest.js'
import {checkGuestName} from '../../domain/guest/name.js'
import {checkVmid} from '../../domain/guest/vmid.js'
import {unknownStorage} from '../../domain/storage/choose.js'
import {PoolRepository} from '../../repositories/cluster/pools.js'
import {Visibility} from '../access/visibility.js'
import {VmidPicker} from '../create/free-vmid.js'
import {NameClaim} from '../create/name-claim.js'
import {TakenCheck} from '../create/taken.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {resolveGuest} from '../lookup/guests.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {PreparedClones} from './prepared.js'
import {plainClones} from './settings.js'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import type {CreationDefaults} from '../../domain/create/defaults.js'
import type {NativeLine} from '../../domain/guest/native-command.js'
import type {NodeRequirements} from '../../domain/placement/placement.js'
import type {TaskReport} from '../../domain/task/task.js'
import type {PlacementReport} from '../create/report.js'
import type {GuestCreateRequest} from '../create/request.js'
import type {PlacedGuest} from '../create/sources.js'
import type {GuestPlace} from '../create/submit.js'

export interface GuestCloneRequest extends Pick<NodeRequirements, 'memoryCeiling' | 'vmidsOn'> {
  readonly type: GuestType
  /** Name or VMID. */
  readonly source: string
  readonly name: string
  /** Allow a name that is numeric, or that another guest already has. */
  readonly allowDuplicate?: boolean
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
  readonly warnings?: readonly string[]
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

/** `vm clone` and `lxc clone`: clones any guest, on its own node or on one that shares its storage. */
export class GuestCloneService extends Service {
  private readonly names = this.pve.service(NameClaim)
  private readonly pools = this.pve.repository(PoolRepository)

  plan(request: GuestCloneRequest): ResultAsync<Plan<ClonePreview, ClonedGuest>, Failure> {
    const {name, storage, vmid} = request
    return checkGuestName(name)
      .andThen(() => (vmid === undefined ? ok(0) : checkVmid(vmid)))
      .asyncAndThen(() => this.cluster.current({storages: storage === undefined ? [] : [storage]}))
      .andThen((resources) =>
        checkFree(request, resources)
          .asyncAndThen(() => okAsync())
          .orElse((taken) => this.pve.service(TakenCheck).explain(taken, resources.guests))
          .andThen(() => this.findSource(request, resources))
          .andThen((found) =>
            this.place(request, found, resources).andThen((placed) => {
              const wanted = defined({vmid, span: request.vmidsOn?.(placed.node)})
              const vmids = this.pve.service(VmidPicker).suggest([wanted], resources.guests)
              const warnings = [...nameWarnings(name, resources.guests), ...placed.warnings]
              return new ResultAsync(vmids).map(([free = 0]) =>
                this.planOf(request, found.guest, placed, free, warnings),
              )
            }),
          ),
      )
  }

  private findSource(
    {snapshot, source, type}: GuestCloneRequest,
    {guests}: ClusterResources,
  ): ResultAsync<CloneSource, Failure> {
    return resolveGuest(guests, type, source)
      .asyncAndThen((guest) => okAsync(guest))
      .orElse((missing) => this.pve.service(Visibility).explain<Guest>(missing, guests.length))
      .andThen((listed) =>
        followingMigration(this.cluster, listed, (guest) =>
          ResultAsync.combine([this.guests.config(guest, defined({snapshot})), this.guests.status(guest)] as const).map(
            ([config, status]) => ({guest: {...guest, status} as Guest, config}),
          ),
        ).mapErr((failed) => (snapshot === undefined ? failed : aboutSnapshot(failed, listed, snapshot))),
      )
  }

  private place(
    request: GuestCloneRequest,
    {config, guest: source}: CloneSource,
    resources: ClusterResources,
  ): ResultAsync<PlacedGuest, Failure> {
    const {description, format, linked, memoryCeiling, name, overcommit, pool, snapshot, storage, vmid} = request
    const {target = source.node, vmidsOn} = request
    const node = target === 'auto' ? undefined : target
    const question = {source, config, linked, target: node ?? source.node, ...defined({snapshot, storage})}
    const obstacle = cloneObstacle(question, resources)
    if (obstacle !== undefined) return errAsync(obstacle)
    const ranges = resources.nodes.map((nodeEntry): [string, CreationDefaults] => [
      nodeEntry.node,
      defined({vmids: vmidsOn?.(nodeEntry.node)}),
    ])
    const creation: GuestCreateRequest = {
      name,
      start: false,
      waitFor: [],
      removeOnFailure: false,
      rootLogin: false,
      ...defined({node, vmid, memoryCeiling, overcommit}),
      layers: {
        requested: {...defined({pool, storage}), tags: source.tags},
        nodeDefaults: Object.fromEntries(ranges),
        defaults: {},
      },
    }
    const clones = new PreparedClones(
      {
        request: creation,
        recipe: plainClones(source.type),
        copies: [source],
        linked,
        config,
        ...defined({description, format, snapshot}),
      },
      this.pve,
    )
    return (pool === undefined ? okAsync(undefined) : this.pools.check(pool)).andThen(() =>
      clones.place({name, ...defined({vmid})}, resources),
    )
  }

  private planOf(
    {allowDuplicate = false, linked, name, snapshot, target, type}: GuestCloneRequest,
    source: Guest,
    placed: PlacedGuest,
    vmid: number,
    warnings: readonly string[],
  ): Plan<ClonePreview, ClonedGuest> {
    const factsOf = ({node, placement}: GuestPlace): ClonePreview => ({
      vmid,
      name,
      type,
      node,
      linked,
      source: {
        kind: source.template ? 'template' : 'guest',
        ...defined({name: source.name, vmid: source.vmid, node: source.node, snapshot}),
      },
      placement: target === undefined ? {...placement, reason: 'node of the source'} : placement,
      ...(warnings.length > 0 && {warnings}),
    })
    const commands = placed.native(vmid)
    const clone = async (options: ApplyOptions): Promise<Result<ClonedGuest, Failure>> => {
      const made = await placed.make(options, vmid)
      if (made.isErr()) return err(made.error)
      const {task} = made.value
      const facts = {...factsOf(made.value), vmid: made.value.vmid, changed: true as const}
      if (options.detach === true) return ok({...facts, upid: task.upid})
      const claimed = allowDuplicate ? ok(undefined) : await this.names.settle(facts, options)
      if (claimed.isErr()) return err(claimed.error)
      return ok({...facts, status: (await this.guests.status(facts)).unwrapOr('unknown'), task})
    }
    return makePlan({
      preview: {...factsOf(placed), commands},
      warnings,
      commands,
      apply: (options) => new ResultAsync(clone(options)),
    })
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
  if (failed.kind !== 'not-found' || !failed.message.includes('snapshot')) return failed
  return failure('not-found', `${guestLabel(guest)} has no snapshot "${snapshot}"`, {
    hint: `See: homelab proxmox snapshot list ${guest.vmid}`,
    details: {reason: 'snapshot-unknown', vmid: guest.vmid, snapshot},
  })
}
