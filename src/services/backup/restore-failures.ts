import type {Result} from 'neverthrow'
import {neededVolumes, type VolumeFate} from '../../domain/backup/volume-fates.js'
import {reattachCommand, volumeLabel} from '../../domain/backup/volume-text.js'
import {defined} from '../../domain/defined.js'
import type {FailureDetails} from '../../domain/failure-details.js'
import {failure, hasReason, type Failure} from '../../domain/failure.js'
import {guestLabel, guestNoun, commandTopic, type Guest} from '../../domain/guest.js'
import {isUnreadableBackup} from '../../domain/restore-test/blame.js'
import {RESTORE_FAILED} from '../../domain/restore-test/recorded.js'
import {reasonOf} from '../../domain/restore-test/rules.js'
import {hasFilledPool, isUnwatched} from '../../domain/storage/pool-watch.js'
import {wasKilled} from '../../domain/task/killed.js'
import {homelab, inSequence, prose, sentences, type Advice, type Prose} from '../../domain/text/advice.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {isTaskStillRunning, type WaitOptions} from '../operation/wait-options.js'
import {NO_SPACE_HINT} from '../storage/pool-guard.js'
import {fullLogHint} from '../task/causes.js'
import {isProtectedAfter} from './complete-restore.js'
import {recreateHint} from './in-place.js'
import type {PreparedRestore} from './restore-request.js'
import type {BackupMade} from './verify.js'

/**
 * Adds to a failure what the restore left behind. It can leave an incomplete VM, or delete the container that it was
 * replacing.
 */
