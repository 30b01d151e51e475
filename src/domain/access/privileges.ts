/** The reply to `GET /access/permissions`: the privileges on each path, and whether each one propagates. */
export type Permissions = Readonly<Record<string, unknown>>

/**
 * Proxmox VE lists `/nodes` and paths with their own rules; permissions on `/nodes` also apply to its nodes if they
 * propagate.
 */
export function hasOnNode(permissions: Permissions, node: string, privilege: string): boolean {
  const own = permissions[`/nodes/${node}`]
  if (isGrants(own)) return own[privilege] !== undefined

  const all = permissions['/nodes']
  return isGrants(all) && isOn(all[privilege])
}

/** True if the privilege is granted on `/vms` and propagates to the guests. */
export function hasOnAllGuests(permissions: Permissions, privilege: string): boolean {
  const all = permissions['/vms']
  return isGrants(all) && isOn(all[privilege])
}

function isGrants(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null
}

function isOn(value: unknown): boolean {
  return value === 1 || value === '1' || value === true
}
