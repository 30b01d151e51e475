import tls from 'node:tls'

import {dictionary} from '../domain/dictionary.js'
import {memoize} from '../domain/memoize.js'
import {SIMULATOR_ORGANIZATION} from '../domain/shell/simulator-identity.js'
import {startTimeout} from '../domain/time/time-limit.js'
import {lookupOptions} from './lookup.js'
import type {NotConnectedReason} from './request-error.js'

/**
 * How to verify the certificate of one endpoint. `any-of` accepts any fingerprint in a list, for the first contact with
 * a node of a known cluster. `any` accepts every certificate, and is only for reading a certificate without sending a
 * request.
 */
export type EndpointTrust =
  | {readonly kind: 'pin'; readonly fingerprint: string}
  | {readonly kind: 'any-of'; readonly fingerprints: readonly string[]}
  | {readonly kind: 'ca'; readonly pem: string}
  | {readonly kind: 'system'}
  | {readonly kind: 'any'}

/** A request over a separate connection. */
export interface DialRequest {
  /** `https://host:port`. */
  readonly endpoint: string
  readonly trust: () => EndpointTrust
  /** Encoded path with the query. */
  readonly path: string
  readonly headers: Readonly<Record<string, string>>
  readonly connectTimeoutMs: number
  /** Time limit for the response, after everything was sent. */
  readonly timeoutMs: number
  readonly signals: readonly (AbortSignal | undefined)[]
}

/** Why a connection failed. Nothing was sent. */
type DialProblem =
  | {readonly kind: 'not-connected'; readonly reason: NotConnectedReason; readonly code?: string}
  | {readonly kind: 'certificate-changed'; readonly expected: string; readonly actual: string}
  | {readonly kind: 'certificate-untrusted'; readonly code: string; readonly actual?: string}

export class DialError extends Error {
  override readonly name = 'DialError'

  constructor(readonly problem: DialProblem) {
    super(problem.kind)
  }
}

/**
 * Factor by which the name lookup and the TLS handshake may take longer than the TCP connection. A resolver waits five
 * seconds for a missing answer, and the server may be busy.
 */
const SLOW_FACTOR = 4

/** Host (IPv6 without its brackets) and port of an endpoint's address. */
export function addressOf(endpoint: string): {host: string; port: number} {
  const url = new URL(endpoint)
  return {host: url.hostname.replace(/^\[|\]$/g, ''), port: url.port === '' ? 443 : Number(url.port)}
}

/**
 * Opens a TLS connection, and verifies the server before anything is written. The callback is called once, with the socket or
 * with a DialError. Only the given trust settings count; settings of the process are neither read nor changed.
 * @param timeoutMs time limit for TCP; the name lookup and the TLS handshake each get more time
 * @returns the raw socket, which the caller may only use to cancel the connection
 */
export function dial(
  endpoint: string,
  trust: EndpointTrust,
  timeoutMs: number,
  callback: (error: DialError | undefined, socket?: tls.TLSSocket) => void,
): tls.TLSSocket {
  const {host, port} = addressOf(endpoint)
  const socket = tls.connect({
    host,
    port,
    ALPNProtocols: ['http/1.1'],
    ...(isAddress(host) ? {} : {servername: host}),
    ...lookupOptions(host),
    ...verification(trust),
  })
  let settled = false
  const settle = (error: DialError | undefined): void => {
    if (settled) return
    settled = true
    cancel()
    socket.off('error', onError)
    socket.off('close', onClose)
    socket.off('secureConnect', onSecure)
    if (error) {
      // An unhandled error event would end the process.
      socket.on('error', () => {})
      socket.destroy()
      callback(error)
    } else {
      callback(undefined, socket)
    }
  }

  const onError = (error: NodeJS.ErrnoException): void => settle(new DialError(dialProblem(error)))
  const onClose = (): void => settle(new DialError({kind: 'not-connected', reason: 'closed'}))
  const onSecure = (): void => settle(checkPin(socket, trust))
  const onTimeout = (): void => settle(new DialError({kind: 'not-connected', reason: 'timeout', code: 'ETIMEDOUT'}))
  let cancel = startTimeout(isAddress(host) ? timeoutMs : timeoutMs * SLOW_FACTOR, onTimeout)
  const restartTimeout = (limitMs: number): void => {
    cancel()
    if (!settled) cancel = startTimeout(limitMs, onTimeout)
  }

  socket.once('lookup', () => restartTimeout(timeoutMs))
  socket.once('connect', () => restartTimeout(timeoutMs * SLOW_FACTOR))
  socket.setNoDelay(true)
  socket.on('error', onError)
  socket.on('close', onClose)
  socket.on('secureConnect', onSecure)
  return socket
}