export async function withLeftovers(
  pve: Pve,
  failed: Failure,
  {backup, node, target, type, volumes}: PreparedRestore,
): Promise<Failure> {
  const vmid = target?.vmid ?? failed.details?.vmid
  if (failed.upid === undefined || isTaskStillRunning(failed)) return failed
  if (typeof vmid !== 'number') return failed

  const left = await pve.repository(GuestRepository).config({type, vmid, node})
  const gone = left.isErr() && left.error.kind === 'not-found'
  const noun = guestNoun(type)
  // A task that fills a pool can end with OK. It has then added the VMID's other volumes to the VM.
  const hasSurvivors = left.match(
    (config) => Object.keys(config).some((key) => key.startsWith('unused')),
    () => volumes.some(({fate}) => fate !== 'missing'),
  )
  const wayOut = hasSurvivors
    ? prose`Deleting it would erase its unused disks. To restore it again: ${homelab`proxmox backup restore ${backup.volume} --in-place --no-safety-copy`}`
    : prose`To delete it: ${homelab`proxmox ${commandTopic(type)} delete ${vmid}`}`
  const [ifGone, ifLeft] =
    target === undefined
      ? [
          !wasKilled(failed) && 'Nothing was left behind',
          prose`An incomplete ${noun} ${vmid} was left behind. ${wayOut}`,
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
 * Adds the steps that remain if the command ends before the guest is complete: attach its volumes, and start it.
 * @param starts whether the guest was meant to run
 */
export function withRemainingSteps(failed: Failure, prepared: PreparedRestore, vmid: number, starts: boolean): Failure {
  const guest = {type: prepared.type, vmid}
  const needed = neededVolumes(prepared.volumes)
  if (needed.length === 0) return starts ? withStartHint(failed, guest) : failed
  if (hasFilledPool(failed)) return failed

  const attachable = needed.filter(({fate}) => fate === 'attached')
  const commands = attachCommands(prepared, vmid, attachable, {})
  const isRunning = failed.upid !== undefined && isTaskStillRunning(failed) && !isUnwatched(failed)
  if (isRunning) commands.unshift(homelab`proxmox task wait ${failed.upid}`)
  if (starts && attachable.length === needed.length && !isUnwatched(failed)) {
    commands.push(homelab`proxmox ${commandTopic(guest.type)} start ${vmid}`)
  }

  const [first, ...others] = commands
  const labels = needed.map((volume) => volumeLabel(volume)).join(', ')
  const hint = sentences(
    isRunning ? 'The task is still running' : failed.hint,
    `Do not start the ${guestNoun(guest.type)} without ${labels}`,
    first && prose`To finish the restore: ${inSequence(first, ...others)}`,
  )
  return {...failed, hint}
}

/** What the user must know if the process ends at any moment of a restore in place. */
export function forcedExitHint(prepared: PreparedRestore, target: Guest): Prose {
  const {type, vmid} = target
  const attachable = prepared.volumes.filter(({fate}) => fate === 'attached')
  const start = homelab`proxmox ${commandTopic(type)} start ${vmid}`
  const [first, ...others] = attachCommands(prepared, vmid, attachable, {})
  return sentences(
    `${guestLabel(target)} may be stopped, or one of its tasks may still be running`,
    prose`To list the tasks: ${homelab`proxmox task list --guest ${vmid}`}`,
    prose`To start the guest afterwards: ${first ? inSequence(first, ...others, start) : start}`,
  )
}

/** The `partial` failure of a restore that leaves its guest stopped, because volumes could not be attached. */
export function lacksVolumes(
  prepared: PreparedRestore,
  guest: Guest,
  unattached: readonly VolumeFate[],
  config: Readonly<Record<string, unknown>>,
): Failure {
  const {node, type, vmid} = guest
  const causes = unattached.map((volume) => `${volumeLabel(volume)} is not attached: ${volume.reason}`)
  // Two guests that write to one volume destroy its file system.
  const free = unattached.filter(({isShared}) => !isShared)
  const [first, ...others] = attachCommands(prepared, vmid, free, config)
  const start = homelab`proxmox ${commandTopic(type)} start ${vmid}`
  return failure('partial', `${guestLabel(guest)} was restored, but stays stopped. ${causes.join('; ')}`, {
    hint: sentences(
      first
        ? prose`Fix that, then attach the data and start the guest: ${inSequence(first, ...others, start)}`
        : prose`To start it without that data: ${start}`,
      Number(config['onboot']) === 1 && `Mind that it also starts when ${node} boots`,
    ),
    details: {reason: 'not-attached', vmid, node, restored: true, volumes: unattached.map(({volume}) => volume)},
  })
}

/** True for the failure of `lacksVolumes`. The restore itself is complete, and must not be repeated. */
export function isLackingVolumes(failed: Failure): boolean {
  return hasReason(failed, ['not-attached'])
}

function attachCommands(
  prepared: PreparedRestore,
  vmid: number,
  volumes: readonly VolumeFate[],
  config: object,
): Advice[] {
  const {type} = prepared
  const commands = volumes.map((volume) => reattachCommand({type, vmid}, volume, config))
  if (type === 'qemu' || commands.length === 0 || !isProtectedAfter(prepared)) return commands
  return [
    homelab`proxmox lxc config set ${vmid} protection=no`,
    ...commands,
    homelab`proxmox lxc config set ${vmid} protection=yes`,
  ]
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
  prepared: PreparedRestore,
): Promise<Failure> {
  const {node, vmid} = target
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
  if (isLackingVolumes(rollback.error)) {
    const lacking = `${failed.message}; after the rollback, ${rollback.error.message}`
    return withKeptCopy({...rollback.error, message: lacking}, copy)
  }

  // The guest is intact, and only its start failed.
  if (rollback.error.details?.restored === true) return withKeptCopy(withStartHint(stuck, target), copy)
  return withSafetyCopyHint(await withLeftovers(pve, stuck, prepared), copy, prepared.running)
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

/** Adds how to get the previous state back after a restore in place has filled a pool. */
export function afterFilledPool(failed: Failure, prepared: PreparedRestore, copy: BackupMade | undefined): Failure {
  const {running, target, volumes} = prepared
  const isContainerLeft = target?.type === 'lxc' && failed.details?.leftBehind === true
  const holdsAll = copy !== undefined && !volumes.some(({unsaved}) => unsaved)
  if (!isContainerLeft || !holdsAll) return withSafetyCopyHint(failed, copy, running)
  return {
    ...failed,
    hint: sentences(failed.hint, recreateHint({...target, status: 'stopped'}, copy.volume, running)),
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
