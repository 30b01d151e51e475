import type {Result} from 'neverthrow'
import {isTaskStillRunning} from '../operation/wait-options.js'
import type {Failure} from '../../domain/failure.js'
import {guestLabel, guestNoun, topicOf, type Guest, type GuestType} from '../../domain/guest.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import type {BackupMade} from './verify.js'

/** True if a restore task failed in its checks of permissions or of the uid, which come before it changes anything. */
export function wasRefused({message}: Failure): boolean {
  return /only root can set|Permission check failed|backup belongs to another guest/.test(message)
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
  const vmid = at ?? failed.details?.['vmid']
  if (failed.upid === undefined || isTaskStillRunning(failed)) return failed
  if (typeof vmid !== 'number') return failed
  const left = await pve.repository(GuestRepository).config({type, vmid, node})
  const gone = left.isErr() && left.error.kind === 'not-found'
  const noun = guestNoun(type)
  const [ifGone, ifLeft] =
    at === undefined
      ? [
          'Nothing was left behind',
          `An incomplete ${noun} ${vmid} was left behind. To delete it: homelab proxmox ${topicOf(type)} delete ${vmid} --yes`,
        ]
      : [`The ${noun} ${vmid} was deleted`, `The ${noun} ${vmid} is stopped, and may be incomplete`]
  const state = gone ? ifGone : ifLeft
  return {
    ...failed,
    hint: [failed.hint, state].filter(Boolean).join('. '),
    details: {...failed.details, vmid, node, leftBehind: !gone},
  }
}

/** Adds how to start the guest, which stays stopped even if its restore task is still running and later succeeds. */
export function withStartHint(failed: Failure, {type, vmid}: Guest): Failure {
  const noun = guestNoun(type)
  const start = `homelab proxmox ${topicOf(type)} start ${vmid}`
  const hint =
    failed.upid !== undefined && isTaskStillRunning(failed)
      ? `The task is still running, and the ${noun} is stopped. To start it afterwards: homelab proxmox task wait ${shellWord(failed.upid)} && ${start}`
      : `The ${noun} is stopped. To start it: ${start}`
  return {...failed, hint}
}

/**
 * Turns the failure of a restore task into `rolled-back` or `rollback-failed`.
 * @param rollback the state of the guest, such as `is unchanged`, or why the rollback failed
 */
export async function afterRollback(
  pve: Pve,
  failed: Failure,
  rollback: Result<string, Failure>,
  target: Guest,
  copy: BackupMade,
): Promise<Failure> {
  const {node, type, vmid} = target
  const details = {...failed.details, vmid, node, safetyCopy: copy.volume}
  if (rollback.isOk()) {
    const cleanUp = `To delete the safety copy: homelab proxmox backup delete ${shellWord(copy.volume)}`
    const hint = [failed.hint, cleanUp].filter(Boolean).join('. ')
    const message = `${failed.message}; ${guestLabel(target)} ${rollback.value}`
    return {...failed, kind: 'rolled-back', message, hint, details}
  }

  const message = `${failed.message}; the rollback failed too: ${rollback.error.message}`
  const stuck: Failure = {...failed, kind: 'rollback-failed', message, details}
  if (isTaskStillRunning(rollback.error)) return {...rollback.error, kind: stuck.kind, message, details}
  return withSafetyCopyHint(await withLeftovers(pve, stuck, type, node, vmid), copy)
}

/** Adds the command that restores the safety copy to a failure. */
export function withSafetyCopyHint(failed: Failure, copy: BackupMade | undefined): Failure {
  if (copy === undefined) return failed
  const how = failed.details?.['leftBehind'] === false ? `--vmid ${copy.vmid}` : '--in-place --no-safety-copy'
  const back = `To restore the previous state: homelab proxmox backup restore ${shellWord(copy.volume)} ${how}`
  return {
    ...failed,
    hint: [failed.hint, back].filter(Boolean).join('. '),
    details: {...failed.details, safetyCopy: copy.volume},
  }
}
