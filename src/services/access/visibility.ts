import {errAsync, okAsync, ResultAsync} from 'neverthrow'
import {FILTERED_LISTS, type FilteredList} from '../../domain/access/filtered-lists.js'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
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
    return ResultAsync.combine(checks).map(() => undefined)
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
