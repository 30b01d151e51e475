import {dictionary} from '../dictionary.js'
import type {TaskSummary} from './task.js'

/** The operation of each lock, and what is left if it is interrupted (docs/proxmox/tasks.md, "Guest locks"). */
const MEANINGS = dictionary<string>({
  backup: 'a backup is running or was interrupted',
  clone: 'the guest is being cloned; if that was interrupted, it is incomplete and should be deleted',
  create: 'the guest is being created or restored; if that was interrupted, it is incomplete and should be deleted',
  destroyed: 'its deletion was interrupted: delete it again',
  disk: 'a clone or disk change is running or was interrupted',
  fstrim: 'fstrim is running or was interrupted',
  import: 'the guest is being imported; if that was interrupted, it is incomplete and should be deleted',
  migrate: 'a migration is running; if it was interrupted, check which node has the disks',
  mounted: 'its file system is mounted on the node: unmount it there with "pct unmount"',
  rollback: 'a rollback is running; if it was interrupted, the disks may be inconsistent',
  snapshot: 'a snapshot is being created; if that was interrupted, delete the snapshot',
  'snapshot-delete': 'a snapshot is being deleted; if that was interrupted, delete it again',
  suspended: 'the VM is hibernated: resume it to remove the lock',
  suspending: 'hibernation is running or was interrupted',
})

/** True for the task of a guest's console, which runs for as long as the console is open and locks nothing. */
export function isGuestConsole(taskType: string): boolean {
  return taskType === 'vncproxy' || taskType === 'spiceproxy'
}

/**
 * True if a running task can be the cause of a guest's lock. A clone is locked by a task that names its source, and a backup of
 * several guests names none (docs/proxmox/tasks.md, "UPIDs").
 */
export function canHoldLock({id, type}: Pick<TaskSummary, 'id' | 'type'>, vmid: number, lock: string): boolean {
  if (id === String(vmid)) return !isGuestConsole(type)
  return type === 'vzdump'
    ? lock === 'backup' && id === undefined
    : /^(?:qm|vz)clone$/.test(type) && /^(?:clone|create)$/.test(lock)
}

export function lockMeaning(lock: string): string {
  return MEANINGS[lock] ?? 'an operation is running or was interrupted'
}

/**
 * How many times a request or a task tries to get a lock. Each attempt waits ten seconds on the server, and a quick
 * restart locks a VM for 30 seconds (docs/proxmox/tasks.md, "File locks").
 */
export const LOCK_ATTEMPTS = 5