/**
 * The TLS context for all pinned connections. It is shared, because creating one takes a fifth of the time of a
 * handshake.
 */
const contextWithoutCas = memoize((_: void) => tls.createSecureContext({ca: []}))

/**
 * Returns the TLS options for a trust setting. A pinned fingerprint is compared after the handshake, so an empty CA
 * list avoids parsing the system's CAs. Sessions are not resumed, because the server would then send no certificate to
 * compare.
 */
function verification(trust: EndpointTrust): tls.ConnectionOptions {
  switch (trust.kind) {
    case 'pin':
    case 'any-of':
      return {rejectUnauthorized: false, secureContext: contextWithoutCas()}
    case 'ca':
      return {rejectUnauthorized: true, ca: trust.pem}
    case 'system':
      return {rejectUnauthorized: true}
    case 'any':
      return {rejectUnauthorized: false}
  }
}

/**
 * Returns the SHA-256 fingerprint of the server's certificate. `getPeerX509Certificate` is not used, because in Node 20 it
 * returns the certificate only at the first call.
 */
export function fingerprintOf(socket: tls.TLSSocket): string | undefined {
  return socket.getPeerCertificate().fingerprint256
}

/** True if the server is a node of `homelab simulator`. */
export function isSimulator(socket: tls.TLSSocket): boolean {
  return socket.getPeerCertificate().subject?.O === SIMULATOR_ORGANIZATION
}

function checkPin(socket: tls.TLSSocket, trust: EndpointTrust): DialError | undefined {
  const actual = fingerprintOf(socket) ?? ''
  if (trust.kind === 'pin') {
    return actual === trust.fingerprint
      ? undefined
      : new DialError({kind: 'certificate-changed', expected: trust.fingerprint, actual})
  }

  if (trust.kind === 'any-of' && !trust.fingerprints.includes(actual)) {
    return new DialError({kind: 'certificate-untrusted', code: 'UNKNOWN_FINGERPRINT', actual})
  }

  return undefined
}

function isAddress(host: string): boolean {
  return host.includes(':') || /^\d+\.\d+\.\d+\.\d+$/.test(host)
}

/** Error codes for a certificate that was received, but is not trusted. */
const UNTRUSTED = new Set([
  'CERT_CHAIN_TOO_LONG',
  'CERT_HAS_EXPIRED',
  'CERT_NOT_YET_VALID',
  'CERT_REJECTED',
  'CERT_REVOKED',
  'CERT_SIGNATURE_FAILURE',
  'CERT_UNTRUSTED',
  'DEPTH_ZERO_SELF_SIGNED_CERT',
  'ERR_TLS_CERT_ALTNAME_INVALID',
  'HOSTNAME_MISMATCH',
  'INVALID_CA',
  'INVALID_PURPOSE',
  'PATH_LENGTH_EXCEEDED',
  'SELF_SIGNED_CERT_IN_CHAIN',
  'UNABLE_TO_GET_ISSUER_CERT',
  'UNABLE_TO_GET_ISSUER_CERT_LOCALLY',
  'UNABLE_TO_VERIFY_LEAF_SIGNATURE',
])

const REASONS = dictionary<NotConnectedReason>({
  EAI_AGAIN: 'dns',
  ECONNREFUSED: 'refused',
  ECONNRESET: 'reset',
  EADDRNOTAVAIL: 'unreachable',
  EHOSTDOWN: 'unreachable',
  EHOSTUNREACH: 'unreachable',
  EINVAL: 'unreachable',
  ENETDOWN: 'unreachable',
  ENETUNREACH: 'unreachable',
  ENODATA: 'dns',
  ENOTFOUND: 'dns',
  EPIPE: 'reset',
  EPROTO: 'tls',
  ETIMEDOUT: 'timeout',
})

function dialProblem(error: NodeJS.ErrnoException & {errors?: NodeJS.ErrnoException[]}): DialProblem {
  // If all addresses of a name fail, Node throws an AggregateError; use the code of the first one.
  const code = error.code ?? error.errors?.[0]?.code ?? 'UNKNOWN'
  if (UNTRUSTED.has(code)) return {kind: 'certificate-untrusted', code}
  const reason = REASONS[code] ?? (/^ERR_(SSL|TLS)/.test(code) ? 'tls' : 'other')
  return {kind: 'not-connected', reason, code}
}
