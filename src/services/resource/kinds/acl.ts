import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Grant, SubjectType} from '../../../domain/access/grant.js'
import {described, optional} from '../../../domain/described.js'
import {dictionary} from '../../../domain/dictionary.js'
import type {Failure} from '../../../domain/failure.js'
import {FLAG, isOn, itemsOf, textWhere, type Field} from '../../../domain/resource/fields.js'
import {isDocument, type Change, type FileValue} from '../../../domain/resource/resource.js'
import type {Patch, Settings} from '../../../domain/resource/settings.js'
import {GrantRepository} from '../../../repositories/access/grants.js'
import type {ResourceKind} from '../kind.js'
import {REALM_SYNC} from './access.js'
import {combined, GUEST_DELETION, refuse} from './checks.js'
import {isRequestOf} from './config-resource.js'
import {allGrants, assessOwnAcl, subjectOf} from './own-rights.js'

/**
 * The rows of the access control list for one path. Each user, group and token is one setting, such as `user ann@pve`, whose value
 * lists its roles.
 */

const NOT_PROPAGATED = ',propagate=0'

/** The paths that the server accepts (`check_path` in PVE::AccessControl), without the details that differ between releases. */
const VALID_PATH =
  /^\/(access(\/(groups|realm)(\/[\w.-]+)?)?|(nodes|storage)(\/[\w.-]+)?|(mapping|pool|sdn)(\/[\w.-]+)*|vms(\/[1-9]\d{2,})?)?$/

/** Requests that delete an object, and with it the object's ACL entries. */
const DELETIONS = [
  ...GUEST_DELETION,
  REALM_SYNC,
  'DELETE /access/users/{userid}',
  'DELETE /access/users/{userid}/token/{tokenid}',
  'DELETE /access/groups/{groupid}',
  'DELETE /access/roles/{roleid}',
  'DELETE /pools',
  'DELETE /pools/{poolid}',
  'DELETE /storage/{storage}',
]

const normalPath = (path: string): string => `/${path.split('/').filter(Boolean).join('/')}`

function settingsOf(grants: readonly Grant[]): Settings {
  const bySubject = [...new Set(grants.map(subjectOf))].map((key) => {
    const own = grants.filter((grant) => subjectOf(grant) === key)
    return [key, own.map(({propagates, role}) => (propagates ? role : role + NOT_PROPAGATED)).sort()] as const
  })
  return dictionary(Object.fromEntries(bySubject))
}

function grantsOf(path: string, settings: Settings = {}): Grant[] {
  return Object.entries(settings).flatMap(([key, roles]) => {
    const [type, subject = ''] = key.split(' ') as [SubjectType, string?]
    return [roles ?? []].flat().map((text) => {
      const role = text.replace(NOT_PROPAGATED, '')
      return {path, type, subject, role, propagates: role === text}
    })
  })
}

const roleName = textWhere((text) => /^[\w.-]+$/.test(text), 'write the name of one role, e.g. PVEVMUser')
const role = z.union([
  roleName,
  z.strictObject({
    role: described(roleName, 'Name of the role.'),
    propagate: optional(FLAG.schema, 'Also grant the role on the paths below.'),
  }),
])

function roleToApi(value: FileValue): string {
  if (!isDocument(value)) return String(value)
  return String(value['role']) + (isOn(value['propagate'] ?? true) ? '' : NOT_PROPAGATED)
}

function subjectsField(type: SubjectType, pattern: RegExp, example: string): Field {
  const prefix = `${type} `
  const name = textWhere((text) => pattern.test(text), `write a name like ${example}`)
  return {
    schema: z.record(name as z.ZodMiniString, z.nullable(z.union([role, z.array(role)]))),
    description: `The roles of each ${type} on this path. Write {role: NAME, propagate: false} for a role that does not apply below it.`,
    toFile(key, value) {
      if (!key.startsWith(prefix)) return undefined

      const roles = grantsOf('', {[key]: value})
      const items = roles.map((grant) => (grant.propagates ? grant.role : {role: grant.role, propagate: false}))
      return {[key.slice(prefix.length)]: items}
    },
    toApi(value, present): Patch {
      if (!isDocument(value)) {
        return Object.fromEntries(Object.keys(present).flatMap((key) => (key.startsWith(prefix) ? [[key, null]] : [])))
      }

      const entries = Object.entries(value).map(([subject, roles]) => [prefix + subject, itemsOf(roles).map(roleToApi)])
      return Object.fromEntries(entries) as Patch
    },
  }
}

