import {parseBackupVolume, type Backup} from '../../domain/backup/backup.js'
import {dataSize, loggedDataBytes, type DataSize} from '../../domain/backup/data-size.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import {TaskService} from '../task/tasks.js'

/** How far the time of a backup may be outside its task. */
const TOLERANCE_MS = 60_000

/**
 * Learns the size of a backup's data from the log of its task, or else from the storage's list.
 * @param nodes the nodes that may have made the backup
 */
export async function readDataSize(
  pve: Pve,
  backup: Pick<Backup, 'sizeBytes' | 'time' | 'volume'>,
  nodes: readonly string[],
): Promise<DataSize | undefined> {
  const listed = dataSize(backup)
  const vmid = parseBackupVolume(backup.volume)?.vmid
  if (listed?.isKnown === true || vmid === undefined) return listed

  const timeMs = Date.parse(backup.time)
  const filter = {type: 'vzdump', until: {at: new Date(timeMs + TOLERANCE_MS)}}
  for (const node of nodes) {
    for (const task of await pve.repository(TaskRepository).list(node, filter).unwrapOr([])) {
      const isEarlier = task.endedAt !== undefined && Date.parse(task.endedAt) < timeMs - TOLERANCE_MS
      // A task with several guests has no VMID.
      if (isEarlier || (task.vmid ?? vmid) !== vmid) continue

      const log = await pve.service(TaskService).log(task.upid).unwrapOr([])
      const bytes = loggedDataBytes(log, backup.volume)
      if (bytes !== undefined) return dataSize(backup, bytes)
    }
  }

  return listed
}
