import type {Result} from 'neverthrow'
import {failure, type Failure} from '../failure.js'
import {homelab, prose} from '../text/advice.js'
import {isLoopback, parseIp} from '../text/ip-address.js'

/** Maximum size of the input of a simulated command, in bytes. Its encoded form must fit into one API request. */
export const MAX_SIMULATED_INPUT = 256 * 1024

export interface RemoteCommand {
  /** Name or address, without the user. */
  readonly host: string
  readonly words: readonly string[]
  /** Only read if the command needs input, because a terminal or an open pipe would never end. */
  readonly input?: AsyncIterable<Uint8Array | string> | Iterable<string> | undefined
}

export interface RemoteResult {
  /** 255 if the host is unreachable, as for ssh. */
  readonly exitCode: number
  readonly stdout: Uint8Array
  readonly stderr: Uint8Array
}

/**
 * Replaces SSH and network connections while the cluster is a simulator. The addresses of its nodes are those of this machine, and
 * the addresses of its guests may belong to real machines in the local network.
 */
export interface SimulatedHosts {
  /** Runs a command on a simulated host. Fails with `not-supported` for a host or a command that is not simulated. */
  run(command: RemoteCommand): Promise<Result<RemoteResult, Failure>>
  /**
   * Checks whether a host accepts connections.
   * @returns `not-supported` for a host that is not simulated
   */
  answers(host: string): Promise<Result<boolean, Failure>>
}

/** True for `localhost` and loopback addresses, with or without IPv6 brackets. */
export function isLoopbackHost(host: string): boolean {
  const ip = parseIp(host.replace(/^\[|\]$/g, ''))
  return ip === undefined ? host === 'localhost' : isLoopback(ip)
}

/**
 * Returns the failure for an action that the simulator does not support.
 * @param action completes "the simulator cannot …"
 */
export function notSimulated(
  action: string,
  hint = prose`Use a real cluster for this: ${homelab`context list`}`,
): Failure {
  return failure('not-supported', `the simulator cannot ${action}`, {hint, details: {reason: 'not-simulated'}})
}
