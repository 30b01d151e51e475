import {okAsync, ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {PoolRepository, type Pool, type PoolMembers} from '../../repositories/cluster/pools.js'
import {GuestService} from '../lookup/guests.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {BackupLosses} from '../storage/backup-losses.js'

/** A pool with the number of its members, without those of nested pools. */
export interface PoolRow extends Pool {
  readonly guestCount: number
  readonly storageCount: number
}

export interface PoolContent extends Pool {
  /** Guest names, or VMIDs for unnamed guests. */
  readonly guests: readonly string[]
  readonly storages: readonly string[]
  /** IDs of members that are neither guests nor storages, such as VNets. Absent if there are none. */
  readonly others?: readonly string[]
}

/** Members to add or remove, excluding those that need no change. */
interface PoolChange extends PoolMembers, TaskResult {
  readonly pool: string
  readonly changed: boolean
}

/** Manages the cluster's resource pools. */
export class PoolService extends Service {
  private readonly pools = this.pve.repository(PoolRepository)

  list(): ResultAsync<PoolRow[], Failure> {
    return this.pools
      .list()
      .andThen((pools) => ResultAsync.combine(pools.map((pool) => this.counted(pool))))
      .map((rows) => rows.sort((a, b) => naturalOrder(a.name, b.name)))
  }

  show(name: string): ResultAsync<PoolContent, Failure> {
    return ResultAsync.combine([
      this.pools.list(),
      this.pools.members(name),
      this.cluster.resources('vm'),
    ] as const).map(([pools, {others, storages, vmids}, {guests}]) =>
      defined({
        name,
        comment: pools.find((pool) => pool.name === name)?.comment,
        guests: vmids.map((vmid) => guests.find((guest) => guest.vmid === vmid)?.name ?? String(vmid)),
        storages: [...storages],
        others: others.length > 0 ? others : undefined,
      }),
    )
  }

  /**
   * The plan warns if backups would then be deleted, or if a guest leaves its only backup job.
   * @param names guests, by name or VMID
   */
  planMembers(
    pool: string,
    names: readonly string[],
    storages: readonly string[],
    remove: boolean,
  ): ResultAsync<Plan<PoolChange, PoolChange>, Failure> {
    const targets = {names, selectors: [], all: false, templates: true}
    const guests =
      names.length === 0 && storages.length > 0
        ? okAsync([])
        : this.pve.service(GuestService).select(undefined, targets)
    return guests.andThen((chosen) =>
      this.pools.members(pool).map(async (members) => {
        const differs = (isIn: boolean): boolean => isIn === remove
        const vmids = chosen.map(({vmid}) => vmid).filter((vmid) => differs(members.vmids.includes(vmid)))
        const others = storages.filter((storage) => differs(members.storages.includes(storage)))
        const changed = vmids.length + others.length > 0
        const change: PoolChange = {pool, vmids, storages: others, changed}
        const pools = new Map(vmids.map((vmid) => [vmid, remove ? undefined : pool]))
        const losses = vmids.length > 0 ? await this.pve.service(BackupLosses).ofPoolMembers(vmids, {pools}) : undefined
        return makePlan<PoolChange, PoolChange>({
          preview: change,
          warnings: losses?.warnings ?? [],
          destructive: losses?.isLoss === true,
          changes: changed,
          apply: () =>
            (changed ? this.pools.changeMembers(pool, change, remove) : okAsync(undefined)).map(() => change),
        })
      }),
    )
  }

  private counted(pool: Pool): ResultAsync<PoolRow, Failure> {
    return this.pools
      .members(pool.name)
      .map(({storages, vmids}) => ({...pool, guestCount: vmids.length, storageCount: storages.length}))
  }
}
