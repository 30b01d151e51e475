import {createHmac, randomBytes} from 'node:crypto'
import {hashOf, isSame, type Credentials, type Token} from './scopes.js'

export const LOGIN_LINK_MINUTES = 10
/** Matches a dashboard login code, and captures its expiry (seconds since 1970) and its random ID. */
const CODE = /^(\d{1,12})-([\w-]{12})[\w-]{43}$/

export interface LoginLink {
  /**
   * A single-use link that logs a browser in. Merely fetching it does not use it up, because the login happens only
   * when the returned page posts the code to `/login`.
   */
  readonly loginUrl: string
  /** When the login link expires, in ISO 8601. */
  readonly expiresAt: string
}

/**
 * Creates a single-use login link. Its code is signed instead of stored, so creating it needs no contact with the
 * daemon.
 * @param baseUrl address of the dashboard
 * @param dashboardToken the token that signs the code; the browser session gets its permissions
 * @param now ms since 1970
 */
export function createLoginLink(baseUrl: string, dashboardToken: string, now: number): LoginLink {
  const expiry = Math.floor(now / 1000) + LOGIN_LINK_MINUTES * 60
  const code = signedCode(dashboardToken, expiry, randomBytes(9).toString('base64url'))
  return {loginUrl: `${baseUrl.replace(/\/$/, '')}/?login=${code}`, expiresAt: new Date(expiry * 1000).toISOString()}
}

/** Uses up a login code, and returns the dashboard token. Returns undefined if the code is forged, expired or already used. */
export function redeemLoginCode(code: string, credentials: Credentials, now: number): Token | undefined {
  const [, seconds, id] = CODE.exec(code) ?? []
  if (id === undefined) return undefined

  const expiry = Number(seconds)
  const dashboardToken = credentials.signingKey()
  if (expiry * 1000 <= now || !isSame(code, signedCode(dashboardToken, expiry, id))) return undefined
  // A login code must work only once, even across restarts. Record each used code as if it were a logged-out session,
  // because those are already saved reliably.
  if (credentials.endedSessions().includes(id)) return undefined

  credentials.endSession(id, expiry * 1000)
  return credentials.tokens().find(({hash}) => hash === hashOf(dashboardToken))
}

function signedCode(key: string, expiry: number, id: string): string {
  return `${expiry}-${id}${createHmac('sha256', key).update(`login ${expiry} ${id}`).digest('base64url')}`
}