function rowsOf({action, id, present, settings}: Change): {before: Grant[]; after: Grant[]} {
  return {before: grantsOf(id, present?.settings), after: action === 'delete' ? [] : grantsOf(id, settings)}
}

const isSameRow = (a: Grant, b: Grant): boolean => subjectOf(a) === subjectOf(b) && a.role === b.role

export const ACL_KIND: ResourceKind = {
  kind: 'acl',
  noun: 'permissions of the path',
  folder: 'acls',
  fields: {
    name: {
      schema: textWhere((text) => /^\/[\w./-]*$/.test(text), 'write a path like /vms/100'),
      description: 'Path that the permissions apply to, e.g. /, /vms/100 or /pool/lab.',
    },
    // Proxmox VE splits a list of names at NUL too.
    users: subjectsField('user', /^[^\s\p{C},;:/]+@[\w.-]+$/u, 'ann@pve'),
    groups: subjectsField('group', /^[\w.-]+$/, 'family'),
    tokens: subjectsField('token', /^[^\s\p{C},;:/]+@[\w.-]+![\w.-]+$/u, 'ann@pve!scripts'),
  },
  idOf: ({name}) => normalPath(String(name)),
  fileName: ({name}) => String(name).slice(1) || 'root',

  check({options, users}) {
    const forRoot = {
      path: ['users', 'root@pam'],
      message: 'cannot have roles',
      remedy: 'remove it: root@pam has all privileges, and Proxmox VE does not store its roles',
    }
    return [
      ...(isDocument(users) && itemsOf(users['root@pam']).length > 0 ? [forRoot] : []),
      ...(options === undefined ? [] : [{path: ['options'], message: 'is not supported', remedy: 'remove it'}]),
    ]
  },

  list: (reader) => allGrants(reader).map((grants) => ({ids: [...new Set(grants.map(({path}) => path))], gaps: []})),

  read: (reader, id, desired) =>
    allGrants(reader).map((all) => {
      const grants = all.filter(({path}) => path === id)
      // A file that only removes roles is satisfied by a path without any, and has nothing to create.
      const onlyRemoves = desired !== undefined && Object.values(desired.patch({})).every((roles) => roles === null)
      if (grants.length === 0 && !onlyRemoves) return undefined
      return {kind: 'acl', id, identity: {name: id}, settings: settingsOf(grants)}
    }),

  comparer: () => okAsync((_key, value) => [...new Set([value ?? []].flat())].sort().join(' ')),

  references: (id, settings) => [
    ...grantsOf(id, settings).flatMap((grant) => [
      {kind: grant.type, id: grant.subject, key: subjectOf(grant)},
      {kind: 'role', id: grant.role, key: subjectOf(grant)},
    ]),
    ...[...id.matchAll(/^\/(vms|pool|storage)\/(.+)/g)].map(([, folder = '', name = '']) => ({
      kind: folder === 'vms' ? 'guest' : folder,
      id: name,
      isLoose: true,
    })),
  ],

  assess(change, context) {
    const {after, before} = rowsOf(change)
    const twice = after.find((a) => after.some((b) => isSameRow(a, b) && a.propagates !== b.propagates))
    const isInvalid = change.action === 'create' && !VALID_PATH.test(change.id)
    if (isInvalid) return okAsync(refuse('is not a path for permissions', 'Use a path like /vms/100 or /pool/lab'))
    return assessOwnAcl(before, after, context).map((own) =>
      combined([
        own,
        twice !== undefined && refuse(`has the role ${twice.role} twice`, 'Remove one of them', subjectOf(twice)),
      ]),
    )
  },

  write(change, {reader}): ResultAsync<void, Failure> {
    const repository = reader.pve.repository(GrantRepository)
    const {after, before} = rowsOf(change)
    // Add roles before removing any, so that nobody loses access in between. Adding also overwrites `propagate`.
    const added = after.filter((a) => !before.some((b) => isSameRow(a, b) && a.propagates === b.propagates))
    const removed = before.filter((b) => !after.some((a) => isSameRow(a, b)))
    return safeTry(async function* () {
      for (const grant of added) yield* repository.change(grant, false)

      for (const grant of removed) yield* repository.change(grant, true)
      return ok(undefined)
    })
  },

  touchedBy(request) {
    if (isRequestOf(['PUT /access/acl'], request)) return [normalPath(String(request.parameters['path']))]
    return isRequestOf(DELETIONS, request) ? 'all' : []
  },
}
