import tls from 'node:tls'
import {ResultAsync} from 'neverthrow'
import {failAsync, failure, type Failure} from '../domain/failure.js'
import {normalizeEndpoint} from '../domain/text/fingerprint.js'
import {Dialer} from './dialer.js'
import {describeReason} from './request-error.js'
import type {ProxySettings} from './settings.js'
import {hostAndPort, DialError} from './tls.js'
import {unreachableHint} from './unreachable-hint.js'

/** The certificate of a server that is not trusted yet. */
export interface ServerCertificate {
  /** Normalized URL of the endpoint, with the port. */
  readonly url: string
  /** SHA-256 fingerprint, `AA:BB:…`. */
  readonly fingerprint256: string
  readonly subject: string
  readonly issuer: string
  /** Host names and addresses for which the certificate is valid, e.g. `DNS:pve1` and `IP Address:192.0.2.1`. */
  readonly names: readonly string[]
  /** ISO 8601, UTC. */
  readonly validFrom: string
  readonly validTo: string
  /** Trusted by the system for this host name, so no fingerprint is needed. */
  readonly trustedBySystem: boolean
}

interface ProbeOptions {
  /** Time limit for TCP; default: 5000. */
  readonly timeoutMs?: number
  readonly signal?: AbortSignal
  readonly proxy?: ProxySettings | undefined
  /** True if another machine will verify the certificate, so that the CAs of this one do not count. */
  readonly publicOnly?: boolean
}

/**
 * Reads the certificate of a server, so that a user can check it. The connection is closed after the handshake, so
 * neither a request nor credentials are sent.
 * Fails with `usage` for an invalid URL, `unreachable` if the handshake fails, or `interrupted`.
 * @param url `https://host[:port]`; the default port is 8006
 */
export function probeCertificate(url: string, options: ProbeOptions = {}): ResultAsync<ServerCertificate, Failure> {
  const endpoint = normalizeEndpoint(url)
  if (endpoint === undefined) {
    return failAsync('usage', `invalid URL "${url}"`, {hint: 'Use e.g. https://pve1.example.com:8006'})
  }

  return ResultAsync.fromPromise(probe(endpoint, options), (error) => asFailure(error, endpoint, options.signal))
}

async function probe(
  url: string,
  {proxy, publicOnly = false, signal, timeoutMs = 5000}: ProbeOptions,
): Promise<ServerCertificate> {
  const socket = await new Dialer(timeoutMs, proxy).dial(url, {kind: 'any', publicOnly}, signal)
  const certificate = socket.getPeerX509Certificate()
  socket.destroy()
  if (certificate === undefined) throw new DialError({kind: 'not-connected', reason: 'tls', code: 'NO_CERTIFICATE'})

  const hasOurName = tls.checkServerIdentity(hostAndPort(url).host, certificate.toLegacyObject()) === undefined
  return {
    url,
    fingerprint256: certificate.fingerprint256,
    subject: oneLine(certificate.subject),
    issuer: oneLine(certificate.issuer),
    names: certificate.subjectAltName?.split(', ') ?? [],
    validFrom: new Date(certificate.validFrom).toISOString(),
    validTo: new Date(certificate.validTo).toISOString(),
    trustedBySystem: socket.authorized && hasOurName,
  }
}

function oneLine(name: string): string {
  return name.split('\n').join(', ')
}

function asFailure(error: unknown, endpoint: string, signal: AbortSignal | undefined): Failure {
  if (signal?.aborted) return failure('interrupted', `Interrupted while fetching the certificate of ${endpoint}`)
  if (!(error instanceof DialError)) throw error

  const cause = error.problem.kind === 'not-connected' ? error.problem : ({reason: 'untrusted'} as const)
  const attempt = {endpoint, reason: cause.reason}
  return failure('unreachable', `Cannot fetch the certificate: ${endpoint} ${describeReason(cause)}`, {
    hint: unreachableHint(attempt),
    details: attempt,
  })
}
