/** The answer of `GET /access/permissions`: privileges by path. The value 1 means that a privilege propagates. */
export type Permissions = Readonly<Record<string, unknown>>

/** True if the login has a privilege on a path, directly or from the nearest listed parent. */
export function hasPrivilege(permissions: Permissions, path: string, privilege: string): boolean {
  let at = path
  while (at !== '/' && !Object.hasOwn(permissions, at)) at = at.slice(0, at.lastIndexOf('/')) || '/'
  const granted = (permissions[at] as Readonly<Record<string, unknown>> | undefined)?.[privilege]
  return at === path ? granted !== undefined : Number(granted) === 1
}

/** True if the login will have a privilege on a guest that does not exist yet. */
export function hasPrivilegeOnNewGuest(permissions: Permissions, privilege: string, pool?: string): boolean {
  const paths = pool === undefined ? ['/vms/*'] : ['/vms/*', `/pool/${pool}`]
  return paths.some((path) => hasPrivilege(permissions, path, privilege))
}

/** True if the login may create guests in a pool, but not outside one. */
export function createsOnlyInPools(permissions: Permissions): boolean {
  const mayCreate = (path: string) => hasPrivilege(permissions, path, 'VM.Allocate')
  return (
    !mayCreate('/vms/*') && Object.keys(permissions).some((path) => /^\/pool(?:\/|$)/.test(path) && mayCreate(path))
  )
}

/** True if the content list of a storage includes all backups. Otherwise Proxmox VE silently omits some or all. */
export function seesBackups(permissions: Permissions, storage: string): boolean {
  const onStorage = (privilege: string) => hasPrivilege(permissions, `/storage/${storage}`, privilege)
  return (
    onStorage('Datastore.Allocate') ||
    (onStorage('Datastore.AllocateSpace') && hasPrivilege(permissions, '/vms/*', 'VM.Backup'))
  )
}
