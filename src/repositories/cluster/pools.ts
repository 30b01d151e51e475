import {err, ok, okAsync, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {
  asGuestType,
  asNumber,
  asText,
  records,
  requestAndParse,
  requestChange,
  requestRecord,
  requestRows,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'

export interface Pool {
  /** Name with the parent pools: `lab/inner`. */
  readonly name: string
  readonly comment?: string
}

/** Members of a pool, without those of its nested pools. */
export interface PoolMembers {
  readonly vmids: readonly number[]
  readonly storages: readonly string[]
}

/** The members that were read from a pool. */
interface FoundPoolMembers extends PoolMembers {
  /** IDs of members that are neither guests nor storages, such as VNets. */
  readonly others: readonly string[]
}

const withMembers = z.looseObject({members: records})

/** Resource pools: `/pools`. */
export class PoolRepository extends Repository {
  /** Pools that the login may audit; `GET /pools`. */
  list(): ResultAsync<Pool[], Failure> {
    return requestRows('list the pools', () => this.api.pools.$get()).map((rows) =>
      rows.map((row) => defined({name: asText(row.poolid) ?? '', comment: asText(row.comment)})),
    )
  }

  /** `GET /pools/{poolid}`, for a nested pool `GET /pools?poolid=…` (both need Pool.Audit). */
  members(pool: string): ResultAsync<FoundPoolMembers, Failure> {
    const what = `read the pool "${pool}"`
    // Nested pools need the parameter, because their names contain `/`. Releases without nested pools only support the path.
    const answer = pool.includes('/')
      ? requestAndParse(what, () => this.api.pools.$get({poolid: pool}), z.tuple([withMembers])).map(
          ([details]) => details,
        )
      : requestAndParse(what, () => this.api.pools.$(pool).$get(), withMembers)
    return answer.map(({members}) => membersFrom(members))
  }

  /**
   * Adds or removes guests and storages. A guest that is in another pool is moved.
   * `PUT /pools/{poolid}`, or `PUT /pools` for a nested pool
   */
  changeMembers(pool: string, {storages, vmids}: PoolMembers, remove: boolean): ResultAsync<void, Failure> {
    const members = {
      ...(vmids.length > 0 && {vms: vmids.join(',')}),
      ...(storages.length > 0 && {storage: storages.join(',')}),
      ...(remove ? {delete: true} : {'allow-move': true}),
    }
    return requestChange(`change the members of the pool "${pool}"`, () =>
      pool.includes('/') ? this.api.pools.$put({poolid: pool, ...members}) : this.api.pools.$(pool).$put(members),
    )
  }

  /** Fails if the pool does not exist. A missing privilege is ignored. `GET /pools/{poolid}` (needs Pool.Audit) */
  check(pool: string): ResultAsync<void, Failure> {
    // Not every release can read nested pools.
    if (pool.includes('/')) return okAsync(undefined)
    return requestRecord(`find the pool "${pool}"`, () => this.api.pools.$(pool).$get())
      .map(() => undefined)
      .orElse((failed) =>
        failed.kind === 'permission' && failed.details?.reason !== 'pool-unknown' ? ok(undefined) : err(failed),
      )
  }
}

function membersFrom(rows: readonly Fields[]): FoundPoolMembers {
  const guests = rows.filter((row) => asGuestType(row.type) !== undefined)
  const storages = rows.filter((row) => row.type === 'storage')
  return {
    vmids: compact(guests.map((row) => asNumber(row.vmid))),
    storages: compact(storages.map((row) => asText(row.storage))),
    others: rows
      .filter((row) => asGuestType(row.type) === undefined && row.type !== 'storage')
      .map((row) => asText(row.id) ?? asText(row.type) ?? 'unknown'),
  }
}
