import {hashOf, type Credentials, type AccessScope} from '../../../src/autopilot/server/dashboard/access/scopes.js'

/** Credentials without files. A test revokes a token by deleting it from `scopes`. */
export class MemoryCredentials implements Credentials {
  readonly scopes = new Map<string, AccessScope>()
  readonly #ended: string[] = []

  /** @param token gets the scope `act` */
  constructor(token: string) {
    this.scopes.set(token, 'act')
  }

  tokens = () => [...this.scopes].map(([secret, scope]) => ({scope, hash: hashOf(secret)}))
  signingKey = () => 'signing key'
  pushSecret = (service: string) => Buffer.from(`push ${service}`).toString('base64url')
  endedSessions = () => this.#ended
  endSession = (id: string) => void this.#ended.push(id)
}
