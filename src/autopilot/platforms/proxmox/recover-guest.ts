import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {isDamageInLog} from '../../../domain/backup/damage.js'
import {fail, hasTaskEnded, type Failure} from '../../../domain/failure.js'
import {isDiskKey} from '../../../domain/guest-config/keys.js'
import {guestLabel, type Guest, type GuestType} from '../../../domain/guest.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {RESTORE_ANYWAY} from '../../../services/backup/restore-space.js'
import {BackupRestoreService, type RestoredGuest} from '../../../services/backup/restore.js'
import {DeleteService} from '../../../services/guest/delete.js'
import {Inventory} from '../../../services/lookup/inventory.js'
import {unreadable} from '../../core/drivers/payload.js'
import type {Recovery, RestoreFailure} from '../../core/drivers/restorer.js'
import {applyRecorded, followRestore, type GuestRestoreAttempt} from './restore-guest.js'

/** The hint for a guest that a recovery skips, because its data does not fit. */
export const RECOVERY_SPACE_HINT = `Free up space, or choose another storage with --map storage:OLD=NEW. ${RESTORE_ANYWAY}, add --overcommit`

/** Fails with `vmid-conflict` if a guest has the VMID. */
export function checkVmidFree(pve: Pve, vmid: number): ResultAsync<void, Failure> {
  return pve
    .repository(Inventory)
    .current({})
    .andThen(({guests}) => {
      const holder = guests.find((guest) => guest.vmid === vmid)
      return holder === undefined ? ok() : fail('vmid-conflict', `VMID ${vmid} is used by ${guestLabel(holder)}`)
    })
}

/**
 * Restores a guest on a rebuilt cluster, and leaves it stopped. If an interrupted attempt has already started a Proxmox
 * restore task, waits for that task and continues from there. Fails with a `RestoreFailure`. After a damaged
 * backup, the VMID is free again for another one.
 */
export function recoverGuest(attempt: GuestRestoreAttempt, recovery: Recovery): ResultAsync<RestoredGuest, Failure> {
  const {context, pve, service, ssh, testRecord, volume} = attempt
  const {node, vmid} = recovery
  const type: GuestType = service.type === 'lxc' ? 'lxc' : 'qemu'
  const {before} = context.progress
  let hasBegun = before !== undefined
  return safeTry(async function* () {
    const tasks = yield* pve
      .repository(TaskRepository)
      .list(node, {vmid, type: type === 'qemu' ? 'qmrestore' : 'vzrestore'})
    const own = before && tasks.find(({upid}) => !before.tasks.includes(upid))
    const ended = own && (await followRestore(attempt, own.upid))
    const guest: Guest = {vmid, type, node, status: 'stopped', template: false, tags: []}
    if (ended?.isErr() === true) {
      // Without an exit status, the task has not failed: it is still running, or it has filled the pool.
      if (!hasTaskEnded(ended.error)) return err(ended.error)

      yield* deleteRemains(attempt, guest)
    }

    const task = ended?.unwrapOr(undefined)
    const isRestored = task !== undefined

    const archive = yield* pve.service(BackupInventoryService).find(volume)
    const savedConfig = yield* pve.repository(BackupRepository).config(archive.node, volume)
    const {bridges, storages, without} = yield* context.placeGuest?.(savedConfig) ?? ok(recovery)
    const plan = yield* pve.service(BackupRestoreService).plan({
      backup: volume,
      places: {},
      vmid,
      node,
      inPlace: false,
      stop: false,
      safetyCopy: false,
      live: false,
      start: false,
      allowDuplicate: true,
      settings: {
        storage: {from: new Map(Object.entries(storages))},
        bridges: new Map(Object.entries(bridges)),
        options: {},
      },
      recovery: {without},
      earlierVolumes: context.progress.volumes,
      overcommit: attempt.request.overcommit,
      ssh,
      testRecord,
      ...(isRestored && {done: {task, guest}}),
    })
    if (!isRestored) context.onProgress({before: {wasRunning: false, tasks: tasks.map(({upid}) => upid)}})

    hasBegun = true
    const restored = await applyRecorded(attempt, plan)
    if (restored.isOk() || !hasTaskEnded(restored.error) || !isDamageInLog(restored.error)) return restored

    const cleaned = await deleteRemains(attempt, guest)
    if (cleaned.isErr()) return restored

    hasBegun = false
    // The hint would name the guest that was just deleted.
    const {hint: _hint, ...failed} = restored.error
    return err(failed)
    // If the restore failed after it began, set `isPartial`. The uploaded archive then stays on the node, so that a
    // retry need not upload it again.
  }).mapErr((failed): RestoreFailure => {
    if (hasBegun) return {...failed, isPartial: true}
    return isDamageInLog(failed) ? unreadable(failed) : failed
  })
}

/** Deletes the empty VM that a failed restore leaves behind. As a safeguard, a VM that has disks is never deleted. */
function deleteRemains({options, pve}: GuestRestoreAttempt, guest: Guest): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const config = await pve.repository(GuestRepository).config(guest)
    if (config.isErr()) return config.error.kind === 'not-found' ? ok() : err(config.error)
    if (Object.keys(config.value).some((key) => isDiskKey(guest.type, key))) return ok()

    const plan = yield* pve
      .service(DeleteService)
      .plan(
        guest,
        {unreferencedDisks: false, stopFirst: false, purge: false},
        {backups: undefined, replications: undefined},
      )
    return plan.apply(options)
  })
}
