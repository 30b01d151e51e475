import fs from 'node:fs'
import type {Socket} from 'node:net'
import type {ConnectionOptions, TLSSocket} from 'node:tls'
import * as z from 'zod/mini'
import {normalizeFingerprint} from '../../domain/text/fingerprint.js'
import {optional} from '../../domain/described.js'
import {path} from '../settings/fields.js'

/** Settings for a server at home, whose certificate no public authority has signed. */
export const trustSettings = {
  fingerprint: optional(
    z.string().check(z.refine((value) => normalizeFingerprint(value) !== undefined)),
    'SHA-256 fingerprint of the TLS certificate of the server. Set `fingerprint` to trust a notification server with a self-signed certificate.',
  ),
  ca_file: optional(path, 'PEM file with the certificate authority that signed the TLS certificate of the server.'),
}

export interface Trust {
  readonly fingerprint?: string | undefined
  readonly ca_file?: string | undefined
  /** Accepts any certificate, because nothing secret is sent. */
  readonly isOpen?: boolean
}

/** Returns options with which every connection is made. Afterwards, `distrust` decides whether anything is sent. */
export function tlsOptions({ca_file: file}: Trust): ConnectionOptions {
  return {rejectUnauthorized: false, ...(file !== undefined && {ca: fs.readFileSync(file)})}
}

/** Returns why nothing may be sent to a server; undefined if its certificate is trusted. */
export function distrust(
  socket: Socket | TLSSocket | undefined,
  {fingerprint, isOpen = false}: Trust,
): string | undefined {
  if (isOpen && fingerprint === undefined) return undefined
  if (socket === undefined || !('getPeerCertificate' in socket)) return 'the server offers no encryption'
  const actual = socket.getPeerCertificate().fingerprint256
  if (fingerprint !== undefined) {
    return actual === normalizeFingerprint(fingerprint)
      ? undefined
      : `the server has another certificate than the expected one. If you have changed it, set fingerprint: ${actual}`
  }

  return socket.authorized
    ? undefined
    : `the certificate of the server is not trusted (${String(socket.authorizationError)}). If it is yours, set fingerprint: ${actual}`
}

/** The certificate of a server is not trusted, so nothing was sent. */
export class Distrust extends Error {}

/**
 * Connects to the server of a URL and verifies its certificate, without sending anything. The signal closes the socket.
 * @throws `Distrust`, or the error of the socket
 */
export async function connected({hostname, port, protocol}: URL, trust: Trust, signal: AbortSignal): Promise<Socket> {
  const [net, tls] = await Promise.all([import('node:net'), import('node:tls')])
  const host = hostname.replaceAll(/^\[|\]$/g, '')
  const isSecure = protocol === 'https:'
  const at = {host, port: port === '' ? (isSecure ? 443 : 80) : Number(port)}
  return new Promise((resolve, reject) => {
    const socket = isSecure
      ? tls.connect({...at, ...tlsOptions(trust), ...(net.isIP(host) === 0 && {servername: host})})
      : net.connect(at)
    signal.addEventListener('abort', () => socket.destroy(signal.reason as Error), {once: true})
    socket.once('error', reject)
    socket.once(isSecure ? 'secureConnect' : 'connect', () => {
      const problem = isSecure ? distrust(socket, trust) : undefined
      if (problem === undefined) return resolve(socket)
      socket.destroy()
      reject(new Distrust(problem))
    })
  })
}
