import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'

import type {Grant, Role, SubjectType} from '../../domain/access/grant.js'
import type {Failure} from '../../domain/failure.js'
import type {Connection} from '../../proxmox/connection.js'
import {requestAndParse, asFlag, asText, records, type Fields} from '../reply.js'

/** The access control list: `/access/acl`. */
export class GrantRepository {
  constructor(private readonly connection: Pick<Connection, 'api'>) {}

  /** `GET /access/acl`: the entries that the login may change. */
  list(): ResultAsync<Grant[], Failure> {
    return requestAndParse('list the permissions', () => this.connection.api.access.acl.$get(), records).map((rows) =>
      rows.map((row) => ({
        path: asText(row['path']) ?? '/',
        type: (asText(row['type']) ?? 'user') as SubjectType,
        subject: asText(row['ugid']) ?? '',
        role: asText(row['roleid']) ?? '',
        propagates: asFlag(row['propagate'] ?? 1),
      })),
    )
  }

  /** `PUT /access/acl` */
  change({path, propagates, role, subject, type}: Grant, remove: boolean): ResultAsync<void, Failure> {
    const parameters = {
      path,
      roles: role,
      [`${type}s`]: subject,
      ...(remove ? {delete: true} : {propagate: propagates}),
    }
    return requestAndParse(
      `${remove ? 'remove' : 'grant'} the role ${role} on ${path}`,
      () => this.connection.api.access.acl.$put(parameters),
      z.unknown(),
    ).map(() => undefined)
  }

  /** `GET /access/roles` */
  roles(): ResultAsync<Role[], Failure> {
    return requestAndParse('list the roles', () => this.connection.api.access.roles.$get(), records).map((rows) =>
      rows.map((row) => ({id: asText(row['roleid']) ?? '', privileges: (asText(row['privs']) ?? '').split(',')})),
    )
  }

  /** The users that the login may see, with their tokens; `GET /access/users`. */
  users(): ResultAsync<Fields[], Failure> {
    return requestAndParse('list the users', () => this.connection.api.access.users.$get({full: true}), records)
  }

  /** Names of all users, groups or tokens; `GET /access/groups`, `GET /access/users`. */
  subjects(type: SubjectType): ResultAsync<string[], Failure> {
    if (type === 'group')
      return requestAndParse('list the groups', () => this.connection.api.access.groups.$get(), records).map(
        namesAt('groupid'),
      )
    return this.users().map((users) =>
      type === 'user'
        ? namesAt('userid')(users)
        : users.flatMap(({tokens, userid}) =>
            (Array.isArray(tokens) ? (tokens as Fields[]) : []).map(
              ({tokenid}) => `${String(userid)}!${String(tokenid)}`,
            ),
          ),
    )
  }
}

const namesAt =
  (key: string) =>
  (rows: readonly Fields[]): string[] =>
    rows.flatMap((row) => asText(row[key]) ?? [])
