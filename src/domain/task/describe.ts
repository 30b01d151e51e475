import type {Guest} from '../guest.js'
import {shortTaskId} from './short-id.js'
import type {TaskSummary} from './task.js'

/** A task as lists and pickers show it. */
export interface DescribedTask extends TaskSummary {
  readonly shortId: string
  /** What the task does, e.g. `backup of db`. */
  readonly description: string
}

const ACTIONS: readonly (readonly [action: string, types: readonly string[]])[] = [
  ['backup', ['vzdump']],
  ['restore', ['qmrestore', 'vzrestore']],
  ['creation', ['qmcreate', 'vzcreate']],
  ['clone', ['qmclone', 'vzclone']],
  ['deletion', ['qmdestroy', 'vzdestroy']],
  ['start', ['qmstart', 'vzstart']],
  ['stop', ['qmstop', 'vzstop']],
  ['shutdown', ['qmshutdown', 'vzshutdown']],
  ['reboot', ['qmreboot', 'vzreboot']],
  ['reset', ['qmreset']],
  ['pause', ['qmpause']],
  ['suspension', ['qmsuspend', 'vzsuspend']],
  ['resumption', ['qmresume', 'vzresume']],
  ['migration', ['qmigrate', 'vzmigrate']],
  ['snapshot', ['qmsnapshot', 'vzsnapshot']],
  ['rollback', ['qmrollback', 'vzrollback']],
  ['snapshot deletion', ['qmdelsnapshot', 'vzdelsnapshot']],
  ['template conversion', ['qmtemplate', 'vztemplate']],
  ['configuration', ['qmconfig']],
  ['disk move', ['qmmove', 'move_volume']],
  ['disk resize', ['resize']],
  ['console', ['vncproxy', 'spiceproxy', 'termproxy']],
  ['HA start', ['hastart']],
  ['HA stop', ['hastop']],
  ['HA migration', ['hamigrate']],
  ['bulk start', ['startall']],
  ['bulk shutdown', ['stopall']],
  ['bulk migration', ['migrateall']],
  ['node shell', ['vncshell', 'spiceshell']],
  ['package list update', ['aptupdate']],
  ['upload', ['imgcopy']],
  ['volume deletion', ['imgdel']],
  ['backup pruning', ['prunebackups']],
  ['service start', ['srvstart']],
  ['service stop', ['srvstop']],
  ['service restart', ['srvrestart']],
  ['service reload', ['srvreload']],
]

/** Adds short IDs and descriptions. Unknown task types keep the server's name, and unknown guests their VMID. */
export function describeTasks(
  tasks: readonly TaskSummary[],
  guests: readonly Pick<Guest, 'name' | 'vmid'>[],
): DescribedTask[] {
  const deletions = tasks.filter((task) => isDeletion(task))
  return tasks.map((task) => ({
    ...task,
    shortId: shortTaskId(task.upid),
    description: describeTask(task, guests, deletions),
  }))
}

function isDeletion({state, type}: TaskSummary): boolean {
  return /^(?:qm|vz)destroy$/.test(type) && (state === 'ok' || state === 'warnings')
}

/**
 * Says what a task does, e.g. `backup of db`.
 * @param others tasks that show whether its guest has been deleted since
 */
export function describeTask(
  {id, startedAt, type, vmid}: Pick<TaskSummary, 'id' | 'startedAt' | 'type' | 'vmid'>,
  guests: readonly Pick<Guest, 'name' | 'vmid'>[],
  others: readonly TaskSummary[],
): string {
  // The VMID of a deleted guest may belong to another guest by now.
  const isDeleted = others.some((other) => other.vmid === vmid && other.startedAt >= startedAt && isDeletion(other))
  const guestName = isDeleted ? undefined : guests.find((guest) => guest.vmid === vmid)?.name

  const [action] = ACTIONS.find(([, types]) => types.includes(type)) ?? [type]
  if (vmid !== undefined) return `${action} of ${guestName ?? `guest ${vmid}`}`
  if (id) return `${action} (${id})`
  return type === 'vzdump' ? 'backup job' : action
}
