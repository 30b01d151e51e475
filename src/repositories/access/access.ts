import type {ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {Secret} from '../../domain/text/secret.js'
import {requestAndParse, requestChange, requestRecord} from '../reply.js'
import {Repository} from '../repository.js'

const versionReply = z.looseObject({version: z.string()})
const newToken = z.looseObject({'full-tokenid': z.string(), value: z.string()})

/** The current login with its privileges, and API tokens: `/access/…`, `/version`. */
export class AccessRepository extends Repository {
  /** The server's version, as `8.4.1`; `GET /version`, open to every login. */
  version(): ResultAsync<string, Failure> {
    return requestAndParse('read the version', () => this.api.version.$get(), versionReply).map(({version}) => version)
  }

  /**
   * The login's own privileges by path; `GET /access/permissions`, which every login may call.
   * @param path only this path
   */
  permissions(path?: string): ResultAsync<Record<string, unknown>, Failure> {
    const query = path === undefined ? {} : {path}
    return requestRecord('read your permissions', () => this.api.access.permissions.$get(query))
  }

  /**
   * Creates an API token and returns its secret, which cannot be read later; `POST
   * /access/users/{userid}/token/{tokenid}`.
   */
  createToken(
    userid: string,
    name: string,
    options: {readonly comment: string; readonly privilegeSeparation: boolean; readonly expire?: number | undefined},
  ): ResultAsync<{readonly id: string; readonly secret: Secret}, Failure> {
    const {comment, expire, privilegeSeparation} = options
    return requestAndParse(
      `create the API token ${userid}!${name}`,
      () => this.token(userid, name).$post({comment, privsep: privilegeSeparation, ...defined({expire})}),
      newToken,
    ).map((reply) => ({id: reply['full-tokenid'], secret: new Secret(reply.value)}))
  }

  deleteToken(userid: string, name: string): ResultAsync<void, Failure> {
    return requestChange(`delete the API token ${userid}!${name}`, () => this.token(userid, name).$delete())
  }

  /** `PUT /access/password` */
  changePassword(userid: string, password: Secret): ResultAsync<void, Failure> {
    return requestChange(`change the password of ${userid}`, () =>
      this.api.access.password.$put({userid, password: password.reveal()}),
    )
  }

  private token(userid: string, name: string) {
    return this.api.access.users.$(userid).token.$(name)
  }
}
