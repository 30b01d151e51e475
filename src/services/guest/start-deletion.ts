import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {configuredName} from '../../domain/guest/identity.js'
import {GuestRepository, type DeleteOptions} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {followingMigration} from '../lookup/follow-guest.js'
import {Inventory} from '../lookup/inventory.js'
import {startTask} from '../operation/repeat.js'
import type {WaitOptions} from '../operation/wait-options.js'

/** Starts the task that deletes a guest, and returns its UPID. Fails like `startTask`. */
export function startDeletion(
  pve: Pve,
  guest: Guest,
  {purge = false, unreferencedDisks = false}: DeleteOptions,
  {signal}: WaitOptions,
): Promise<Result<string, Failure>> {
  const guests = pve.repository(GuestRepository)
  const task = {node: guest.node, type: guest.type === 'qemu' ? 'qmdestroy' : 'vzdestroy', vmid: guest.vmid}
  const send = () =>
    followingMigration(pve.repository(Inventory), guest, (located) =>
      guests.delete(located, {purge, unreferencedDisks}),
    )

  // After a lost reply, the VMID may already belong to another guest.
  const mayRepeat = () =>
    guests.config(guest).match(
      (config) => configuredName(config) === guest.name,
      () => false,
    )
  return startTask(pve, task, send, {signal, mayRepeat})
}
