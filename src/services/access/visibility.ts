import {err, errAsync, ok, okAsync, ResultAsync} from 'neverthrow'
import {FILTERED_LISTS, type FilteredList} from '../../domain/access/filtered-lists.js'
import {ANY_POOL, hiddenPoolFailure, unauditedPath} from '../../domain/access/pool-visibility.js'
import {compact} from '../../domain/compact.js'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {poolsInSelectors} from '../../domain/guest/choose.js'
import type {JobSelection} from '../../domain/job/job.js'
import {sentences} from '../../domain/text/advice.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {Service} from '../service.js'

interface Permission {
  readonly path: string
  readonly privilege: string
}

/**
 * Explains missing guests. Proxmox VE hides everything that a login may not see, so "not found" can mean missing
 * permissions, e.g. for a new token with privilege separation.
 */
export class Visibility extends Service {
  private readonly access = this.pve.repository(AccessRepository)

  /** @param seen number of visible guests. If there is one, permissions are not the reason */
  explain<T>(missing: Failure, seen: number): ResultAsync<T, Failure> {
    if (missing.kind !== 'not-found' || seen > 0) return errAsync(missing)
    return this.access
      .permissions()
      .orElse(() => okAsync({'/': {}}))
      .andThen((paths) => errAsync(Object.keys(paths).length > 0 ? missing : noPermissions(missing)))
  }

  /** Fails with `permission` if what is missing from a list may only be hidden. */
  confirmAbsence(missing: Failure, list: FilteredList): ResultAsync<void, Failure> {
    const checks = FILTERED_LISTS[list].map((needed) => this.requirePermission(needed, missing))
    const inPool = 'A login that is limited to a pool can select the guest instead: -l pool=POOL,name=NAME'
    return ResultAsync.combine(checks)
      .map(() => undefined)
      .mapErr((failed) =>
        list === 'guests' && failed.kind === 'permission' ? {...failed, hint: sentences(failed.hint, inPool)} : failed,
      )
  }

  /**
   * Returns the pools whose members the login cannot tell, each with the `permission` failure that names the missing
   * privilege. Sends one request for each pool, and passes on its failure.
   * @param pools names, or `ANY_POOL`
   */
  hiddenPools(pools: readonly string[]): ResultAsync<ReadonlyMap<string, Failure>, Failure> {
    const answers = [...new Set(pools)].map((pool) =>
      this.access.permissions(pool === ANY_POOL ? undefined : `/pool/${pool}`).map((permissions) => {
        const path = unauditedPath(permissions, pool)
        return path === undefined ? undefined : ([pool, hiddenPoolFailure(pool, path)] as const)
      }),
    )
    return ResultAsync.combine(answers).map((hidden) => new Map(compact(hidden)))
  }

  /** Fails with `permission` if one of the pools is hidden, or like `hiddenPools`. */
  requirePools(pools: readonly string[]): ResultAsync<void, Failure> {
    return this.hiddenPools(pools).andThen(([first]) => (first === undefined ? ok() : err(first[1])))
  }

  /** Fails like `requirePools` if a guest that is listed without a pool may be in a hidden one. */
  requirePoolsOf(guests: readonly Pick<Guest, 'pool'>[]): ResultAsync<void, Failure> {
    return this.requirePools(guests.some(({pool}) => pool === undefined) ? [ANY_POOL] : [])
  }

  /** Fails like `requirePools` if selectors name a hidden pool, and like `requirePoolsOf` if they have a pool pattern. */
  checkSelectors(selectors: readonly string[], guests: readonly Guest[]): ResultAsync<void, Failure> {
    const pools = poolsInSelectors(selectors)
    const named = pools.filter((pool) => pool !== ANY_POOL)
    return this.requirePools(named).andThen(() => this.requirePoolsOf(pools.includes(ANY_POOL) ? guests : []))
  }

  /** Sets `isPoolHidden` on the jobs of hidden pools, and on those whose pool could not be checked. */
  async withHiddenPools<Job extends JobSelection>(jobs: readonly Job[]): Promise<Job[]> {
    const hidden = await this.hiddenPools(compact(jobs.map(({pool}) => pool)))
    const isHidden = ({pool}: Job): boolean => pool !== undefined && (hidden.isErr() || hidden.value.has(pool))
    return jobs.map((job) => (isHidden(job) ? {...job, isPoolHidden: true} : job))
  }

  private requirePermission({path, privilege}: Permission, missing: Failure): ResultAsync<void, Failure> {
    return this.access.permissions(path).andThen((paths) => {
      const held = paths[path] as Record<string, unknown> | undefined
      // The value is 1 if the privilege propagates to the paths below.
      if (Number(held?.[privilege]) === 1) return okAsync(undefined)
      return failAsync('permission', `${missing.message}, but it may be hidden from this login`, {
        hint: `--if-exists needs the privilege ${privilege} on ${path}`,
      })
    })
  }

  /** Remark about an empty list, if the login may not see any guests; otherwise undefined. */
  async remark(): Promise<string | undefined> {
    const paths = await this.access.permissions().unwrapOr({'/': {}})
    return Object.keys(paths).length > 0 ? undefined : `this login has no permissions, so lists are empty. ${REMEDY}`
  }
}

const REMEDY =
  'A token with privilege separation needs its own permissions: Datacenter, Permissions, Add, API Token Permission'

function noPermissions(missing: Failure): Failure {
  return failure('permission', `${missing.message}: this login has no permissions`, {
    hint: REMEDY,
    details: {...missing.details, reason: 'no-privileges'},
  })
}
