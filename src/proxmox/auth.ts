import type {Method} from './request-error.js'
import type {Credentials} from './settings.js'

export interface Authenticator {
  /** Returns the headers that authenticate a request with this method. Logs in first if necessary. */
  headers(method: Method): Promise<Readonly<Record<string, string>>>
  /**
   * Call this when the server has answered 401 to a request with these headers.
   * @returns true if a retry with new headers can succeed
   */
  rejected(headers: Readonly<Record<string, string>>): boolean
  /** Secrets to remove from errors and logs. */
  secrets(): readonly string[]
  /**
   * The ticket of the current login, if there is one. The server accepts a ticket as a password, without a second
   * factor.
   */
  ticket?(): string | undefined
}

/** An API token: one header, no CSRF token, nothing to renew. */
export class TokenAuthenticator implements Authenticator {
  readonly #header: string
  readonly #secret: string

  constructor(credentials: Extract<Credentials, {kind: 'token'}>) {
    this.#secret = credentials.secret.reveal()
    this.#header = `PVEAPIToken=${credentials.id}=${this.#secret}`
  }

  headers(): Promise<Readonly<Record<string, string>>> {
    return Promise.resolve({authorization: this.#header})
  }

  rejected(): boolean {
    return false
  }

  secrets(): readonly string[] {
    return [this.#secret]
  }
}

/** Authenticator for API paths that need no login. */
export class NoAuthenticator implements Authenticator {
  headers(): Promise<Readonly<Record<string, string>>> {
    return Promise.resolve({})
  }

  rejected(): boolean {
    return false
  }

  secrets(): readonly string[] {
    return []
  }
}
