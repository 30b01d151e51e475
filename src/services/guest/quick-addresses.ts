import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {reportedOrConfigured, type GuestAddress} from '../../domain/guest/address.js'
import {hasAgent} from '../../domain/restore-test/boot-watch.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'
import {addressFields, AddressService, type GuestWithAddresses} from './addresses.js'

const PATIENCE_MS = 2000

/** The questions to one node. They all end when one guest takes too long, so that hanging agents do not add up. */
interface NodeRound {
  readonly controller: AbortController
  readonly ended: Promise<undefined>
}

/** Finds the addresses for a list that must not wait for guest agents. */
export class QuickAddresses extends Service {
  private readonly rounds = new Map<string, NodeRound>()

  /** Adds the addresses of running guests. Those that cannot be read in time, or at all, are absent. */
  async addTo(guests: readonly Guest[]): Promise<GuestWithAddresses[]> {
    const limit = new NodeLimit()
    // Containers come first, because their node answers for them.
    const running = guests
      .filter(({status}) => status === 'running')
      .toSorted((a, b) => a.type.localeCompare(b.type, 'en'))
    const found = await Promise.all(running.map((guest) => limit.run(guest.node, () => this.addressesOf(guest))))

    const byGuest = new Map(running.map((guest, index) => [guest, found[index]]))
    return guests.map((guest) => ({...guest, ...addressFields(byGuest.get(guest) ?? [])}))
  }

  private async addressesOf(guest: Guest): Promise<GuestAddress[]> {
    const {controller, ended} = this.rounds.getOrInsertComputed(guest.node, newRound)
    const inTime = async <T>(request: () => ResultAsync<T, Failure>) =>
      controller.signal.aborted ? undefined : Promise.race([request().unwrapOr(undefined), ended])

    const timer = setTimeout(() => controller.abort(), PATIENCE_MS)
    const config = (await inTime(() => this.guests.config(guest, {current: true}))) ?? {}
    const canReport = guest.type === 'lxc' || hasAgent(config)
    const reported = canReport ? await inTime(() => this.pve.service(AddressService).ask(guest)) : undefined
    clearTimeout(timer)
    return reportedOrConfigured(guest.type, config, reported)
  }
}

function newRound(): NodeRound {
  const controller = new AbortController()
  return {
    controller,
    ended: new Promise((resolve) => controller.signal.addEventListener('abort', () => resolve(undefined))),
  }
}
