import type {Secret} from '../domain/text/secret.js'
import type {LearnedEndpoints} from './endpoint-memory.js'

/** How to verify the server: by the SHA-256 fingerprint of its certificate, by the CA that signed it (PEM text), or by the CAs of the system. */
export type Trust = PinnedTrust | {readonly kind: 'ca'; readonly pem: string} | {readonly kind: 'system'}

interface PinnedTrust {
  readonly kind: 'pin'
  readonly fingerprint: string
  /** Fingerprints of the other nodes. An endpoint may present any of the pinned fingerprints. */
  readonly others?: readonly string[]
}

/** An API token (`user@realm!name`), or a user (`name@realm`) who logs in with a password. */
export type Credentials =
  | {readonly kind: 'token'; readonly id: string; readonly secret: Secret}
  | {
      readonly kind: 'password'
      readonly username: string
      /** The password, or a ticket that is still valid. */
      readonly password: Secret
      /** Called with each new ticket; undefined if the password was refused. */
      readonly onTicket?: (ticket: Secret | undefined) => void
    }

interface EndpointSettings {
  /** `https://host[:port]`; the default port is 8006. */
  readonly url: string
  /** Fingerprint of this endpoint. Default: the trust settings of the connection. */
  readonly fingerprint?: string
}

/** The values of `HTTPS_PROXY`, which may contain a password, and of `NO_PROXY`. */
export interface ProxySettings {
  readonly url: string
  readonly noProxy: string
}

/** Undefined if no proxy is set. As in curl, the lowercase variables take precedence. */
export function readProxySettings(env: Readonly<Record<string, string | undefined>>): ProxySettings | undefined {
  const url = env['https_proxy'] || env['HTTPS_PROXY']
  return url ? {url, noProxy: env['no_proxy'] || env['NO_PROXY'] || ''} : undefined
}

export interface ConnectionSettings {
  /** Endpoints in the order they are tried. */
  readonly endpoints: readonly (string | EndpointSettings)[]
  /** A single fingerprint applies to the first endpoint, which then reports the fingerprints of the others. */
  readonly trust: Trust
  /** Omit the credentials only for API paths that need no login. */
  readonly credentials?: Credentials
  readonly proxy?: ProxySettings | undefined
  /** Time limit for DNS, TCP and TLS together. Default: 3000 ms. */
  readonly connectTimeoutMs?: number
  /** Time limit from the first byte sent to the last one received. Default: 40,000 ms, because Proxmox VE itself gives up after 30 s. */
  readonly timeoutMs?: number
  /** Maximum number of parallel requests per endpoint. Default: 8. */
  readonly maxConnections?: number
  /** Maximum size of a response. Default: 128 MiB. */
  readonly maxAnswerBytes?: number
}

/** The state of a connection as JSON values, for another process. Contains a secret in plain text: send it only through a pipe. */
export interface ConnectionState extends Pick<ConnectionSettings, 'endpoints' | 'proxy' | 'trust'> {
  readonly learned: LearnedEndpoints
  /** `name` is the token ID or the user name; `secret` is the token secret or a ticket. */
  readonly login?: {readonly kind: Credentials['kind']; readonly name: string; readonly secret: string}
}
