import {compact} from '../compact.js'
import {dictionary} from '../dictionary.js'
import {homelab, inSequence, type Advice} from '../text/advice.js'
import {byPath, type PathPrivileges} from './command-privileges.js'
import type {Role, SubjectType} from './grant.js'

/** The user, token or group that gets a role. */
export interface Grantee {
  readonly kind: SubjectType
  /** `ann@pve`, or `ann@pve!laptop` for a token. */
  readonly id: string
}

const createRole = (name: string, privileges: readonly string[]): Advice =>
  homelab`proxmox role create ${name} --privileges ${privileges.join(',')}`

/** Returns the flag that names the grantee, e.g. `--user ann@pve`. */
export const grantFlag = ({id, kind}: Grantee): string[] => [`--${kind}`, id]

const grantRole = (path: string, role: string, grantee: Grantee): Advice =>
  homelab`proxmox acl add ${path} ${grantFlag(grantee)} --role ${role}`

/**
 * Commands that create a role with these privileges, and grant it on the paths where they are needed. Privileges on a
 * single storage get a role of their own, so that they do not apply to other storages.
 */
export function grantCommands(needed: readonly PathPrivileges[], role: string, grantee: Grantee): readonly Advice[] {
  const storages = needed.filter(({path}) => path.startsWith('/storage/'))
  const general = needed.filter((need) => !storages.includes(need))
  // A role on a storage replaces the inherited one.
  const inherited = general.find(({path}) => path === '/storage')?.privileges ?? []
  const storageCommands = storages.flatMap(({path, privileges}) =>
    roleCommands([{path, privileges: [...inherited, ...privileges]}], `${role}-${path.split('/')[2]}`, grantee),
  )
  return [...roleCommands(general, role, grantee), ...storageCommands]
}

/**
 * Like `grantCommands`, but no path gets the privileges of another. The first pool gets the role with the given name,
 * and the other roles are named after their paths, e.g. `ci-storage`.
 */
export function separateGrantCommands(needed: readonly PathPrivileges[], role: string, grantee: Grantee): Advice[] {
  const withInherited = needed.map(({path}) => {
    // A role on a path replaces the inherited ones.
    const above = needed.filter((other) => other.path === '/' || `${path}/`.startsWith(`${other.path}/`))
    const privileges = above.flatMap((other) => other.privileges).filter((privilege) => countsOn(path, privilege))
    return {path, kind: path.split('/')[1] || 'root', privileges: [...new Set(privileges)].toSorted()}
  })

  const roles = [...Map.groupBy(withInherited, ({kind, privileges}) => `${kind} ${privileges.join(',')}`).values()]
  return roles.flatMap((paths, index) => {
    const {kind, privileges} = paths[0]!
    const number = roles.slice(0, index + 1).filter(([other]) => other?.kind === kind).length
    const name = compact([role, kind !== 'pool' && kind, number > 1 && number]).join('-')
    return [createRole(name, privileges), ...paths.map(({path}) => grantRole(path, name, grantee))]
  })
}

function roleCommands(needed: readonly PathPrivileges[], role: string, grantee: Grantee): readonly Advice[] {
  const paths = needed.map(({path}) => path)
  const privileges = byPath(needed.flatMap((need) => need.privileges.map((privilege) => `/ ${privilege}`)))
  return privileges.flatMap((all) => [
    createRole(role, all.privileges),
    ...(paths.includes('/') ? ['/'] : paths).map((path) => grantRole(path, role, grantee)),
  ])
}

/** These roles have nearly every privilege, which is too much to grant for a single one. */
const BROAD_ROLES = new Set(['Administrator', 'PVEAdmin'])

/**
 * Returns the command that grants a missing privilege on a path. A role on that path replaces the inherited roles, so
 * the new role must include their privileges.
 * @param missing any one of these privileges is enough
 * @param held the privileges that the login has on the path
 */
export function grantOf(
  {path, privileges: missing}: PathPrivileges,
  held: readonly string[],
  roles: readonly Role[],
  grantee: Grantee,
): Advice {
  const kept = held.filter((privilege) => countsOn(path, privilege))
  const fits = ({privileges}: Role): boolean =>
    kept.every((privilege) => privileges.includes(privilege)) &&
    missing.some((privilege) => privileges.includes(privilege))
  const [smallest] = roles.filter(fits).toSorted((a, b) => a.privileges.length - b.privileges.length)
  if (smallest !== undefined && !BROAD_ROLES.has(smallest.id)) return grantRole(path, smallest.id, grantee)

  const [privilege = ''] = missing
  const name = privilege.replaceAll('.', '-')
  return inSequence(createRole(name, [...kept, privilege].toSorted()), grantRole(path, name, grantee))
}

/** The privileges that have an effect below each top-level ACL path. On unlisted paths, every privilege does. */
const KINDS = dictionary<RegExp>({
  mapping: /^(Mapping|Permissions)\./,
  nodes: /^(Sys|Permissions)\./,
  sdn: /^(SDN|Permissions)\./,
  storage: /^(Datastore|Permissions)\./,
  vms: /^(VM|Permissions)\./,
})

const countsOn = (path: string, privilege: string): boolean => KINDS[path.split('/')[1] ?? '']?.test(privilege) ?? true
