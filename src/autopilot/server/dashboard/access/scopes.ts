import {createHash, timingSafeEqual} from 'node:crypto'
import {dictionary} from '../../../../domain/dictionary.js'

/** The access levels (scopes) of a dashboard token, from lowest to highest. Each scope includes the lower ones. */
export const SCOPES = ['metrics', 'view', 'act'] as const
export type AccessScope = (typeof SCOPES)[number]

/** A token that the daemon accepts. */
export interface Token {
  readonly scope: AccessScope
  /** Hash of the token's secret, from `hashOf`. */
  readonly hash: string
}

/**
 * Gives access to the daemon's tokens and other secrets. Every call returns their current values, so that revoking one
 * needs no restart.
 */
export interface Credentials {
  tokens(): readonly Token[]
  /**
   * Returns the dashboard's signing key, which protects values such as session cookies and login links against forgery.
   */
  signingKey(): string
  /** The secret in the URL at which a script checks in for a service. */
  pushSecret(service: string): string
  /** IDs of the sessions that have logged out. */
  endedSessions(): readonly string[]
  /**
   * Records a logout.
   * @param expiresAt when the session would have expired, in milliseconds since the epoch
   */
  endSession(id: string, expiresAt: number): void
}

/** The scope that each route requires. A route that is missing here is refused, whatever the token. */
export const ROUTE_SCOPES = dictionary<AccessScope>({
  'GET /metrics': 'metrics',

  'GET /': 'view',
  'GET /alerts': 'view',
  'GET /api/v1/estimate': 'view',
  'GET /api/v1/events': 'view',
  'GET /api/v1/problems': 'view',
  'GET /api/v1/runs': 'view',
  'GET /api/v1/runs/:run': 'view',
  'GET /api/v1/services': 'view',
  'GET /api/v1/services/:name': 'view',
  'GET /api/v1/transfers': 'view',
  'GET /assets/icon.svg': 'view',
  'GET /assets/script.js': 'view',
  'GET /assets/style.css': 'view',
  'GET /backups': 'view',
  'GET /configuration': 'view',
  'GET /runs': 'view',
  'GET /runs/:run': 'view',
  'GET /services/:name': 'view',
  'GET /storage': 'view',

  // Even previewing a dashboard action requires the `act` scope, because the preview inspects the folders and guests
  // named in the request.
  'GET /services/:name/changes': 'act',
  'GET /services/:name/do/:action': 'act',
  'GET /services/:name/download': 'act',
  'GET /services/:name/files': 'act',
  'GET /services/:name/find': 'act',
  'GET /services/:name/versions': 'act',
  'POST /api/v1/runs': 'act',
  'POST /runs': 'act',
  'POST /services/:name/do/:action': 'act',

  // The screen of a restored guest can show the contents of its backup.
  'GET /backups/report': 'act',
  'GET /services/:name/screenshot': 'act',

  // The log has the details of internal errors.
  'GET /log': 'act',
})

export function hasScope({scope}: Pick<Token, 'scope'>, required: AccessScope): boolean {
  return SCOPES.indexOf(scope) >= SCOPES.indexOf(required)
}

/** Returns the SHA-256 hash in base64. Tokens have 256 random bits, so they need neither a salt nor a slow hash. */
export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('base64')
}

/** Compares secrets in constant time. */
export function isSame(given: string, expected: string): boolean {
  return timingSafeEqual(Buffer.from(hashOf(given)), Buffer.from(hashOf(expected)))
}
