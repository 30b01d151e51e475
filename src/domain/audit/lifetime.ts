/** Proxmox VE reuses VMIDs. These functions use the task history to tell a guest from others with the same VMID. */

import type {Backup} from '../backup/backup.js'
import type {Guest} from '../guest.js'
import {vmCreationTime} from '../guest/identity.js'
import {createdAt} from '../guest/origin.js'
import type {TaskSummary} from '../task/task.js'
import {CLOCK_TOLERANCE_MS} from '../time/clock.js'
import {timeOf, type ClusterFacts, type GuestConfig} from './facts.js'

/** Times in ms since 1970. 0 means unknown. */
interface Lifetime {
  /** Backups from before this time are another guest's. */
  readonly createdMs: number
  /** When the guest got its VMID, also by a restore or as a clone. */
  readonly arrivedMs: number
  /** When the last guest with this VMID was deleted. It may have been restored since. */
  readonly deletedMs: number
}

export function lifetimeOf(guest: Guest, config: GuestConfig | undefined, {nodes}: ClusterFacts): Lifetime {
  const vmid = String(guest.vmid)
  const tasks = [...nodes.values()].flatMap(({history}) => history?.tasks.filter(({id}) => id === vmid) ?? [])
  const last = (pattern: RegExp): number =>
    Math.max(0, ...tasks.filter(({state, type}) => state !== 'failed' && pattern.test(type)).map(startOf))
  const creationMs = last(/^(?:qm|vz)create$/)
  const restoreMs = last(/^(?:qm|vz)restore$/)
  const deletedMs = last(/^(?:qm|vz)destroy$/)
  // A restore can replace a new guest with an older one.
  const createdMs = Math.max(vmCreationTime(config ?? {}), creationMs > restoreMs ? creationMs : 0)
  const markedMs = createdAt(config?.['description'], guest.vmid) ?? 0
  return {createdMs, arrivedMs: Math.max(createdMs, restoreMs, deletedMs, markedMs), deletedMs}
}

/** Returns a test for backups that no task of this cluster has made, although the task history covers their time. */
export function madeElsewhere({nodes}: ClusterFacts): (backup: Backup) => boolean {
  const histories = [...nodes.values()].map(({history}) => history?.tasks)
  if (histories.includes(undefined)) return () => false

  const knownSinceMs = Math.max(...histories.flatMap((tasks = []) => tasks.slice(-1)).map(startOf))
  const runs = histories
    .flatMap((tasks = []) => tasks.filter(({type}) => type === 'vzdump'))
    .map((task) => ({
      fromMs: startOf(task) - CLOCK_TOLERANCE_MS,
      toMs: task.endedAt === undefined ? Infinity : Date.parse(task.endedAt) + CLOCK_TOLERANCE_MS,
    }))
  return (backup) => {
    const timeMs = timeOf(backup)
    return (
      runs.length > 0 && timeMs > knownSinceMs && !runs.some(({fromMs, toMs}) => fromMs <= timeMs && timeMs <= toMs)
    )
  }
}

function startOf({startedAt}: TaskSummary): number {
  return Date.parse(startedAt)
}
