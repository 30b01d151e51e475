import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {AddressSource} from '../../domain/guest/address.js'
import {HOST_KEY_FILES, instanceOf, parseHostKey, type GuestInstance} from '../../domain/guest-config/host-keys.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {isAgentSilent} from './wait-checks.js'

export interface HostKeys {
  readonly instance: GuestInstance
  /** Each is `TYPE VALUE`. Empty for a container, and if the agent or the login may not read the keys. */
  readonly keys: readonly string[]
}

const TIMEOUT_MS = 15_000

/** Reads the SSH host keys of guests through the API, which an impostor on the guests' network cannot answer. */
export class HostKeyService extends Service {
  /**
   * Fails only if the guest's configuration cannot be read.
   * @param addressSource the agent is asked only if it has just reported the address, because a silent one takes seconds
   * @param timeoutMs time limit for each request to the agent
   */
  read(guest: GuestRef, addressSource: AddressSource, timeoutMs = TIMEOUT_MS): ResultAsync<HostKeys, Failure> {
    return this.guests.config(guest, {current: true}).map(async (config) => ({
      instance: instanceOf(guest, config),
      keys: addressSource === 'agent' ? await this.askAgent(guest, timeoutMs) : [],
    }))
  }

  private async askAgent(vm: GuestRef, timeoutMs: number): Promise<string[]> {
    const keys: string[] = []
    for (const file of HOST_KEY_FILES) {
      const read = await within(this.pve.repository(AgentRepository).readFile(vm, file), timeoutMs)
      if (read.isErr() && (isAgentSilent(read.error) || ['permission', 'timeout'].includes(read.error.kind))) break
      const key = read.map(({bytes}) => parseHostKey(new TextDecoder().decode(bytes))).unwrapOr(undefined)
      if (key !== undefined) keys.push(key)
    }

    return keys
  }
}
