import type {Guest, GuestType} from '../guest.js'
import type {TaskSummary} from '../task/task.js'
import {isBeingCreated} from './nameless.js'

type Task = Pick<TaskSummary, 'type' | 'user' | 'vmid'>

const CREATION = /^(qm|vz)(clone|create|restore)$/

/**
 * True for a task that makes a guest of this type. A restore can take hours, so it counts only if this login started it.
 * @param type undefined for both VMs and containers
 */
export function isCreationTask(task: Task, type: GuestType | undefined, login: string | undefined): boolean {
  const action = CREATION.exec(task.type)?.[2]
  if (action === undefined || (action === 'restore' && task.user !== login)) return false
  return type === undefined || guestTypeOf(task) === type
}

/** A clone's task is listed under the VMID of its source, so it may be making any locked guest of its type. */
export function mayBeCreating(task: Task, guest: Guest): boolean {
  return isBeingCreated(guest) && guestTypeOf(task) === guest.type && (isClone(task) || task.vmid === guest.vmid)
}

/**
 * True if the guest that a running task makes may have no name yet, or may be hidden until it joins its pool.
 * @param running all creation tasks that are running
 */
export function mayHideName(task: Task, running: readonly Task[], guests: readonly Guest[]): boolean {
  if (!isClone(task)) return !guests.some((guest) => guest.vmid === task.vmid && hasOwnName(guest))

  const unready = guests.filter((guest) => mayBeCreating(task, guest))
  const tasks = running.filter((other) => guestTypeOf(other) === guestTypeOf(task))
  return !unready.every(hasOwnName) || tasks.length > unready.length
}

/** Proxmox VE lists a container without a host name as `CT104`. */
function hasOwnName({name, vmid}: Guest): boolean {
  return name !== undefined && name !== `CT${vmid}` && name !== `VM${vmid}`
}

function isClone({type}: Task): boolean {
  return type.endsWith('clone')
}

function guestTypeOf({type}: Task): GuestType {
  return type.startsWith('qm') ? 'qemu' : 'lxc'
}
