import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {ContextSettings, Login, TrustSetting} from '../../config/configuration.js'
import type {NewLogin} from '../../config/contexts.js'
import {fail, failAsync, failure, type Failure} from '../../domain/failure.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {FINGERPRINT_COMMAND, normalizeEndpoint, normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {formatTime} from '../../domain/time/format.js'
import {probeCertificate, type ServerCertificate} from '../../proxmox/fingerprint.js'
import type {ProxySettings} from '../../proxmox/settings.js'
import type {Prompt} from '../terminal/prompt.js'

export interface KnownContexts {
  /** The user's contexts at this address. */
  readonly contexts: readonly ContextSettings[]
  /** Those that this login may renew. Their secrets will be sent to the server once it is trusted. */
  readonly renewable: readonly ContextSettings[]
}

interface TrustRequest extends KnownContexts {
  readonly url: string
  readonly fingerprint?: string | undefined
  /** Absolute path of a file with trusted CAs. */
  readonly caFile?: string | undefined
  readonly proxy?: ProxySettings | undefined
  readonly prompt: Prompt
  readonly signal: AbortSignal
  /** Shows the certificate to the user, who decides whether to trust it. */
  show(lines: readonly Prose[]): void
}

/** The normalized address, or a usage failure. */
export function endpointOf(url: string): ResultAsync<string, Failure> {
  const endpoint = normalizeEndpoint(url)
  return endpoint === undefined
    ? failAsync('usage', `invalid URL "${url}"`, {
        hint: 'example: https://pve1.lan:8006',
      })
    : okAsync(endpoint)
}

/** Default name of a context: the host without its domain, or the IP address. */
export function contextNameOf(endpoint: string): string {
  const {hostname} = new URL(endpoint)
  if (/^[\d.]+$/.test(hostname)) return hostname

  const label = hostname.split('.')[0] ?? ''
  return /^[a-z\d][\w-]*$/i.test(label) ? label : 'pve'
}

/**
 * Chooses how to verify the server before anything is sent: a CA file, a given fingerprint, the system's CAs, or a
 * fingerprint that the user confirms. Fails with `usage` for an invalid fingerprint, with `certificate-changed` if it
 * does not match, and with `refused` if the user declines. Failures of the connection and the prompt are passed on.
 */
export function decideTrust(request: TrustRequest): ResultAsync<TrustSetting, Failure> {
  if (request.caFile !== undefined) return okAsync({kind: 'ca', file: request.caFile})

  const given = request.fingerprint === undefined ? undefined : normalizeFingerprint(request.fingerprint)
  if (request.fingerprint !== undefined && given === undefined) {
    return failAsync('usage', '--fingerprint: invalid SHA-256 fingerprint', {hint: 'use 32 hex bytes: AA:BB:…'})
  }

  return safeTry(async function* () {
    const certificate = yield* probeCertificate(request.url, {proxy: request.proxy, signal: request.signal})
    const shown = certificate.fingerprint256
    const pin: TrustSetting = {kind: 'pin', fingerprint: shown}
    if (given !== undefined) {
      return given === shown ? ok(pin) : err(mismatch(request.url, given, shown))
    }

    // A public CA must not overrule the fingerprint or CA that the user has chosen for this address.
    const stricter = request.contexts.filter(
      ({trust}) => trust.kind === 'ca' || (trust.kind === 'pin' && trust.fingerprint !== shown),
    )
    if (certificate.trustedBySystem && stricter.length === 0) return ok<TrustSetting>({kind: 'system'})

    request.show(certificateLines(certificate))
    const names = stricter.filter((context) => request.renewable.includes(context)).map(({name}) => name)
    if (names.length > 0) {
      request.show([`If you trust it, this server can receive the saved logins of: ${names.join(', ')}`])
    }

    const isTrusted = yield* request.prompt.confirm(
      'Trust this certificate?',
      prose`--fingerprint ${shown}, after you have compared it on the node: ${FINGERPRINT_COMMAND}`,
    )
    if (!isTrusted) return fail('refused', 'cancelled: certificate not trusted, nothing was sent to the server')
    return ok(pin)
  })
}

function certificateLines(certificate: ServerCertificate): Prose[] {
  const mayHaveOwnCa =
    certificate.issuer !== certificate.subject && !certificate.issuer.includes('PVE Cluster Manager CA')
  return [
    `${certificate.url} uses a certificate that is not trusted on this machine:`,
    `  SHA-256 fingerprint  ${certificate.fingerprint256}`,
    `  subject              ${certificate.subject}`,
    `  issuer               ${certificate.issuer}`,
    `  valid                ${formatTime(certificate.validFrom)} to ${formatTime(certificate.validTo)}`,
    prose`To compare the fingerprint, run on the node: ${FINGERPRINT_COMMAND}`,
    ...(mayHaveOwnCa ? ['If your own CA signed it, use --ca-file FILE, which also trusts its renewals.'] : []),
  ]
}

function mismatch(url: string, expected: string, actual: string): Failure {
  return failure('certificate-changed', `the certificate of ${url} does not match --fingerprint; nothing was sent`, {
    hint: prose`expected ${expected}, got ${actual}; to compare it, run on the node: ${FINGERPRINT_COMMAND}`,
    details: {endpoint: url, expected, actual},
  })
}

/** An unsaved context, to test a login. */
export function provisionalContext(
  name: string,
  endpoint: string,
  trust: TrustSetting,
  login: NewLogin,
): ContextSettings {
  return {name, endpoints: [endpoint], trust, login: login as Login, defaults: {}, nodes: {}}
}
