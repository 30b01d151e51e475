import path from 'node:path'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {runProcess} from '../../../cli/process/run.js'
import type {Runtime} from '../../../cli/process/runtime.js'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {knownHostName, knownHostsFiles} from '../../../domain/guest-config/host-keys.js'
import {sshArguments, type SshEndpoint, type SshTarget} from '../../../domain/shell/ssh-command.js'
import {parseIp} from '../../../domain/text/ip-address.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import {isPublic} from '../../core/settings/health-check.js'
import type {DeployedContainer} from './container.js'

/** Matches a line of known_hosts: its marker, the host names or their hash, and the key. */
const KNOWN_KEY = /^(?:(@cert-authority|@revoked)\s+)?[^#@\s]\S*\s+((?:ssh|ecdsa)-[\w@.-]+\s+[\w+/=]+)/

/** The arguments of ssh, after the host, that start an SFTP session. Without input, it ends with exit code 0. */
export const START_SFTP = ['-s', 'sftp']

/**
 * True if a host name or address belongs to the home network, so that the host sees the container's own address.
 * Tailscale uses the range of carrier-grade NAT, and its hosts see the address of a subnet router instead.
 */
export function isAtHome(host: string): boolean {
  return !isPublic(host) && parseIp(host)?.value.range() !== 'carrierGradeNat'
}

/**
 * Returns the keys that this machine's known_hosts files have for a server, as lines for the container's known_hosts.
 * It never contacts the server. Fails with `not-supported` if ssh-keygen is not installed.
 * @param settings the output of `ssh -G` for the server
 * @param home the folder that `~` stands for
 */
export function trustedHostKeys(
  endpoint: SshEndpoint,
  settings: string,
  runtime: Runtime,
  home: string,
): ResultAsync<string[], Failure> {
  const alias = /^hostkeyalias (\S+)/m.exec(settings)?.[1]
  const address = knownHostName(endpoint)
  // Like ssh, fall back to the entry without a port.
  const names = alias === undefined ? new Set([address, endpoint.host]) : [alias]
  const files = knownHostsFiles(settings).map((file) => (file.startsWith('~/') ? path.join(home, file.slice(2)) : file))
  return safeTry(async function* () {
    const keys: string[] = []
    for (const name of names) {
      for (const file of files) {
        const found = yield* findKnownKeys(name, file, runtime)
        for (const [, marker, key] of found) keys.push(compact([marker, address, key]).join(' '))
      }

      if (keys.some((line) => !line.startsWith('@revoked'))) return ok(keys)
    }

    return ok([])
  })
}

/** Uses ssh-keygen, because it also finds hashed names and patterns. */
function findKnownKeys(name: string, file: string, runtime: Runtime): ResultAsync<RegExpExecArray[], Failure> {
  return runProcess(runtime, {
    program: 'ssh-keygen',
    args: ['-F', name, '-f', file],
    missing: 'Install OpenSSH',
    stdin: 'none',
    stdout: 'keep',
    stderr: 'keep',
  }).map(({stdout}) => {
    const lines = trimmedLines(Buffer.from(stdout).toString('utf8'))
    return compact(lines.map((line) => KNOWN_KEY.exec(line) ?? undefined))
  })
}

/**
 * Starts an SFTP session from the container, with its own key. Returns why that failed, or undefined if it worked.
 * Fails with `interrupted`, or if this machine cannot start ssh.
 */
export function sftpObstacle(
  inside: DeployedContainer,
  {host, port}: SshTarget,
): ResultAsync<string | undefined, Failure> {
  const words = sshArguments({host, ...defined({port})}, {batch: true, more: START_SFTP})
  // Exit code 255 would look like a failed connection to the container's node.
  const script = 'timeout 60 ssh "$@" </dev/null || exit 1'
  return inside
    .runWithWords('log in over SFTP', script, words)
    .map(() => undefined)
    .orElse((failed) => (failed.kind === 'conflict' ? okAsync(failed.message) : err(failed)))
}
