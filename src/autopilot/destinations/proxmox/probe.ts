import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {isDeletionForbidden, isNothingToDelete} from '../../../repositories/failure.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {TaskService} from '../../../services/task/tasks.js'
import type {ProbeResult} from '../../core/drivers/destination.js'
import type {Receipt} from '../../core/state/catalog-records.js'
import {taskOptions} from '../../platforms/proxmox/tasks.js'
import {findVolume, type StorageContext} from './volumes.js'

/**
 * The immutability test tries to delete a nonexistent snapshot with this date. The date is older than Proxmox Backup
 * Server itself, so no real backup has it.
 */
const PROBE_TIME = '2000-01-01T00:00:00Z'

/**
 * Tests whether a Proxmox Backup Server (PBS) refuses to delete backups. The test is safe, because it asks to delete a
 * nonexistent snapshot, and PBS checks privileges first (see `delete_snapshot` in proxmox-backup).
 * Fails with `not-supported` for other storage types, where root on a node can always delete backups.
 * @param stored an existing backup. The test uses its PBS backup group, because permissions can differ between groups.
 */
export function probeStorage(context: StorageContext, stored: Receipt): ResultAsync<ProbeResult, Failure> {
  const {autopilot, pve} = context
  return safeTry(async function* () {
    if (parseBackupVolume(stored.id)?.server !== true) {
      return fail(
        'not-supported',
        'root on a node can delete backups from every storage except a Proxmox Backup Server',
      )
    }

    const probe = stored.id.replace(/[^/]+$/, PROBE_TIME)
    const volume = yield* findVolume(context, stored.id)
    if (volume === undefined) return fail('not-found', `${stored.id} is gone`)
    if ((yield* findVolume(context, probe)) !== undefined) {
      return fail(
        'conflict',
        `cannot test deletion protection: the test deletes a made-up backup ID, but ${probe} really exists`,
      )
    }

    const upid = yield* pve.repository(BackupRepository).delete(volume.node, volume.storage, probe)
    const task =
      upid === undefined
        ? undefined
        : yield* pve.service(TaskService).wait(upid, `deletion test on ${volume.storage}`, taskOptions(autopilot))
    if (task?.outcome === 'failed' && isDeletionForbidden(task.exitStatus)) return ok<ProbeResult>({isRefused: true})
    if (task?.outcome === 'failed' && !isNothingToDelete(task.exitStatus)) return fail('task-failed', task.exitStatus)
    return ok<ProbeResult>({
      isRefused: false,
      reason: `the credentials of storage ${volume.storage} allow deleting backups`,
    })
  })
}
