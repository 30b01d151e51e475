import {die} from '../kernel/pve-error.js'
import type {AclRecord, UserRecord} from '../kernel/state.js'
import type {World} from '../kernel/world.js'

/** Linux accounts that exist on every simulated node. */
const SYSTEM_USERS: ReadonlySet<string> = new Set(['root'])

/** Splits `name@realm`; the name may contain further `@`. */
export function splitUserid(userid: string): {name: string; realm: string} {
  const at = userid.lastIndexOf('@')
  return {name: userid.slice(0, at), realm: userid.slice(at + 1)}
}

/**
 * The user with this id.
 * @throws PveError 500 `no such user`
 */
export function existingUser({store}: World, userid: string): UserRecord {
  return store.of('users').get(userid) ?? die(`no such user ('${userid}')`)
}

/**
 * Checks that the passwords of a user's realm can be set with the API.
 * @throws PveError otherwise
 */
export function checkPasswordChange({store}: World, userid: string): void {
  const {name, realm} = splitUserid(userid)
  const domain = store.of('domains').get(realm) ?? die(`auth domain '${realm}' does not exist`)
  if (domain.type === 'pve') return
  if (domain.type !== 'pam') die(`can't set password on auth type '${domain.type}'`)
  if (!SYSTEM_USERS.has(name)) die(`change password failed: user '${name}' does not exist`)
}

/** Removes a user with his tokens, second factors, group memberships and ACL entries. */
export function removeUser(world: World, userid: string): void {
  const {store} = world
  for (const [key, token] of [...store.of('tokens').entries()]) {
    if (token.userid === userid) store.of('tokens').delete(key)
  }

  store.of('tfa').delete(userid)
  leaveGroups(world, userid)
  removeAcl(world, ({ugid}) => ugid === userid || ugid.startsWith(`${userid}!`))
  store.of('users').delete(userid)
}

/** Removes a user from all groups. */
export function leaveGroups({store}: World, userid: string): void {
  for (const group of [...store.of('groups').values()]) {
    if (group.users.includes(userid)) {
      store.of('groups').update(group.groupid, {users: group.users.filter((user) => user !== userid)})
    }
  }
}

/** Adds a user to groups, which must exist. */
export function joinGroups({store}: World, userid: string, groupids: readonly string[]): void {
  for (const groupid of groupids) {
    const group = store.of('groups').get(groupid) ?? die(`no such group '${groupid}'`)
    if (!group.users.includes(userid)) store.of('groups').update(groupid, {users: [...group.users, userid]})
  }
}

/** Removes the matching ACL entries, as Proxmox VE does when their user, role or object is deleted. */
export function removeAcl({store}: World, matches: (entry: AclRecord) => boolean): void {
  for (const [key, entry] of [...store.of('acl').entries()]) if (matches(entry)) store.of('acl').delete(key)
}

/** A text after it was saved in user.cfg and read again: trimmed, and undefined if it is empty (`parse_user_config`). */
export function savedText(text: string | undefined): string | undefined {
  const trimmed = text?.replaceAll(/^ +| +$/g, '')
  return trimmed === '' ? undefined : trimmed
}
