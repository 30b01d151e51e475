import {err, errAsync, ok, okAsync, type ResultAsync} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Secret} from '../../domain/text/secret.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {GrantRepository} from '../../repositories/access/grants.js'
import {violatesTokenPolicy} from '../../repositories/failure.js'
import {Service} from '../service.js'

/** The lifetime of a token if the datacenter requires an expiry, but sets no limit. */
const DEFAULT_LIFETIME_SECONDS = 365 * 24 * 3600
/** Keeps an expiry below the limit although the server's time is only estimated. */
const CLOCK_MARGIN_SECONDS = 60
const DEFAULT_TOKEN_NAME = 'homelab'
const MAX_TOKEN_NUMBER = 100

interface LoginCheck {
  readonly version: string
  /** Number of paths on which the login has privileges; 0 for a token with privilege separation and no roles. */
  readonly permittedPaths: number
}

export interface NewToken {
  readonly id: string
  readonly secret: Secret
}

/** Checks logins, and creates API tokens. */
export class AccessService extends Service {
  private readonly access = this.pve.repository(AccessRepository)
  private readonly grants = this.pve.repository(GrantRepository)

  /** Checks that the server accepts the login, and whether it has any privileges. Sends two requests. */
  check(): ResultAsync<LoginCheck, Failure> {
    return this.access
      .permissions()
      .andThen((permissions) =>
        this.access.version().map((version) => ({version, permittedPaths: Object.keys(permissions).length})),
      )
  }

  /**
   * With a role, the token has only this role on `/`; otherwise all permissions of the user. If granting the role
   * fails, the token is removed.
   */
  createToken(userid: string, name: string, role: string | undefined): ResultAsync<NewToken, Failure> {
    const comment = 'homelab command line'
    const privilegeSeparation = role !== undefined
    return this.steps(async function* () {
      const token = yield* this.withRequiredExpiry((expire) =>
        this.access.createToken(userid, name, {comment, expire, privilegeSeparation}),
      )
      if (role === undefined) return ok(token)

      const granted = await this.grants.change(
        {path: '/', type: 'token', subject: token.id, role, propagates: true},
        false,
      )
      if (granted.isOk()) return ok(token)

      const deleted = await this.access.deleteToken(userid, name)
      return err(deleted.isOk() ? granted.error : leftOver(token.id, granted.error))
    })
  }

  /**
   * Like `createToken`, with the first free name of `homelab`, `homelab-2` and so on. `onAttempt` receives each name
   * before its request, whose outcome may stay unknown.
   */
  createDefaultToken(
    userid: string,
    role: string | undefined,
    onAttempt: (name: string) => void,
  ): ResultAsync<NewToken, Failure> {
    const attempt = (number: number): ResultAsync<NewToken, Failure> => {
      const name = number === 1 ? DEFAULT_TOKEN_NAME : `${DEFAULT_TOKEN_NAME}-${number}`
      onAttempt(name)
      return this.createToken(userid, name, role).orElse((failed) =>
        failed.kind === 'already-exists' && number < MAX_TOKEN_NUMBER ? attempt(number + 1) : errAsync(failed),
      )
    }

    return attempt(1)
  }

  /** True if a token has exactly the grants that `createToken` makes for this role. */
  hasOnlyRole(tokenId: string, role: string | undefined): ResultAsync<boolean, Failure> {
    return this.grants.list().map((grants) => {
      const [first, ...others] = grants.filter(({subject}) => subject === tokenId)
      if (first === undefined) return role === undefined
      return others.length === 0 && first.path === '/' && first.role === role
    })
  }

  /**
   * Creates a token without an expiry. If the datacenter's token policy refuses it, tries once more with the longest
   * lifetime that the policy allows, or else one year.
   * @param create receives the expiry in epoch seconds
   */
  withRequiredExpiry<T>(create: (expire?: number) => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    return create().orElse((failed) => {
      if (!violatesTokenPolicy(failed)) return errAsync(failed)
      return this.cluster
        .maxTokenLifetime()
        .orElse(() => okAsync(undefined))
        .andThen((lifetime = DEFAULT_LIFETIME_SECONDS) => {
          const now = Math.floor(this.pve.serverClock.now() / 1000)
          return create(now + Math.max(lifetime - CLOCK_MARGIN_SECONDS, Math.floor(lifetime / 2)))
        })
    })
  }

  /** When a token expires, in ISO 8601; undefined if it never does, or if that cannot be read. */
  tokenExpiry(tokenId: string): Promise<string | undefined> {
    return this.grants.tokenExpiry(tokenId).unwrapOr(undefined)
  }

  /** Changes a user's password. Needs a password login, not an API token. */
  changePassword(userid: string, password: Secret): ResultAsync<void, Failure> {
    return this.access.changePassword(userid, password)
  }

  deleteToken(tokenId: string): ResultAsync<void, Failure> {
    const [userid = '', name = ''] = tokenId.split('!')
    return this.access.deleteToken(userid, name)
  }
}

function leftOver(tokenId: string, cause: Failure): Failure {
  return failure('rollback-failed', `${cause.message}; cannot remove the new token ${tokenId}`, {
    hint: prose`to remove it: ${homelab`proxmox token delete ${tokenId}`}`,
  })
}
