import {ResultAsync} from 'neverthrow'
import tls from 'node:tls'

import {dictionary} from '../domain/dictionary.js'
import {normalizeEndpoint} from '../domain/text/fingerprint.js'
import {failure, type Failure} from '../domain/failure.js'
import {addressOf, dial, DialError} from './tls.js'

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

/**
 * Reads the certificate of a server, so that a user can check it. The connection is closed after the handshake, so
 * neither a request nor credentials are sent.
 * Fails with `usage` for an invalid URL, `unreachable` if the handshake fails, or `interrupted`.
 * @param url `https://host[:port]`; the default port is 8006
 * @param timeoutMs time limit for each of up to two handshakes; default: 5000
 */
export function probeCertificate(
  url: string,
  {timeoutMs = 5000, signal}: {timeoutMs?: number; signal?: AbortSignal} = {},
): ResultAsync<ServerCertificate, Failure> {
  return ResultAsync.fromPromise(probe(url, timeoutMs, signal), (error) => asFailure(error, url))
}

async function probe(given: string, timeoutMs: number, signal: AbortSignal | undefined): Promise<ServerCertificate> {
  const url = normalizeEndpoint(given)
  if (url === undefined) throw new InvalidAddress()
  const {certificate, authorized} = await handshake(url, timeoutMs, signal)
  return {
    url,
    fingerprint256: certificate.fingerprint256,
    subject: oneLine(certificate.subject),
    issuer: oneLine(certificate.issuer),
    names: certificate.subjectAltName?.split(', ') ?? [],
    validFrom: new Date(certificate.validFrom).toISOString(),
    validTo: new Date(certificate.validTo).toISOString(),
    trustedBySystem: authorized,
  }
}

type PeerCertificate = NonNullable<ReturnType<tls.TLSSocket['getPeerX509Certificate']>>

/** Performs a TLS handshake that accepts any certificate, and reports whether the system trusts it. */
function handshake(
  url: string,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<{certificate: PeerCertificate; authorized: boolean}> {
  return new Promise((resolve, reject) => {
    const onAbort = (): void => {
      socket.destroy()
      reject(new Aborted())
    }
    const socket = dial(url, {kind: 'any'}, timeoutMs, (error, ready) => {
      signal?.removeEventListener('abort', onAbort)
      const certificate = ready?.getPeerX509Certificate()
      ready?.destroy()
      if (error) reject(error)
      else if (!ready || !certificate)
        reject(new DialError({kind: 'not-connected', reason: 'tls', code: 'NO_CERTIFICATE'}))
      else
        resolve({
          certificate,
          authorized:
            ready.authorized &&
            tls.checkServerIdentity(addressOf(url).host, certificate.toLegacyObject()) === undefined,
        })
    })
    signal?.addEventListener('abort', onAbort)
    if (signal?.aborted) onAbort()
  })
}

class InvalidAddress extends Error {}
class Aborted extends Error {}

function oneLine(name: string): string {
  return name.split('\n').join(', ')
}

function asFailure(error: unknown, url: string): Failure {
  if (error instanceof InvalidAddress) {
    return failure('usage', `invalid URL "${url}"`, {
      hint: 'Use e.g. https://pve1.example.com:8006',
    })
  }

  if (error instanceof Aborted) return failure('interrupted', `Interrupted while fetching the certificate of ${url}`)
  if (!(error instanceof DialError)) throw error
  const {problem} = error
  const reason = problem.kind === 'not-connected' ? problem.reason : problem.kind
  const code = 'code' in problem && problem.code !== undefined ? ` (${problem.code})` : ''
  return failure('unreachable', `Cannot fetch the certificate of ${url}: ${WORDS[reason] ?? 'no connection'}${code}`, {
    hint: 'Check the name, the port (8006 for Proxmox VE) and the network',
    details: {endpoint: url, reason},
  })
}

const WORDS = dictionary<string>({
  dns: 'host name not found',
  refused: 'the connection was refused',
  timeout: 'timed out',
  tls: 'the server does not use TLS',
  unreachable: 'host unreachable',
})
