/**
 * Without Pool.Audit on a pool, Proxmox VE lists its members without `pool`, like guests that are in no pool. Membership
 * in such a hidden pool is unknown. `Visibility` finds out which pools are hidden.
 */

import {failure, type Failure} from '../failure.js'
import type {ParsedCommandLine} from './command-line.js'
import {hasPrivilege, type Permissions} from './permissions.js'

export const POOL_AUDIT = 'Pool.Audit'

/** Takes the place of a pool's name in a question that any pool can answer, such as a pattern or "which pool?". */
export const ANY_POOL = '*'

/**
 * Returns the ACL path on which the login lacks Pool.Audit; undefined if the pool is not hidden.
 * @param permissions for a named pool, those of its own path, because the full list omits a path with NoAccess. That
 * does not matter for `ANY_POOL`, because NoAccess hides the members too.
 */
export function unauditedPath(permissions: Permissions, pool: string): string | undefined {
  const lacksAudit = (path: string): boolean => !hasPrivilege(permissions, path, POOL_AUDIT)
  if (lacksAudit(`/pool/${pool}`)) return pool === ANY_POOL ? '/pool' : `/pool/${pool}`
  if (pool !== ANY_POOL) return undefined

  // A role on a pool replaces the inherited roles.
  return Object.keys(permissions).find((path) => path.startsWith('/pool/') && lacksAudit(path))
}

/** The `permission` failure for a question about a hidden pool. */
export function hiddenPoolFailure(pool: string, path: string): Failure {
  const question = pool === ANY_POOL ? 'which pools the guests are in' : `which guests are in pool ${pool}`
  return failure('permission', `cannot tell ${question}: this login lacks ${POOL_AUDIT} on ${path}`, {
    hint: `Grant ${POOL_AUDIT} on ${path}. The roles PVEAuditor and PVEPoolUser include it`,
    details: {reason: 'privilege-missing', path, privileges: [POOL_AUDIT]},
  })
}

/** The commands that read the pools of guests, although their recorded privileges or rules do not show it. */
const READS_POOLS: ReadonlySet<string> = new Set([
  'proxmox backup audit',
  'proxmox job list',
  'proxmox template refresh',
])

/** Returns `/pool Pool.Audit` for a command line that asks which pools guests are in. */
export function poolGrants({args, command, options}: ParsedCommandLine): readonly string[] {
  const hasSelector = args.some((word) => /^(?:-l|--selector)/.test(word))
  const selectsByPool = hasSelector && args.some((word) => /(?:^(?:-l)?|[=, ])pool(?:!?=|~)/.test(word))
  const backsUpPool = command === 'proxmox backup run' && options.includes('--pool')
  return selectsByPool || backsUpPool || READS_POOLS.has(command) ? [`/pool ${POOL_AUDIT}`] : []
}
