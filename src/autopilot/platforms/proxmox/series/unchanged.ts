/** Recognizes a guest that has not run since its last snapshot. More of them would only push out the useful ones. */

import {hasPrivilege} from '../../../../domain/access/permissions.js'
import type {Guest} from '../../../../domain/guest.js'
import type {SnapshotSet} from '../../../../domain/snapshot/snapshot.js'
import type {TaskSummary} from '../../../../domain/task/task.js'
import {AccessRepository} from '../../../../repositories/access/access.js'
import {TaskRepository} from '../../../../repositories/node/tasks.js'
import type {Pve} from '../../../../repositories/pve.js'
import {StoredValue} from '../../../core/state/stored-value.js'

/** A shutdown from inside a guest leaves no task, so only this record tells that a snapshot has its last state. */
interface Stopped {
  /** A snapshot that was taken while the guest was stopped. */
  readonly snapshot: string
  readonly node: string
  /** The guest had not run again until this time, in ms since 1970 on the server's clock. */
  readonly until: number
}

/** By `stoppedKey`. */
export const STOPPED = new StoredValue<Stopped>('series-stopped')
export const stoppedKey = (series: string, {vmid}: Guest): string => `${vmid}:${series}`

/** The tasks that leave the disks of a stopped guest as they are. */
const READ_ONLY_TASK = /^(?:(?:qm|vz)(?:del)?snapshot|vzdump)$/
const MAX_TASKS = 200

/** True only if the node's task history proves that nothing has started or changed the guest since the record. */
export async function isUnchanged(pve: Pve, guest: Guest, set: SnapshotSet, stopped: Stopped): Promise<boolean> {
  const {node, vmid} = guest
  if (set.running || stopped.node !== node || !set.snapshots.some(({name}) => name === stopped.snapshot)) return false

  // Without this privilege, the history lacks the tasks of other users.
  const path = `/nodes/${node}`
  const permissions = await pve.repository(AccessRepository).permissions(path).unwrapOr({})
  if (!hasPrivilege(permissions, path, 'Sys.Audit')) return false

  const tasks = pve.repository(TaskRepository)
  const own = await tasks.list(node, {vmid, limit: MAX_TASKS}).unwrapOr(undefined)
  if (own === undefined) return false

  // Tasks have whole seconds.
  const since = Math.floor(stopped.until / 1000) * 1000
  const isRecent = ({endedAt}: TaskSummary): boolean => endedAt === undefined || Date.parse(endedAt) >= since
  const recent = own.filter(isRecent)
  if (recent.length === MAX_TASKS || recent.some(({type}) => !READ_ONLY_TASK.test(type))) return false

  // A node forgets its oldest tasks, so the history must reach back to the record.
  if (recent.length < own.length) return true
  return (await tasks.list(node, {until: {at: new Date(since)}, limit: 1}).unwrapOr([])).length > 0
}
