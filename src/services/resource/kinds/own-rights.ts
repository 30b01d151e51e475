import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Grant} from '../../../domain/access/grant.js'
import type {Failure} from '../../../domain/failure.js'
import type {Change} from '../../../domain/resource/resource.js'
import {splitList, type Settings} from '../../../domain/resource/settings.js'
import {GrantRepository} from '../../../repositories/access/grants.js'
import type {ClusterReader} from '../../../repositories/resource/reader.js'
import type {Assessment, PlanContext} from '../kind.js'
import {combined, loginOf, plannedFor, refuse} from './checks.js'

/**
 * Prevents a run from removing the permissions that it needs. Such a run would stop halfway, and could be neither
 * repeated nor undone.
 */

/** The login must stay valid at least this long, or it could expire during the run. */
const MIN_VALIDITY_MS = 3_600_000

function refuseLoss(login: string, key?: string): Assessment {
  return refuse(`would remove rights of ${login}, the login of this run`, 'Make this change with another login', key)
}

const userOf = (login: string): string => login.split('!')[0] ?? ''

const listGrants = ({pve}: ClusterReader) => pve.repository(GrantRepository).list()
const listRoles = ({pve}: ClusterReader) => pve.repository(GrantRepository).roles()

/**
 * Returns the entire access control list. Fails with `permission` if this login would see only part of it. Passes on
 * the failures of API requests.
 */
export function allGrants(reader: ClusterReader): ResultAsync<Grant[], Failure> {
  return reader.requireAudit('/access', ['Sys.Audit']).andThen(() => reader.once(listGrants))
}

/** The users, groups and tokens whose roles count for the login, as `TYPE NAME`. root@pam needs no roles. */
function ownSubjects(login: string, context: PlanContext): ResultAsync<ReadonlySet<string>, Failure> {
  const user = userOf(login)
  return context.reader.rows('/access/users', {full: '1'}).map((rows) => {
    const {groups = '', tokens} = rows.find(({userid}) => userid === user) ?? {}
    const isSeparated = ((tokens ?? []) as {privsep?: unknown; tokenid: string}[]).some(
      ({privsep = 1, tokenid}) => `${user}!${tokenid}` === login && Number(privsep) === 1,
    )
    const planned = splitList(plannedFor(context, 'user', user)?.settings['groups'])
    const ofUser = [`user ${user}`, ...[...splitList(groups as string), ...planned].map((group) => `group ${group}`)]
    return new Set([...(user === 'root@pam' ? [] : ofUser), ...(isSeparated ? [`token ${login}`] : [])])
  })
}

export const subjectOf = ({subject, type}: Grant): string => `${type} ${subject}`

/** Refuses a change if the login has a role through a row that `isAffected` selects. */
function keepGrants(context: PlanContext, isAffected: (grant: Grant) => boolean, key?: string) {
  return safeTry(async function* () {
    const login = yield* loginOf(context.reader)
    const subjects = yield* ownSubjects(login, context)
    const grants = subjects.size === 0 ? [] : yield* allGrants(context.reader)
    const isUsed = grants.some((grant) => subjects.has(subjectOf(grant)) && isAffected(grant))
    return ok<Assessment, Failure>(isUsed ? refuseLoss(login, key) : {})
  })
}

/**
 * True if new roles on a path would reduce the login's permissions there. Roles on a path replace inherited roles
 * instead of adding to them (`roles` in PVE::AccessControl).
 */
function narrows(grants: readonly Grant[], context: PlanContext): ResultAsync<boolean, Failure> {
  const {reader} = context
  const [first] = grants
  if (first === undefined) return okAsync(false)
  if (grants.some(({role}) => role === 'NoAccess')) return okAsync(true)
  return safeTry(async function* () {
    const roles = yield* reader.once(listRoles)
    const privilegesOf = ({role}: Grant) =>
      splitList(plannedFor(context, 'role', role)?.settings['privs'] ?? roles.find(({id}) => id === role)?.privileges)
    const granted = new Set(grants.flatMap(privilegesOf))
    const [present = {}] = Object.values(yield* reader.object('/access/permissions', {path: first.path}))
    return ok(Object.keys(present as object).some((privilege) => !granted.has(privilege)))
  })
}

