import type {Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, guestNoun, commandTopic, type Guest, type GuestType} from '../../domain/guest.js'
import {isUnreadableBackup} from '../../domain/restore-test/blame.js'
import {RESTORE_FAILED} from '../../domain/restore-test/recorded.js'
import {reasonOf} from '../../domain/restore-test/rules.js'
import {hasFilledPool, isUnwatched} from '../../domain/storage/pool-watch.js'
import {wasKilled} from '../../domain/task/killed.js'
import {homelab, inSequence, prose, sentences} from '../../domain/text/advice.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {isTaskStillRunning, type WaitOptions} from '../operation/wait-options.js'
import {NO_SPACE_HINT} from '../storage/pool-guard.js'
import {fullLogHint} from '../task/causes.js'
import type {PreparedRestore} from './restore-request.js'
import type {BackupMade} from './verify.js'

/** True if a restore task failed in its checks of permissions or of the uid, which come before it changes anything. */
export function wasRefused({details, message}: Failure): boolean {
  // The message may quote a line of the log, which can contain file names from the backup.
  const said = String(details?.exitStatus ?? message)
  return /only root can set|Permission check failed|backup belongs to another guest/.test(said)
}

/**
 * Adds to a failure what the restore left behind. It can leave an incomplete VM, or delete the container that it was
 * replacing.
 */
export async function withLeftovers(
  pve: Pve,
  failed: Failure,
  type: GuestType,
  node: string,
  at?: number,
): Promise<Failure> {
  const vmid = at ?? failed.details?.vmid
  if (failed.upid === undefined || isTaskStillRunning(failed)) return failed
  if (typeof vmid !== 'number') return failed

  const left = await pve.repository(GuestRepository).config({type, vmid, node})
  const gone = left.isErr() && left.error.kind === 'not-found'
  const noun = guestNoun(type)
  const [ifGone, ifLeft] =
    at === undefined
      ? [
          !wasKilled(failed) && 'Nothing was left behind',
          prose`An incomplete ${noun} ${vmid} was left behind. To delete it: ${homelab`proxmox ${commandTopic(type)} delete ${vmid}`}`,
        ]
      : [`The ${noun} ${vmid} was deleted`, `The ${noun} ${vmid} is stopped, and may be incomplete`]
  const state = gone ? ifGone : ifLeft
  return {
    ...failed,
    hint: sentences(failed.hint, state),
    details: {...failed.details, vmid, node, leftBehind: !gone},
  }
}

/** Adds how to start the guest, which stays stopped even if its restore task is still running and later succeeds. */
export function withStartHint(failed: Failure, {type, vmid}: Pick<Guest, 'type' | 'vmid'>): Failure {
  if (isUnwatched(failed) || hasFilledPool(failed)) return failed

  const noun = guestNoun(type)
  const start = homelab`proxmox ${commandTopic(type)} start ${vmid}`
  const hint =
    failed.upid !== undefined && isTaskStillRunning(failed)
      ? prose`The task is still running, and the ${noun} is stopped. To start it afterwards: ${inSequence(homelab`proxmox task wait ${failed.upid}`, start)}`
      : prose`The ${noun} is stopped. To start it: ${start}`
  return {...failed, hint}
}

/**
 * Turns the failure of a restore task into `rolled-back` or `rollback-failed`. The hints of that failure are dropped,
 * because they describe the state before the rollback.
 * @param rollback the state of the guest, such as `is unchanged`, or why the rollback failed
 */
export async function afterRollback(
  pve: Pve,
  failed: Failure,
  rollback: Result<string, Failure>,
  target: Guest,
  copy: BackupMade,
  wasRunning: boolean,
): Promise<Failure> {
  const {node, type, vmid} = target
  const details: FailureDetails = {...failed.details, vmid, node, safetyCopy: copy.volume}
  const log = failed.upid === undefined ? '' : fullLogHint(failed.upid)
  if (rollback.isOk()) {
    const otherBackup = sentences(log, prose`To choose another backup: ${homelab`proxmox backup list ${vmid}`}`)
    const hint = failed.kind === 'no-capacity' ? NO_SPACE_HINT : otherBackup
    const message = `${failed.message}; ${guestLabel(target)} ${rollback.value}`
    return withKeptCopy({...failed, kind: 'rolled-back', message, hint, details}, copy)
  }

  const message = `${failed.message}; the rollback failed too: ${rollback.error.message}`
  const stuck: Failure = {
    ...failed,
    kind: 'rollback-failed',
    message,
    hint: sentences(log, rollback.error.cleanup),
    details,
  }
  if (isTaskStillRunning(rollback.error)) return {...rollback.error, kind: stuck.kind, message, details}
  // The guest is intact, and only its start failed.
  if (rollback.error.details?.restored === true) return withKeptCopy(withStartHint(stuck, target), copy)
  return withSafetyCopyHint(await withLeftovers(pve, stuck, type, node, vmid), copy, wasRunning)
}

/**
 * Names the safety copy of a guest that is intact. It does not advise deleting the copy, which may be the only backup
 * that can be read.
 */
export function withKeptCopy(failed: Failure, copy: BackupMade | undefined): Failure {
  if (copy === undefined) return failed
  return {
    ...failed,
    hint: sentences(failed.hint, `The safety copy is kept: ${copy.volume}`),
    details: {...failed.details, safetyCopy: copy.volume},
  }
}

/**
 * Adds the command that restores the safety copy to a failure.
 * @param starts whether that command also starts the guest
 */
export function withSafetyCopyHint(failed: Failure, copy: BackupMade | undefined, starts = false): Failure {
  if (copy === undefined) return failed

  const how = failed.details?.leftBehind === false ? ['--vmid', copy.vmid] : ['--in-place', '--no-safety-copy']
  const back = prose`To restore the previous state: ${homelab`proxmox backup restore ${copy.volume} ${how} ${starts ? ['--start'] : []}`}`
  return {
    ...failed,
    hint: sentences(failed.hint, back),
    details: {...failed.details, safetyCopy: copy.volume},
  }
}

/** Records a restore task that failed on the backup's data like a failed test. Only warns if that cannot be saved. */
export function recordDamage(pve: Pve, prepared: PreparedRestore, failed: Failure, options: WaitOptions): void {
  const {backup, node, plan, request, type} = prepared
  const {sizeBytes, time, vmid, volume} = backup
  if (vmid === undefined || !isUnreadableBackup(failed)) return

  const warning = request.testRecord?.add({
    vmid,
    type,
    ...defined({name: prepared.target?.name ?? plan.saved.values[type === 'qemu' ? 'name' : 'hostname']}),
    result: 'failed',
    reason: RESTORE_FAILED + reasonOf(failed),
    testedAt: new Date(pve.clock.now()).toISOString(),
    backup: defined({sizeBytes, time, volume}),
    node,
    leftOut: [],
    removed: [],
    warnings: [],
  })
  if (warning !== undefined) options.onWarning?.(warning)
}
