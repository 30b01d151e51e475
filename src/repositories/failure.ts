import type {Failure} from '../domain/failure.js'

/** The VMID is already in use, reported by the request or its task. */
export function isVmidTaken(failed: Failure): boolean {
  return failed.kind === 'vmid-conflict'
}

/** True if a clone to another node was refused because the source has disks on local storage. */
export function usesLocalStorage(failed: Failure): boolean {
  return failed.details?.reason === 'local-storage'
}

/** The task process did not start, so nothing was changed. */
export function isNotStarted(failed: Failure): boolean {
  return failed.details?.reason === 'task-not-started'
}

/** True if the worker process that handled the request died. This happens in Proxmox VE 8 with error messages that are not ASCII. */
export function isResponseAborted(failed: Failure): boolean {
  return failed.details?.reason === 'answer-broken-off'
}

/** The guest was deleted or moved to another node. */
export function isGuestNotOnNode(failed: Failure): boolean {
  return failed.details?.reason === 'guest-not-there'
}

/** True if a start was refused because the guest is already running. */
export function isAlreadyRunning(failed: Failure): boolean {
  return failed.details?.reason === 'already-running'
}

/** True if an action was refused because the guest is not running. */
export function isNotRunning(failed: Failure): boolean {
  return failed.details?.reason === 'not-running'
}

/** The cluster still has the HA groups of older releases, and no rules. */
export function hasHaGroups(failed: Failure): boolean {
  return failed.details?.reason === 'ha-groups-in-force'
}

/** True if a request timed out waiting for a short-lived lock, as opposed to a `lock` in the guest's configuration. */
export function isLockTimeout(failed: Failure): boolean {
  return failed.details?.reason === 'lock-timeout'
}

/** True if the lock that timed out was that of a guest's configuration, which tasks take before they change anything. */
export function isGuestLockTimeout(failed: Failure): boolean {
  return isLockTimeout(failed) && /can't lock file '\/(?:var|run)\/lock\/(?:qemu-server|lxc)\//.test(failed.message)
}

/** True for the lock of a container that is being cloned, or whose disk is being changed. It is released when the task ends. */
export function isDiskLock(failed: Failure): boolean {
  return failed.details?.reason === 'guest-locked' && failed.details.lock === 'disk'
}

/** True if the action requires root@pam with a password; its API tokens are not enough. */
export function isRootOnly(failed: Failure): boolean {
  return failed.details?.reason === 'root-only' || failed.details?.reason === 'ticket-needed'
}

/** True if no response came in time. The result is unknown, and the server may only be busy. */
export function isUnanswered({details, kind}: Failure): boolean {
  return kind === 'timeout' || details?.reason === 'lost' || details?.reason === 'node-silent'
}

/** True if the datacenter's `next-id` option forbids the VMID, because a deleted guest had it. */
export function isVmidRetired(failed: Failure): boolean {
  return failed.details?.reason === 'vmid-used-before'
}

/** True if the datacenter's `next-id` option forbids a new guest with the VMID. Existing guests are exempt. */
export function isVmidForbidden(failed: Failure): boolean {
  return isVmidRetired(failed) || failed.details?.reason === 'vmid-out-of-range'
}

export function violatesTokenPolicy(failed: Failure): boolean {
  return failed.details?.reason === 'token-policy'
}
