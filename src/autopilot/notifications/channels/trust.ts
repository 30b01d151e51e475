import type {Socket} from 'node:net'
import type {ConnectionOptions, TLSSocket} from 'node:tls'
import {ok} from 'neverthrow'
import * as z from 'zod/mini'
import {readCaFile, unverifiedTls, verifiedTls} from '../../../config/network/authorities.js'
import {optional} from '../../../domain/described.js'
import {normalizeFingerprint} from '../../../domain/text/fingerprint.js'
import {caFile} from '../../core/settings/fields.js'

/** Channel settings for a notification server with a self-signed certificate or a private certificate authority. */
export const trustSettings = {
  fingerprint: optional(
    z.string().check(z.refine((value) => normalizeFingerprint(value) !== undefined)),
    'SHA-256 fingerprint of the TLS certificate of the server. Set `fingerprint` to trust a notification server with a self-signed certificate.',
  ),
  ca_file: caFile,
}

export interface ChannelTrust {
  readonly fingerprint?: string | undefined
  readonly ca_file?: string | undefined
  /** True to accept any TLS certificate. Set only if the request contains no credentials. */
  readonly isOpen?: boolean
}

/**
 * Returns TLS options that skip Node's own certificate check. The caller must verify the certificate itself, by calling
 * `certificateError` before it sends data.
 * @throws `UntrustedCertificate` if `ca_file` is unusable
 */
export function tlsOptions(trust: ChannelTrust): ConnectionOptions {
  if (trust.fingerprint !== undefined || acceptsAny(trust)) return unverifiedTls()

  const authorities = trust.ca_file === undefined ? ok(undefined) : readCaFile(trust.ca_file)
  if (authorities.isErr()) throw new UntrustedCertificate(authorities.error.message)
  return {...verifiedTls(authorities.value), rejectUnauthorized: false}
}

/** True if a server needs no trusted certificate. `fingerprint` and `ca_file` always apply. */
export function acceptsAny({ca_file: file, fingerprint, isOpen = false}: ChannelTrust): boolean {
  return isOpen && fingerprint === undefined && file === undefined
}

/** Returns the reason why a server's TLS certificate is not trusted, or undefined if the certificate is trusted. */
export function certificateError(socket: Socket | TLSSocket | undefined, trust: ChannelTrust): string | undefined {
  const {fingerprint} = trust
  if (acceptsAny(trust)) return undefined
  if (socket === undefined || !('getPeerCertificate' in socket)) return 'the server does not support TLS encryption'

  const actual = socket.getPeerCertificate().fingerprint256
  if (fingerprint !== undefined) {
    return actual === normalizeFingerprint(fingerprint)
      ? undefined
      : `the TLS certificate of the server has changed. If you replaced the certificate, set fingerprint: ${actual}`
  }

  return socket.authorized
    ? undefined
    : `the certificate of the server is not trusted (${String(socket.authorizationError)}). To trust this certificate, set fingerprint: ${actual}`
}

/** Thrown if a server's TLS certificate is not trusted. No data has been sent to the server. */
export class UntrustedCertificate extends Error {}

/**
 * Connects to the server of a URL and verifies its certificate, without sending data. Aborting the signal closes the
 * socket.
 * @throws `UntrustedCertificate` for an untrusted certificate, or the socket's error
 */
export async function connectVerified(
  {hostname, port, protocol}: URL,
  trust: ChannelTrust,
  signal: AbortSignal,
): Promise<Socket> {
  const [net, tls] = await Promise.all([import('node:net'), import('node:tls')])
  const host = hostname.replaceAll(/^\[|\]$/g, '')
  const isSecure = protocol === 'https:'
  const defaultPort = isSecure ? 443 : 80
  const at = {host, port: port === '' ? defaultPort : Number(port)}
  return new Promise((resolve, reject) => {
    const socket = isSecure
      ? tls.connect({...at, ...tlsOptions(trust), ...(net.isIP(host) === 0 && {servername: host})})
      : net.connect(at)
    signal.addEventListener('abort', () => socket.destroy(signal.reason as Error), {once: true})
    socket.once('error', reject)
    socket.once(isSecure ? 'secureConnect' : 'connect', () => {
      const problem = isSecure ? certificateError(socket, trust) : undefined
      if (problem === undefined) return resolve(socket)

      socket.destroy()
      reject(new UntrustedCertificate(problem))
    })
  })
}
