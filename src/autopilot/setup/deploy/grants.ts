import {compact} from '../../../domain/compact.js'
import {naturalOrder} from '../../../domain/text/natural-order.js'
import type {AccessNeeds, PrivilegeNeed, Purpose} from './needs.js'

/**
 * The privileges of one user or token, by ACL path. A subpath without its own entry inherits from its parent (see
 * `roles` in pve-access-control).
 */
export type Acl = ReadonlyMap<string, readonly string[]>

interface GrantReason {
  readonly purpose: Purpose
  readonly privileges: readonly string[]
  /**
   * The services that need these privileges. Empty if they are needed for the entire cluster, or for guests that are
   * created later.
   */
  readonly services: readonly string[]
}

export interface ApiGrant {
  readonly path: string
  /** All privileges on this ACL path, including inherited ones. */
  readonly privileges: readonly string[]
  /** Why the API token needs these privileges. Empty for an ACL entry that only blocks access to an excluded guest. */
  readonly reasons: readonly GrantReason[]
}

/** Returns the privileges that the autopilot's API token needs on each ACL path, sorted by path. */
export function apiGrants({privileges: needs, vmids}: AccessNeeds): ApiGrant[] {
  const guests = new Set(vmids.map((vmid) => `/vms/${vmid}`))
  const hasFutureGuests = needs.some(({isAssumed}) => isAssumed)
  const paths = new Set([...needs.map(({path}) => path), ...(hasFutureGuests ? guests : [])])
  return [...paths].toSorted(naturalOrder).map((path) => {
    const effective = needs.filter((need) => covers(need.path, path) && !(need.isAssumed && guests.has(path)))
    return {
      path,
      privileges: sorted(effective.map(({privilege}) => privilege)),
      reasons: reasonsOf(needs.filter((need) => need.path === path)),
    }
  })
}

/** Merges several ACLs into one that grants all of their privileges, using as few entries as possible. */
export function mergeAcls(acls: readonly Acl[]): Acl {
  const merged = new Map<string, readonly string[]>()
  // Sorting puts each ACL path after its parents, so that its inherited privileges are already known when it is
  // processed.
  for (const path of sorted(acls.flatMap((acl) => [...acl.keys()]))) {
    const privileges = sorted(acls.flatMap((acl) => privilegesOn(acl, path)))
    if (privileges.join() !== privilegesOn(merged, path).join()) merged.set(path, privileges)
  }

  return merged
}

export function aclOf(grants: readonly ApiGrant[]): Acl {
  return mergeAcls([new Map(grants.map(({path, privileges}) => [path, privileges]))])
}

/**
 * Returns the privileges that a login loses if its ACL is replaced. A privilege lost on a parent path is not repeated
 * for its subpaths.
 */
export function lostPrivileges(before: Acl, after: Acl): Omit<ApiGrant, 'reasons'>[] {
  const lost: Omit<ApiGrant, 'reasons'>[] = []
  for (const path of sorted([...before.keys(), ...after.keys()])) {
    const listed = lost.flatMap((parent) => (covers(parent.path, path) ? parent.privileges : []))
    const skipped = new Set([...privilegesOn(after, path), ...listed])
    const privileges = privilegesOn(before, path).filter((privilege) => !skipped.has(privilege))
    if (privileges.length > 0) lost.push({path, privileges})
  }

  return lost
}

export function sorted(names: readonly string[]): string[] {
  return [...new Set(names)].toSorted()
}

function privilegesOn(acl: Acl, path: string): readonly string[] {
  const parent = path.slice(0, path.lastIndexOf('/')) || '/'
  return acl.get(path) ?? (path === '/' ? [] : privilegesOn(acl, parent))
}

function covers(parent: string, path: string): boolean {
  return parent === '/' || `${path}/`.startsWith(`${parent}/`)
}

function reasonsOf(needs: readonly PrivilegeNeed[]): GrantReason[] {
  return [...new Set(needs.map(({purpose}) => purpose))].map((purpose) => {
    const own = needs.filter((need) => need.purpose === purpose)
    const services = sorted(compact(own.map(({service}) => service)))
    return {purpose, privileges: sorted(own.map(({privilege}) => privilege)), services}
  })
}
