import {ok, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../domain/compact.js'
import {fail, type Failure} from '../../domain/failure.js'
import {
  addressDoubt,
  HOST_KEY_FILES,
  includesAddress,
  instanceOf,
  parseHostKey,
  type GuestInstance,
} from '../../domain/guest-config/host-keys.js'
import {parseNics, type GuestAddress} from '../../domain/guest/address.js'
import type {SshSettings} from '../../domain/shell/ssh-command.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import type {Pve} from '../../repositories/pve.js'
import {within} from '../operation/within.js'
import {Service} from '../service.js'
import {isAgentSilent} from './wait-checks.js'

export interface HostKeys {
  readonly instance: GuestInstance
  /** Each is `TYPE VALUE`. Empty for a container, and if the agent or the login may not read the keys. */
  readonly keys: readonly string[]
}

/** The guest's address may be that of another machine, so only the user's own known_hosts files may vouch for it. */
export interface DoubtfulAddress {
  readonly doubt: string
}

const TIMEOUT_MS = 15_000

/** Reads the SSH host keys of guests through the API, which an impostor on the guests' network cannot answer. */
export class HostKeyService extends Service {
  #nodeAddresses: PromiseLike<string[]> | undefined

  constructor(
    pve: Pve,
    private readonly settings: SshSettings = {},
  ) {
    super(pve)
  }

  /**
   * Fails only if the guest's configuration cannot be read.
   * @param target the address that ssh will use. The agent is asked only if it has just reported it, because a silent
   * one takes seconds.
   * @param timeoutMs time limit for each request to the agent
   */
  read(
    guest: GuestRef,
    {address, source}: Pick<GuestAddress, 'address' | 'source'>,
    timeoutMs = TIMEOUT_MS,
  ): ResultAsync<DoubtfulAddress | HostKeys, Failure> {
    return this.guests.config(guest, {current: true}).map(async (config) => {
      const doubt = addressDoubt(address, parseNics(guest.type, config), await this.nodeAddresses())
      if (doubt !== undefined) return {doubt: `${doubt}, so only your own known_hosts files apply to ${address}`}
      return {
        instance: instanceOf(guest, config),
        keys: source === 'agent' ? await this.askAgent(guest, timeoutMs) : [],
      }
    })
  }

  /**
   * Fails with `refused` for the address of a node. Whoever uses a jump host may log in to the nodes and knows their
   * keys, so a command for the guest would run there without a question.
   */
  async checkJumpTarget(guestName: string, address: string): Promise<Result<void, Failure>> {
    if (!includesAddress(await this.nodeAddresses(), address)) return ok()
    return fail('refused', `${guestName} reports ${address}, which is the address of a node`, {
      hint: "Correct the guest's network, or choose another of its addresses with --cidr",
    })
  }

  /** A login without Sys.Audit on `/` only knows the addresses that it connects to. */
  private nodeAddresses(): PromiseLike<string[]> {
    this.#nodeAddresses ??= this.cluster
      .status()
      .map(({members}) => compact(members.map(({ip}) => ip)))
      .unwrapOr([])
      .then(async (reported) => {
        const endpoints = this.pve.connection.endpoints.list()
        const hosts = [
          ...Object.values(this.settings.hosts ?? {}),
          ...endpoints.map(({url}) => new URL(url).hostname.replaceAll(/[[\]]/g, '')),
        ]
        const resolved = await Promise.all(hosts.map((host) => this.pve.externalNetwork.resolve(host)))
        return [...reported, ...resolved.flat()]
      })
    return this.#nodeAddresses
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
