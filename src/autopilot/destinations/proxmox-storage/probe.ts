import {ok, safeTry} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {fail} from '../../../domain/failure.js'
import {BackupRepository} from '../../../repositories/storage/backups.js'
import {TaskService} from '../../../services/task/tasks.js'
import type {ProbeResult} from '../../catalog/destination.js'
import type {Async} from '../../catalog/payload.js'
import type {Receipt} from '../../catalog/records.js'
import {taskOptions} from '../../hypervisors/proxmox/tasks.js'
import {findVolume, type StorageContext} from './volumes.js'

/**
 * The date of the nonexistent snapshot that the probe tries to delete. It predates Proxmox Backup Server, so no real
 * backup has it.
 */
const PROBE_TIME = '2000-01-01T00:00:00Z'
/**
 * Matches a refusal for lack of privileges. A wrong password also gives `permission check failed`, but names no
 * privileges.
 */
const NO_PRIVILEGE = /proxmox-backup-client failed: .*missing Datastore\.Modify\|Datastore\.Prune/
const NO_SNAPSHOT = /does not exist|no such file|ENOENT/i

/**
 * Asks a backup server to delete a snapshot that does not exist. It checks the privileges first (`delete_snapshot` in
 * proxmox-backup), and never overwrites a snapshot. A refusal by Proxmox VE proves nothing, because root on a node can read the
 * storage's login. Fails with `not-supported` for other storages.
 * @param stored a backup in the same group, because the privilege to prune applies only to the groups that the login owns
 */
export function probeStorage(context: StorageContext, stored: Receipt): Async<ProbeResult> {
  const {autopilot, pve} = context
  return safeTry(async function* () {
    if (parseBackupVolume(stored.id)?.server !== true)
      return fail('not-supported', 'root on a node can delete from every storage except a Proxmox Backup Server')
    const probe = stored.id.replace(/[^/]+$/, PROBE_TIME)
    const volume = yield* findVolume(context, stored.id)
    if (volume === undefined) return fail('not-found', `${stored.id} is gone`)
    if ((yield* findVolume(context, probe)) !== undefined)
      return fail('conflict', `cannot test deletion: ${probe} is a real backup`)

    const upid = yield* pve.repository(BackupRepository).delete(volume.node, volume.storage, probe)
    const task =
      upid === undefined
        ? undefined
        : yield* pve.service(TaskService).wait(upid, `deletion test on ${volume.storage}`, taskOptions(autopilot))
    if (task?.outcome === 'failed' && NO_PRIVILEGE.test(task.exitStatus)) return ok<ProbeResult>({isRefused: true})
    if (task?.outcome === 'failed' && !NO_SNAPSHOT.test(task.exitStatus)) return fail('task-failed', task.exitStatus)
    return ok<ProbeResult>({isRefused: false, reason: `the login of storage ${volume.storage} may delete backups`})
  })
}
