import {err, ok, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, commandTopic, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {NameConflicts, fallbackName} from '../lookup/namesakes.js'
import {retryIfLost} from '../operation/repeat.js'
import {uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {GuestFinishService, type FreshGuest} from './finish.js'

/** Resolves name conflicts between guests that are created at the same time. */
export class NameClaim extends Service {
  private readonly configs = this.pve.repository(ConfigRepository)
  private readonly finisher = this.pve.service(GuestFinishService)
  private readonly namesakes = this.pve.service(NameConflicts)

  /**
   * Makes sure that no other guest got the name of a new guest in the meantime. Otherwise the new guest is removed.
   * @param options.keep only renames the new guest
   * @param options.conflicts returns false for a guest that may share the name
   * @returns `already-exists` if another guest has the name
   */
  async settle(
    guest: FreshGuest,
    waitOptions: WaitOptions,
    {conflicts, keep = false}: {conflicts?: ((other: Guest) => boolean) | undefined; keep?: boolean} = {},
  ): Promise<Result<void, Failure>> {
    const other = await this.namesakes.owner(guest, waitOptions.signal, conflicts)
    return other === undefined ? ok(undefined) : err(await this.releaseName(guest, other, keep, waitOptions))
  }

  /** Gives up the name: renames the new guest first, because removing it can take a long time. */
  private async releaseName(
    guest: FreshGuest,
    other: Guest,
    keep: boolean,
    waitOptions: WaitOptions,
  ): Promise<Failure> {
    const {name, node, type, vmid} = guest
    const spare = fallbackName(name, vmid)
    const values = type === 'qemu' ? {name: spare} : {hostname: spare}
    const renamed = await retryIfLost(() =>
      this.configs.change(guest, `rename ${guestLabel(guest)}`, values, {inTask: false}),
    )
    const left = {...guest, name: renamed.isOk() ? spare : name}
    const cause = failure('already-exists', `${guestLabel(other)} on ${other.node} was created at the same time`, {
      details: {names: [name], vmids: [other.vmid]},
    })
    if (keep) {
      return {
        ...cause,
        message: `${cause.message}; the new guest is ${guestLabel(left)} on ${node}`,
        hint: prose`To rename it: ${homelab`proxmox ${commandTopic(type)} rename ${vmid} NAME`}`,
        details: {...cause.details, vmid, node, name: left.name},
      }
    }

    const undone = await this.finisher.undo(
      left,
      {at: 'create', done: ['create'], cause},
      uninterruptible(waitOptions, this.clock),
    )
    return undone.kind === 'rolled-back' ? {...cause, hint: 'Choose another name, or add --if-not-exists'} : undone
  }
}
