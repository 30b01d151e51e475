import {splitAuthuser} from '../../access/privileges.js'
import {rolePrivileges} from '../../access/roles.js'
import {underLock} from '../../config/sections.js'
import {normalizeAclPath} from '../../front-door/permissions.js'
import type {Call, Routes} from '../../kernel/call.js'
import {die, paramError} from '../../kernel/pve-error.js'
import {aclKey, type AclRecord} from '../../kernel/state.js'

/** A segment of a path that contains the name of an object. */
const NAME = String.raw`[A-Za-z0-9.\-_]+`
/** Paths that new ACL entries can have. Existing entries can be removed from any path. */
const VALID_PATHS = new RegExp(
  `^(?:/|${[
    `/access(?:/groups(?:/${NAME})?|/realm(?:/${NAME})?)?`,
    `/mapping(?:/${NAME}(?:/${NAME})?)?`,
    `/nodes(?:/${NAME})?`,
    `/pool(?:/${NAME}){0,3}`,
    `/sdn(?:/(?:controllers|dns|fabrics|ipams)(?:/${NAME})?)?`,
    `/sdn/zones(?:/${NAME}(?:/${NAME}(?:/[1-9][0-9]{0,3})?)?)?`,
    `/storage(?:/${NAME})?`,
    '/vms(?:/[1-9][0-9]{2,})?',
  ].join('|')})$`,
)

export const accessAclRoutes: Routes = {
  'GET /access/acl'(call) {
    const audits = call.has('/access', 'Sys.Audit')
    return [...call.world.store.of('acl').values()]
      .filter(({path}) => audits || mayModify(call, path))
      .map(({path, type, ugid, roleid, propagate}) => ({path, type, ugid, roleid, propagate: propagate ? 1 : 0}))
  },

  'PUT /access/acl'(call) {
    const users = call.list('users')
    const groups = call.list('groups')
    const tokens = call.list('tokens')
    if (users.length + groups.length + tokens.length === 0) {
      const text = "either 'users', 'groups' or 'tokens' is required."
      paramError({users: text, groups: text, tokens: text})
    }

    const given = call.required('path')
    const path = normalizeAclPath(given)
    const removes = call.flag('delete') ?? false
    if (path === undefined || (!removes && !VALID_PATHS.test(path))) {
      return paramError({path: `invalid ACL path '${given}'`})
    }

    const propagate = call.flag('propagate') ?? true
    underLock('ACL update failed', () => {
      const entries = call.list('roles').flatMap((roleid) => {
        if (!call.world.access.roles.has(roleid) && !call.world.store.of('roles').has(roleid)) {
          die(`role '${roleid}' does not exist`)
        }

        checkDelegation(call, path, roleid, removes)
        return [
          ...groups.map((ugid) => ({path, type: 'group' as const, ugid, roleid, propagate})),
          ...users.map((ugid) => ({path, type: 'user' as const, ugid, roleid, propagate})),
          ...tokens.map((ugid) => ({path, type: 'token' as const, ugid, roleid, propagate})),
        ]
      })
      for (const entry of entries) checkSubject(call, entry)

      for (const entry of entries) {
        if (removes) call.world.store.of('acl').delete(aclKey(entry))
        // root@pam always has all privileges, so user.cfg does not store its entries
        else if (entry.ugid !== 'root@pam') call.world.store.of('acl').put(aclKey(entry), entry)
      }
    })
    return null
  },
}

/** Without Permissions.Modify, a caller can only pass on its own privileges (`update_acl` in pve-access-control). */
function checkDelegation(call: Call, path: string, roleid: string, removes: boolean): void {
  if (call.has(path, 'Permissions.Modify')) return

  const refusal = `Cannot ${removes ? 'remove' : 'add'} role '${roleid}' - requires 'Permissions.Modify'`
  if (!call.has(path, ...rolePrivileges(call.world.access.roles, call.world.store.of('roles'), roleid))) {
    paramError({role: `${refusal} or superset of privileges.`})
  }

  if (roleid === 'NoAccess') paramError({role: refusal})
}

function checkSubject({world: {store}}: Call, {type, ugid}: AclRecord): void {
  if (type === 'group' && !store.of('groups').has(ugid)) die(`group '${ugid}' does not exist`)
  if (type === 'user' && !store.of('users').has(ugid)) die(`user '${ugid}' does not exist`)
  if (type !== 'token') return

  const {userid, tokenid} = splitAuthuser(ugid)
  if (!store.of('users').has(userid)) die(`no such user ('${userid}')`)
  if (!store.of('tokens').has(ugid)) die(`no such token '${tokenid}' for user '${userid}'`)
}

/** True if the caller may grant roles on a path. */
function mayModify(call: Call, path: string): boolean {
  return call.hasAny(path, ...modifyPrivileges(path))
}

/** Privileges for changing the ACL of an object; one of them is enough. */
export function modifyPrivileges(path: string): readonly string[] {
  const kind = /^\/(storage|vms|pool)\/.+$/.exec(path)?.[1]
  const allocate = {storage: 'Datastore.Allocate', vms: 'VM.Allocate', pool: 'Pool.Allocate'}[kind ?? '']
  return allocate === undefined ? ['Permissions.Modify'] : ['Permissions.Modify', allocate]
}
