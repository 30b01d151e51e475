import {ok, type ResultAsync} from 'neverthrow'
import type {Grant, Role} from '../../domain/access/grant.js'
import {hasPrivilege, hasPrivilegeOnNewGuest, type Permissions} from '../../domain/access/permissions.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {GrantRepository} from '../../repositories/access/grants.js'
import {Service} from '../service.js'
import {Visibility} from './visibility.js'

interface HeldGrants {
  readonly grants: Grant[]
  /** What the login cannot see, so that the successor may lack it. */
  readonly warnings: readonly string[]
}

const MODIFY = 'Permissions.Modify'

/** Passes the grants on a guest to its successor. Proxmox VE binds them to the VMID, and deletes them with the guest. */
export class GuestGrants extends Service {
  private readonly repository = this.pve.repository(GrantRepository)

  /** Reads the grants on a guest. Fails with `permission` if the login could not give them to a new guest. */
  read(guest: Guest): ResultAsync<HeldGrants, Failure> {
    const path = `/vms/${guest.vmid}`
    return this.steps<HeldGrants>(async function* () {
      const own = yield* this.pve.repository(AccessRepository).permissions()
      const grants = (yield* this.repository.list()).filter((grant) => grant.path === path)
      const mayModify = grants.length === 0 || hasPrivilegeOnNewGuest(own, MODIFY, guest.pool)
      const roles = mayModify ? [] : yield* this.repository.roles()
      const beyond = mayModify ? undefined : grants.find((grant) => !mayPassOn(own, grant, roles))
      if (beyond !== undefined) {
        const grant = `the role ${beyond.role} of ${beyond.subject}`
        return fail('permission', `this login cannot give ${grant} to the successor of ${guestLabel(guest)}`, {
          hint: `It needs ${MODIFY} on /vms, or VM.Allocate and all privileges of that role`,
          details: {reason: 'privilege-missing', path: '/vms', privileges: [MODIFY]},
        })
      }

      const seesGrants =
        hasPrivilege(own, '/access', 'Sys.Audit') ||
        [MODIFY, 'VM.Allocate'].some((name) => hasPrivilege(own, path, name))
      const pool = await this.pve.service(Visibility).requirePoolsOf([guest])
      const warnings = [
        ...(seesGrants
          ? []
          : [`the grants on ${guestLabel(guest)} are not kept: this login lacks Sys.Audit on /access`]),
        ...(pool.isErr() ? [`the successor of ${guestLabel(guest)} will be in no pool: ${pool.error.message}`] : []),
      ]
      return ok({grants, warnings})
    })
  }

  /** Repeating this is harmless. */
  give(grants: readonly Grant[], vmid: number): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      for (const grant of grants) yield* this.repository.change({...grant, path: `/vms/${vmid}`}, false)
      return ok()
    })
  }
}

/** Without Permissions.Modify, a login can only pass on its own privileges (`update_acl` in pve-access-control). */
function mayPassOn(own: Permissions, {role}: Grant, roles: readonly Role[]): boolean {
  const privileges = roles.find(({id}) => id === role)?.privileges.filter(Boolean) ?? []
  return role !== 'NoAccess' && ['VM.Allocate', ...privileges].every((name) => hasPrivilegeOnNewGuest(own, name))
}
