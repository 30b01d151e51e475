import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {volumesToDelete} from '../../domain/device/deletion.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {isDiskKey} from '../../domain/guest-config/keys.js'
import {parseTags, commandTopic, type Guest} from '../../domain/guest.js'
import {testGuestDeletion, isCreationTask} from '../../domain/restore-test/test-guest.js'
import {KILLED} from '../../domain/task/killed.js'
import {homelab, prose, sentences} from '../../domain/text/advice.js'
import {DeleteService} from '../guest/delete.js'
import {PowerService} from '../guest/power.js'
import {followingMigration} from '../lookup/follow-guest.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {KilledTaskCleanup} from '../storage/killed-task.js'

export type GuestAddress = Pick<Guest, 'node' | 'type' | 'vmid'>

/**
 * Deletes test guests with the disks that their restore made. Other disks may have the same VMID, for example on a
 * storage that another cluster shares.
 */
export class TestGuestRemoval extends Service {
  /**
   * Deletes a guest, but only if it still has `guest.tags`. Without them, either a user wants to keep it or another
   * guest has reused its VMID. Fails with `refused` if the guest has unused disks. Stops a guest that it cannot delete.
   */
  delete(guest: Guest, waitOptions: WaitOptions): ResultAsync<void, Failure> {
    const {cluster, guests} = this
    const destroy = () => this.destroy(guest, waitOptions)
    const stopAfter = (failed: Failure) => this.stopAfter(failed, guest, waitOptions)
    return safeTry(async function* () {
      const read = await followingMigration(cluster, guest, (current) => guests.config(current))
      if (read.isErr()) return read.error.kind === 'not-found' ? ok(undefined) : err(read.error)

      const tags = parseTags(String(read.value['tags'] ?? ''))
      if (guest.tags.some((tag) => !tags.includes(tag))) return ok(undefined)

      // A backup has no unused disks, but a restore adds every other disk with the VMID as one.
      const unused = volumesToDelete(guest, read.value).filter(({key}) => key?.startsWith('unused'))
      if (unused.length === 0) return ok(yield* destroy().orElse(stopAfter))

      const volumes = unused.map(({volume}) => volume).join(', ')
      const hint = prose`On the node, remove the "unused" lines from the guest's configuration file. Then run: ${testGuestDeletion(guest)}`
      return stopAfter(failure('refused', `that would also delete ${volumes}, which the restore did not make`, {hint}))
    })
  }

  /**
   * Deletes the incomplete guest of a restore task that has ended. Returns false if there is none, or if the VMID has
   * been taken again. If this login may not delete the guest, the failure's `cleanup` has the command for the owner.
   */
  deleteRemains(address: GuestAddress, upid: string, waitOptions: WaitOptions): ResultAsync<boolean, Failure> {
    const {guests, pve, taskList} = this
    const {node, type, vmid} = address
    const guest: Guest = {vmid, type, node, status: 'stopped', template: false, tags: []}
    const destroy = () => this.destroy(guest, waitOptions)
    return safeTry(async function* () {
      const read = await guests.config(guest)
      if (read.isErr()) return read.error.kind === 'not-found' ? ok(false) : err(read.error)
      // A restore writes the disks and the tags into the configuration together, at its end.
      if (Object.keys(read.value).some((key) => isDiskKey(type, key))) return ok(false)

      const creations = (yield* taskList.list(node, {vmid})).filter(isCreationTask)
      if (creations[0]?.upid !== upid || creations.some(({state}) => state === 'running')) return ok(false)

      if (creations[0].exitStatus === KILLED) {
        const {notes, steps} = await pve.service(KilledTaskCleanup).clean(upid)
        for (const note of notes) waitOptions.onWarning?.(note)
        if (steps.length > 0) {
          const cleanup = sentences(...steps, prose`Then run: ${homelab`proxmox ${commandTopic(type)} delete ${vmid}`}`)
          return fail('refused', 'this login cannot remove what its killed restore has left', {hint: cleanup, cleanup})
        }
      }

      const destroyed = await destroy()
      if (destroyed.isOk() || destroyed.error.kind !== 'permission') return destroyed.map(() => true)

      // Proxmox VE adds a VM to its pool only after a successful restore, so the rights on that pool do not cover it.
      const cleanup = prose`It is empty. Delete it with an administrator's login: ${homelab`proxmox ${commandTopic(type)} delete ${vmid}`}`
      return err({...destroyed.error, hint: cleanup, cleanup})
    })
  }

  /** Frees the memory of a test guest that has to stay, and adds its state to the failure. */
  private stopAfter(failed: Failure, guest: Guest, waitOptions: WaitOptions): ResultAsync<void, Failure> {
    const withState = (state: string) => err({...failed, message: `${failed.message}; ${state}`})
    return this.pve
      .service(PowerService)
      .power('stop', guest, {}, waitOptions)
      .map(() => 'the guest is stopped')
      .orElse(({message}) => ok(`the guest may still be running (${message})`))
      .andThen(withState)
  }

  private destroy(guest: Guest, waitOptions: WaitOptions): ResultAsync<void, Failure> {
    return this.pve
      .service(DeleteService)
      .plan(
        guest,
        {unreferencedDisks: false, stopFirst: true, purge: true, isTestGuest: true},
        {backups: undefined, replications: undefined},
      )
      .andThen((plan) => plan.apply(waitOptions))
      .map(() => undefined)
  }
}
