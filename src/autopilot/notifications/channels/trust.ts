import fs from 'node:fs'
import type {Socket} from 'node:net'
import type {ConnectionOptions, TLSSocket} from 'node:tls'
import * as z from 'zod/mini'
import {optional} from '../../../domain/described.js'
import {normalizeFingerprint} from '../../../domain/text/fingerprint.js'
import {path} from '../../core/settings/fields.js'

/** Channel settings for a notification server with a self-signed certificate or a private certificate authority. */
export const trustSettings = {
  fingerprint: optional(
    z.string().check(z.refine((value) => normalizeFingerprint(value) !== undefined)),
    'SHA-256 fingerprint of the TLS certificate of the server. Set `fingerprint` to trust a notification server with a self-signed certificate.',
  ),
  ca_file: optional(path, 'PEM file with the certificate authority that signed the TLS certificate of the server.'),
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
 */
export function tlsOptions({ca_file: file}: ChannelTrust): ConnectionOptions {
  return {rejectUnauthorized: false, ...(file !== undefined && {ca: fs.readFileSync(file)})}
}

/** Returns the reason why a server's TLS certificate is not trusted, or undefined if the certificate is trusted. */
export function certificateError(
  socket: Socket | TLSSocket | undefined,
  {fingerprint, isOpen = false}: ChannelTrust,
): string | undefined {
  if (isOpen && fingerprint === undefined) return undefined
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
