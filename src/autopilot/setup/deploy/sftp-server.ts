import {err, okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import {sshArguments, type SshTarget} from '../../../domain/shell/ssh-command.js'
import {parseIp} from '../../../domain/text/ip-address.js'
import {isPublic} from '../../core/settings/health-check.js'
import type {DeployedContainer} from './container.js'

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
