import {errAsync, okAsync, type ResultAsync} from 'neverthrow'

import {failure, type Failure} from '../../domain/failure.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {Service} from '../service.js'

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