export function assessOwnAcl(before: readonly Grant[], after: readonly Grant[], context: PlanContext) {
  return safeTry(async function* () {
    const login = yield* loginOf(context.reader)
    const losses: Assessment[] = []
    for (const subject of yield* ownSubjects(login, context)) {
      const earlier = before.filter((grant) => subjectOf(grant) === subject)
      const later = after.filter((grant) => subjectOf(grant) === subject)
      const isKept = (old: Grant) =>
        later.some(({propagates, role}) => role === old.role && propagates >= old.propagates)
      const isAdded = later.some(({role}) => !earlier.some((old) => old.role === role))
      if (!earlier.every(isKept) || (isAdded && (yield* narrows(later, context)))) {
        losses.push(refuseLoss(login, subject))
      }
    }

    return ok<Assessment, Failure>(combined(losses))
  })
}

export function assessOwnRole({action, id, present, settings}: Change, context: PlanContext) {
  const kept = action === 'delete' ? [] : splitList(settings['privs'])
  if (splitList(present?.settings['privs']).every((privilege) => kept.includes(privilege))) return okAsync({})
  return keepGrants(context, ({role}) => role === id, action === 'delete' ? undefined : 'privs')
}

/**
 * Refuses to delete a group that gives the current login a role. Fails with `permission` if the access control list is
 * not fully visible. Passes on the failures of API requests.
 */
export function assessOwnGroup({action, id}: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  return action === 'delete' ? keepGrants(context, (grant) => subjectOf(grant) === `group ${id}`) : okAsync({})
}

/** Refuses to delete the realm of the current login. Never fails. */
export function assessOwnRealm({action, id}: Change, {reader}: PlanContext): ResultAsync<Assessment, Failure> {
  return loginOf(reader).map((login) =>
    action === 'delete' && userOf(login).endsWith(`@${id}`) ? refuseLoss(login) : {},
  )
}

/**
 * Refuses a change of a user or token that would take rights from the current login. Fails only if a change of groups
 * cannot be checked, e.g. with `permission`.
 */
export function assessOwnLogin(change: Change, context: PlanContext): ResultAsync<Assessment, Failure> {
  const {action, id, keys, settings} = change
  return safeTry(async function* () {
    const login = yield* loginOf(context.reader)
    if (id !== login && id !== userOf(login)) return ok({})
    if (action === 'delete') return ok(refuseLoss(login))

    const expiresAt = Number(settings['expire'] ?? 0) * 1000
    const losses = {
      enable: settings['enable'] === '0',
      privsep: settings['privsep'] !== '0',
      expire: expiresAt > 0 && expiresAt < context.reader.pve.serverClock.now() + MIN_VALIDITY_MS,
      groups: keys.includes('groups') && id !== 'root@pam' && (yield* losesByGroups(change, context)),
    }
    return ok(
      combined(Object.entries(losses).map(([key, isLost]) => isLost && keys.includes(key) && refuseLoss(login, key))),
    )
  })
}

function losesByGroups({present, settings}: Change, context: PlanContext): ResultAsync<boolean, Failure> {
  const isMember = (values: Settings | undefined, {subject, type}: Grant) =>
    type === 'group' && splitList(values?.['groups']).includes(subject)
  return safeTry(async function* () {
    const grants = yield* allGrants(context.reader)
    if (grants.some((grant) => isMember(present?.settings, grant) && !isMember(settings, grant))) return ok(true)

    for (const {path} of grants.filter((grant) => !isMember(present?.settings, grant) && isMember(settings, grant))) {
      const onPath = grants.filter((grant) => grant.path === path && isMember(settings, grant))
      if (yield* narrows(onPath, context)) return ok(true)
    }

    return ok(false)
  })
}
