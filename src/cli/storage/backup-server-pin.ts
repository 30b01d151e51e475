import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {formatTime} from '../../domain/time/format.js'
import {probeCertificate} from '../../proxmox/fingerprint.js'
import type {Prompt} from '../terminal/prompt.js'

const COMPARE = 'Compare it on the server: proxmox-backup-manager cert info'

/**
 * Shows the certificate of a Proxmox Backup Server, and returns its fingerprint after the user has confirmed it;
 * undefined if a public CA signed it. Fails with `refused` if the user declines. Failures of the connection
 * and the prompt are passed on.
 */
export function backupServerPin(
  server: string,
  port: number,
  {prompt, show, signal}: {readonly prompt: Prompt; readonly signal: AbortSignal; show(line: string): void},
): ResultAsync<string | undefined, Failure> {
  const host = server.includes(':') ? `[${server}]` : server
  return safeTry(async function* () {
    const certificate = yield* probeCertificate(`https://${host}:${port}`, {publicOnly: true, signal}).mapErr(
      (failed) =>
        failure(failed.kind, `cannot read the certificate of the backup server: ${failed.message}`, {
          hint: 'If this machine cannot reach the server, use --fingerprint (see: proxmox-backup-manager cert info) or --trusted-certificate',
          details: {server, port},
        }),
    )
    if (certificate.trustedBySystem) return ok(undefined)

    const {fingerprint256, issuer, subject, url, validTo} = certificate
    show(`${url} uses a certificate that no public CA has signed:`)
    show(`  SHA-256 fingerprint  ${fingerprint256}`)
    show(`  subject              ${subject}`)
    show(`  issuer               ${issuer}`)
    show(`  valid to             ${formatTime(validTo)}`)

    const isConfirmed = yield* prompt.confirm(
      'Is this the certificate of your backup server?',
      `--fingerprint ${fingerprint256}, once you have compared it`,
    )
    if (!isConfirmed) return fail('refused', 'cancelled: the certificate was not confirmed', {hint: COMPARE})
    return ok(fingerprint256)
  })
}
