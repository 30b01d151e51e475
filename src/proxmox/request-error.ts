export type Method = 'get' | 'post' | 'put' | 'delete'

/** Why no connection could be established. */
export type NotConnectedReason =
  | 'closed'
  | 'dns'
  | 'other'
  | 'proxy'
  | 'refused'
  | 'reset'
  | 'timeout'
  | 'tls'
  | 'unreachable'

/** A failed attempt at one endpoint. */
export interface EndpointAttempt {
  readonly endpoint: string
  readonly reason: NotConnectedReason | 'untrusted'
  /** The error code from Node.js or OpenSSL. */
  readonly code?: string
  /** Why `HTTPS_PROXY` gave no connection. Unless the reason is `proxy`, a direct attempt failed before. */
  readonly proxyError?: string | undefined
}

export interface NotConnected extends Omit<EndpointAttempt, 'endpoint'> {
  readonly kind: 'not-connected'
  readonly reason: NotConnectedReason
}

/**
 * Why a request failed. The server may have acted after `lost`, `status`, `proxy` and `protocol`, and after `aborted`
 * if `sent` is true. After any other kind, it certainly did nothing.
 */
export type RequestProblem =
  /** No endpoint accepted a connection; nothing was sent. */
  | (NotConnected & {readonly attempts: readonly EndpointAttempt[]})
  /** The certificate does not match the pinned fingerprint; nothing was sent. */
  | {readonly kind: 'certificate-changed'; readonly expected: string; readonly actual: string}
  /** The certificate is not trusted; nothing was sent. */
  | {readonly kind: 'certificate-untrusted'; readonly code: string; readonly actual?: string}
  /** The request was sent, but no complete response arrived. The server may have acted. */
  | {readonly kind: 'lost'; readonly reason: 'reset' | 'timeout'; readonly code?: string}
  /** The connection failed during an upload. The server acts only on complete files, so nothing was changed. */
  | {
      readonly kind: 'unfinished'
      readonly reason: 'reset' | 'timeout'
      readonly sentBytes: number
      readonly code?: string
    }
  /** The file could not be read, or its size changed; it was not sent completely. */
  | {readonly kind: 'source'; readonly detail: string}
  /** The server refused the request. `text` is its JSON message, or the reason phrase of servers that send none. */
  | {
      readonly kind: 'status'
      readonly status: number
      readonly reason: string
      readonly text: string
      readonly errors?: Readonly<Record<string, string>>
    }
  /** A reverse proxy answered in place of Proxmox VE. */
  | {
      readonly kind: 'proxy'
      readonly status: number
      readonly reason: string
      /** From the Retry-After header. */
      readonly retryAfterSeconds?: number
    }
  /** The response does not come from Proxmox VE. */
  | {readonly kind: 'protocol'; readonly status: number; readonly detail: string}
  /** The caller cancelled the request. */
  | {readonly kind: 'aborted'; readonly sent: boolean}
  /** A second factor is required, but was not given or was refused. */
  | {readonly kind: 'second-factor'; readonly methods: readonly string[]; readonly refused?: true}
  /** The path has a segment that cannot be sent. */
  | {readonly kind: 'invalid-path'}

/** A failed request. The error contains no parameters, headers or secrets, so it can be printed. */
export class RequestError extends Error {
  /**
   * Compares class names, because lazily loaded modules can have their own copy of this class when running from source.
   */
  static override [Symbol.hasInstance](value: unknown): boolean {
    return value instanceof Error && value.name === 'RequestError' && 'problem' in value
  }

  override readonly name = 'RequestError'
  readonly problem: RequestProblem
  readonly method: Method
  /** Encoded path below `/api2/json`. */
  readonly path: string
  readonly endpoint?: string

  constructor(problem: RequestProblem, request: {method: Method; path: string; endpoint?: string | undefined}) {
    super(`${request.method.toUpperCase()} ${request.path}: ${describe(problem)}`)
    this.problem = problem
    this.method = request.method
    this.path = request.path
    if (request.endpoint !== undefined) this.endpoint = request.endpoint
  }
}

/**
 * True if a reverse proxy rejected the request because it was too large or too frequent. After 502, 503 and 504 the server may
 * have received the request.
 */
export function isRejectedByProxy({status}: Extract<RequestProblem, {kind: 'proxy'}>): boolean {
  return status === 413 || status === 429
}

/** Errors of Proxmox VE when the worker process of a task did not start, as happens on busy nodes. The task has changed nothing. */
export const TASK_NOT_STARTED = /^(?:got no worker upid|got strange worker upid|starting worker failed: )/

/**
 * Matches Proxmox VE's error after waiting ten seconds for a lock. Requests lock before they change anything, except
 * for some storage requests. A deletion records its VMID under a lock before it destroys anything.
 */
export const LOCK_TIMEOUT =
  /^(?:can't lock file '\/(?:var|run)\/lock\/(?:qemu-server|lxc)\/[^']+' - got timeout|(?:[\w ]{1,40} failed: |unable to destroy (?:VM|CT) \d+ - unable to record guest ID \d+ as used - )?cfs-lock '(?:file|domain)-[\w.-]+' error: got lock request timeout)/

/** Describes a problem in one line. */
export function describe(problem: RequestProblem): string {
  switch (problem.kind) {
    case 'not-connected':
      return problem.attempts.map((attempt) => `${attempt.endpoint} ${describeReason(attempt)}`).join(', ')
    case 'certificate-changed':
      return `the certificate has the fingerprint ${problem.actual}, not ${problem.expected}`
    case 'certificate-untrusted':
      return `the certificate is not trusted (${problem.code})`
    case 'lost':
      return problem.reason === 'timeout' ? 'timed out' : 'connection lost before the response'

    case 'unfinished': {
      const how = problem.reason === 'timeout' ? 'the server stopped accepting data' : 'connection lost'
      return `${how} after ${problem.sentBytes} bytes`
    }

    case 'source':
      return problem.detail
    case 'status':
      return `${problem.status} ${problem.text}`.trim()
    case 'proxy':
      return `a reverse proxy answered ${problem.status} ${problem.reason}`.trim()
    case 'protocol':
      return problem.detail
    case 'aborted':
      return 'interrupted'
    case 'second-factor':
      return `the login needs a second factor (${problem.methods.join(', ')})`
    case 'invalid-path':
      return 'the path has an empty segment, "." or ".."'
  }
}

const REASONS: Record<EndpointAttempt['reason'], string> = {
  closed: 'closed the connection',
  dns: 'has no IP address',
  other: 'does not accept connections',
  proxy: 'is not reachable',
  refused: 'refused the connection',
  reset: 'reset the connection',
  timeout: 'timed out',
  tls: 'does not support TLS',
  unreachable: 'is not reachable',
  untrusted: 'uses an untrusted certificate',
}

/** Says why an attempt failed, in words that follow its address. */
export function describeReason({code, proxyError, reason}: Omit<EndpointAttempt, 'endpoint'>): string {
  const text = reason === 'other' && code ? `${REASONS.other} (${code})` : REASONS[reason]
  if (proxyError === undefined) return text
  return reason === 'proxy' ? `${text}: ${proxyError}` : `${text}, and ${proxyError}`
}
