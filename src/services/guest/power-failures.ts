import {failure, type Failure} from '../../domain/failure.js'
import {commandTopic, guestLabel, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'

export function templateRefusal(verb: string, guest: Guest): Failure {
  const command =
    guest.type === 'qemu'
      ? homelab`proxmox vm create NAME ${guest.vmid}`
      : homelab`proxmox lxc clone ${guest.vmid} NAME`
  return failure('refused', `${guestLabel(guest)} is a template and cannot ${verb}`, {
    hint: prose`To clone it: ${command}`,
  })
}

export function resumeInstead(guest: Guest, status: string): Failure {
  const isFrozen = status === 'io-error'
  const state = isFrozen ? 'frozen after a disk error (io-error)' : status
  const step = isFrozen ? 'Check that its storage is available and has free space. Then resume it' : 'To resume it'
  return failure('conflict', `cannot start ${guestLabel(guest)}: it is ${state}`, {
    hint: prose`${step}: ${homelab`proxmox vm resume ${guest.name ?? guest.vmid}`}`,
    details: {reason: 'is-paused', vmid: guest.vmid, node: guest.node},
  })
}

/** The failure for a stopped guest, with the same kind and details as the server's own refusal. */
export function notRunning(verb: string, guest: Guest): Failure {
  return failure('conflict', `Cannot ${verb} ${guestLabel(guest)}: it is not running`, {
    details: {reason: 'not-running', vmid: guest.vmid, node: guest.node},
  })
}

export function withStartFirstHint(failed: Failure, {name, type, vmid}: Guest): Failure {
  return {...failed, hint: prose`Start it first: ${homelab`proxmox ${commandTopic(type)} start ${name ?? vmid}`}`}
}

export function duringShutdown(verb: string, guest: Guest, failed: Failure, shutdown: string): Failure {
  return {
    ...failed,
    message: `cannot ${verb} ${guestLabel(guest)}: a shutdown is still in progress`,
    hint: prose`To end the shutdown: ${homelab`proxmox task stop ${shutdown}`}`,
    details: {reason: 'shutdown-in-progress', vmid: guest.vmid, node: guest.node, shutdown},
  }
}

export function haErrorFailure(guest: Guest, what: string, upid: string): Failure {
  return failure('task-failed', `the HA manager gave up on the ${what}: ${guestLabel(guest)} is in the state "error"`, {
    hint: prose`Disable the HA resource to clear the error, then try again: ${homelab`proxmox ha set ${guest.vmid} --state disabled`}`,
    upid,
    details: {reason: 'ha-error', vmid: guest.vmid, node: guest.node},
  })
}

export function wrongStatus(guest: Guest, status: string, what: string, upid: string): Failure {
  return failure('task-failed', `${what}: the task succeeded, but the guest is ${status}`, {
    hint: prose`To list its tasks: ${homelab`proxmox task list --guest ${guest.vmid}`}`,
    upid,
    details: {reason: 'wrong-status', vmid: guest.vmid, node: guest.node, status},
  })
}
