import {createPrivateKey, X509Certificate} from 'node:crypto'
import fs from 'node:fs'
import {isIP} from 'node:net'
import path from 'node:path'
import {ok, Result} from 'neverthrow'
import type {AppEnvironment} from '../../config/locations.js'
import {readText} from '../../config/read-text.js'
import {replaceFile} from '../../config/replace-file.js'
import {selfSignedCertificate, type Certificate} from '../../domain/access/certificate.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {readPrivateFile} from '../server/dashboard/access/credentials.js'
import {listenAddressOf, CERTIFICATE_FILE, reachableHosts, type ServeFlags} from './serve.js'

const KEY_FILE = 'dashboard-key.pem'
/** The self-signed certificate is long-lived, because clients pin it and must be reconfigured after each renewal. */
const VALID_DAYS = 3650

interface TlsOptions extends Pick<AppEnvironment, 'cwd' | 'uid' | 'unique'> {
  /** Path of the autopilot's state folder. */
  readonly folder: string
  readonly now: number
  onUnsaved(problem: string): void
}

/** Returns the certificate for the dashboard. Fails with `usage` if the files of `--tls-cert` and `--tls-key` cannot be used. */
export async function certificateFor(flags: ServeFlags, options: TlsOptions): Promise<Result<Certificate, Failure>> {
  const {'tls-cert': cert, 'tls-key': key} = flags
  if (cert === undefined || key === undefined) return ok(await generatedCertificate(flags, options))
  return readCertificate(path.resolve(options.cwd, cert), path.resolve(options.cwd, key))
}

function readCertificate(certFile: string, keyFile: string): Result<Certificate, Failure> {
  const read = (): Certificate | undefined => pairOf(readText(certFile).unwrapOr(''), readText(keyFile).unwrapOr(''))
  const cannotUseCertificate = `cannot use --tls-cert ${certFile} with --tls-key ${keyFile}`
  const hint = 'Pass a certificate and its unencrypted private key, both in PEM format'
  return Result.fromThrowable(read, (error) =>
    failure('usage', `${cannotUseCertificate}: ${(error as Error).message}`, {hint}),
  )().andThen((pair) =>
    pair === undefined
      ? fail('usage', `${cannotUseCertificate}: the private key does not match the certificate`, {hint})
      : ok(pair),
  )
}

/** Returns the self-signed certificate in the state folder, and creates it if necessary. */
async function generatedCertificate(flags: ServeFlags, options: TlsOptions): Promise<Certificate> {
  const {folder, now, uid, unique} = options
  // Regenerate the TLS certificate only if it lacks a name that the user gave in `--host` or `--listen`. Ignore
  // automatically detected IP addresses, because they can change at every start, for example in Docker.
  const {host} = listenAddressOf(flags.listen)
  const detected = reachableHosts(host, [])
  const required = [...(flags.host ?? []), ...detected.filter((name) => name === host)]
  const [certFile, keyFile] = [path.join(folder, CERTIFICATE_FILE), path.join(folder, KEY_FILE)]
  const read = (): Certificate | undefined =>
    pairOf(fs.readFileSync(certFile, 'utf8'), readPrivateFile(keyFile, uid) ?? '')
  const stored = Result.fromThrowable(read)().unwrapOr(undefined)
  if (stored !== undefined && isValid(stored, required, now)) return stored

  const hosts = [...new Set([...required, ...detected, 'localhost', '127.0.0.1'])]
  const created = await selfSignedCertificate({subject: 'CN=homelab autopilot', hosts, now, days: VALID_DAYS})
  try {
    replaceFile(keyFile, created.key, unique())
    replaceFile(certFile, `${created.cert}\n`, unique())
  } catch (error) {
    options.onUnsaved(
      `cannot save ${certFile}: ${(error as Error).message}. The daemon will create a new certificate at its next start`,
    )
  }

  return created
}

function pairOf(cert: string, key: string): Certificate | undefined {
  const parsed = new X509Certificate(cert)
  return parsed.checkPrivateKey(createPrivateKey(key)) ? {cert, key, fingerprint: parsed.fingerprint256} : undefined
}

function isValid({cert}: Certificate, hosts: readonly string[], now: number): boolean {
  const parsed = new X509Certificate(cert)
  const covers = (host: string): boolean => (isIP(host) ? parsed.checkIP(host) : parsed.checkHost(host)) !== undefined
  return Date.parse(parsed.validTo) > now && hosts.every((host) => covers(host))
}
