import type {ResultAsync} from 'neverthrow'
import type {Grant, Role, SubjectType} from '../../domain/access/grant.js'
import {compact} from '../../domain/compact.js'
import type {Failure} from '../../domain/failure.js'
import {asFlag, asNumber, asText, requestChange, requestRows, type Fields} from '../reply.js'
import {Repository} from '../repository.js'

/** The access control list: `/access/acl`. */
export class GrantRepository extends Repository {
  /** `GET /access/acl`: the entries that the login may change. */
  list(): ResultAsync<Grant[], Failure> {
    return requestRows('list the permissions', () => this.api.access.acl.$get()).map((rows) =>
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
    return requestChange(`${remove ? 'remove' : 'grant'} the role ${role} on ${path}`, () =>
      this.api.access.acl.$put(parameters),
    )
  }

  /** `GET /access/roles` */
  roles(): ResultAsync<Role[], Failure> {
    return requestRows('list the roles', () => this.api.access.roles.$get()).map((rows) =>
      rows.map((row) => ({id: asText(row['roleid']) ?? '', privileges: (asText(row['privs']) ?? '').split(',')})),
    )
  }

  /** The users that the login may see, with their tokens; `GET /access/users`. */
  users(): ResultAsync<Fields[], Failure> {
    return requestRows('list the users', () => this.api.access.users.$get({full: true}))
  }

  /**
   * When a token expires, in ISO 8601; undefined if it never does, or if the login may not see it. `GET /access/users`
   * needs only Sys.Audit, whereas a token needs User.Modify to read its own entry.
   */
  tokenExpiry(id: string): ResultAsync<string | undefined, Failure> {
    const [user, name] = id.split('!')
    return this.users().map((users) => {
      const tokens = users.find(({userid}) => userid === user)?.['tokens']
      const token = Array.isArray(tokens) ? (tokens as Fields[]).find(({tokenid}) => tokenid === name) : undefined
      const expiry = new Date((asNumber(token?.['expire']) ?? 0) * 1000)
      return expiry.getTime() > 0 ? expiry.toISOString() : undefined
    })
  }

  /** Names of all users, groups or tokens; `GET /access/groups`, `GET /access/users`. */
  subjects(type: SubjectType): ResultAsync<string[], Failure> {
    if (type === 'group') {
      return requestRows('list the groups', () => this.api.access.groups.$get()).map(namesAt('groupid'))
    }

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
    compact(rows.map((row) => asText(row[key])))
