import type {Result} from 'neverthrow'
import type {Failure} from '../failure.js'
import type {GuestType} from '../guest.js'
import type {TaskSummary} from '../task/task.js'
import {RESTORE_TASKS} from './test-guest.js'

/** The restore request follows its claim at once. This allows for retries, and for nodes whose clocks differ. */
const REQUEST_WINDOW_MS = 5 * 60_000

/** The record that a run is about to create a test guest. It is saved before the request, so that it survives a kill. */
export interface Claim {
  readonly run: string
  readonly vmid: number
  readonly type: GuestType
  readonly node: string
  /** The user who will own the restore task, without a token name. */
  readonly user: string
  /** The server's time, in ms since 1970. */
  readonly claimedMs: number
  /** The restore task, once the server has answered. */
  readonly upid?: string | undefined
  /** The VMID of the guest whose backup is tested. The claims of 0.14.0 lack it. */
  readonly original?: number | undefined
  /** Why the test guest could not be deleted. */
  readonly obstacle?: string | undefined
}

/** The claims of this machine on one cluster. */
export interface Claims {
  /** Replaces an earlier claim of the same run and VMID. */
  add(claim: Claim): Result<void, Failure>
  remove(claim: Claim): void
  /** The claims whose process has ended, or has failed to delete the guest. */
  abandoned(): Claim[]
}

/** True if a task may be the restore that followed a claim. Without `claim.upid`, it can also be a later run's. */
export function isClaimedRestore(claim: Claim, {id, startedAt, type, upid, user}: TaskSummary): boolean {
  if (claim.upid !== undefined) return upid === claim.upid
  return (
    type === RESTORE_TASKS[claim.type] &&
    id === String(claim.vmid) &&
    user.split('!')[0] === claim.user &&
    Math.abs(Date.parse(startedAt) - claim.claimedMs) < REQUEST_WINDOW_MS
  )
}
