import path from 'node:path'
import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {resolveSecret} from '../../../config/resolve-secret.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {normalizeFingerprint} from '../../../domain/text/fingerprint.js'
import {parseIp} from '../../../domain/text/ip-address.js'
import type {Secret} from '../../../domain/text/secret.js'
import {validName} from '../../core/settings/known-guest.js'
import type {EsxiLogin} from '../host-kind.js'
import {esxiHostname, esxiUrl, type EsxiHost} from './settings.js'

export interface EsxiFlags {
  readonly 'esxi-fingerprint'?: readonly string[] | undefined
  readonly 'esxi-password-file'?: string | undefined
}

interface Setup {
  readonly environment: AppEnvironment
  readonly flags: EsxiFlags
  /** The ESXi hosts in the config file. `esxiLogin` appends new hosts to this list. */
  readonly hosts: EsxiHost[]
  readonly prompt: {
    readonly possible: boolean
    confirm(question: string, flag: string): ResultAsync<boolean, Failure>
    secret(question: string, flag: string): ResultAsync<Secret, Failure>
  }
  readonly signal: AbortSignal
  /** Saves a secret in a new private file, and returns its path. */
  keepSecret(name: string, value: string): string
  note(text: string): void
}

/**
 * Returns the login to an ESXi host. For a new host, the user has to accept its certificate before the password is
 * read. Fails with `usage` for an invalid address or a missing password, with `certificate-untrusted` or
 * `certificate-changed` if the certificate is not accepted, and with the failure of the connection.
 * @param target `[USER@]ADDRESS`, or the name of a host in the config file
 */
export function esxiLogin(target: string, setup: Setup): ResultAsync<EsxiLogin, Failure> {
  const {environment, flags, hosts, prompt, signal} = setup
  const [, user = 'root', address = ''] = /^(?:(.+)@)?([^@]*)$/.exec(target) ?? []
  return safeTry(async function* () {
    const known = hosts.find((host) => host.address === address || host.name === address)
    if (known !== undefined) return ok({host: known, declare: () => undefined})
    if (esxiUrl(address) === null || user.includes(':')) {
      return fail('usage', '--host: the address of the ESXi host is invalid', {hint: 'Use esxi:[USER@]HOST[:PORT]'})
    }

    const fingerprint = yield* acceptedFingerprint(address, setup)
    const given = flags['esxi-password-file']
    const file = given === undefined ? undefined : path.resolve(environment.cwd, given)
    const password = yield* file === undefined
      ? prompt.secret(`Password of ${user} at ${address}:`, '--esxi-password-file')
      : resolveSecret({kind: 'file', path: file}, {env: environment.env, uid: environment.uid, signal})
    const name = unusedName(address, hosts)
    const host = {name, address, user, fingerprint, password: () => okAsync(password)}
    hosts.push(host)
    const declare: EsxiLogin['declare'] = () => {
      const secretName = validName(`esxi-${user}-${address}`, 'esxi')
      const passwordFile = file ?? setup.keepSecret(secretName, password.reveal())
      return {section: 'esxi_hosts', entry: {name, address, user, password_file: passwordFile, fingerprint}}
    }

    return ok({host, declare})
  })
}

/**
 * Asks the user to trust an ESXi host's certificate, and returns its fingerprint. `--yes` does not skip this question,
 * because the root password is sent to that host.
 */
function acceptedFingerprint(address: string, {flags, note, prompt, signal}: Setup): ResultAsync<string, Failure> {
  const expected = flags['esxi-fingerprint'] ?? []
  return safeTry(async function* () {
    const invalid = expected.find((text) => normalizeFingerprint(text) === undefined)
    if (invalid !== undefined) return fail('usage', `--esxi-fingerprint: "${invalid}" is not a SHA-256 fingerprint`)

    const {fingerprintAt} = await import('./api/http.js')
    const actual = yield* fingerprintAt(address, signal)
    if (expected.some((text) => normalizeFingerprint(text) === actual)) return ok(actual)

    const found = `the certificate of ${address} has the SHA-256 fingerprint ${actual}`
    const compare = 'Compare the fingerprint with the one on the ESXi console, under View Support Information'
    if (expected.length > 0) {
      return fail('certificate-changed', `${found}, which does not match --esxi-fingerprint`, {hint: compare})
    }

    if (!prompt.possible) {
      return fail('certificate-untrusted', found, {hint: `${compare}. Then add: --esxi-fingerprint ${actual}`})
    }

    note(`${found}\n${compare}`)
    const isTrusted = yield* prompt.confirm('Trust this certificate?', '--esxi-fingerprint')
    return isTrusted ? ok(actual) : fail('certificate-untrusted', `the certificate of ${address} was not accepted`)
  })
}

function unusedName(address: string, hosts: readonly EsxiHost[]): string {
  const hostname = esxiHostname({address})
  const plain = parseIp(hostname) === undefined ? validName(hostname.split('.')[0]!, 'esxi') : 'esxi'
  let name = plain
  for (let count = 2; hosts.some((host) => host.name === name); count++) name = `${plain}-${count}`
  return name
}
