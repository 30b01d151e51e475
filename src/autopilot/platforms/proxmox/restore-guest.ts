import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {guestLabel, type Guest} from '../../../domain/guest.js'
import type {TaskReport, TaskSummary} from '../../../domain/task/task.js'
import {readUpid} from '../../../domain/task/upid.js'
import {sentences, homelab, prose} from '../../../domain/text/advice.js'
import {GuestRepository} from '../../../repositories/guest/guests.js'
import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import {OTHER_STORAGE} from '../../../services/backup/plan-restore.js'
import type {GuestRestoreRequest as GuestRequest} from '../../../services/backup/restore-request.js'
import {BackupRestoreService, type GuestRestorePlan, type RestoredGuest} from '../../../services/backup/restore.js'
import {PowerService} from '../../../services/guest/power.js'
import {GuestService} from '../../../services/lookup/guests.js'
import type {NodeShell} from '../../../services/node/node-shell.js'
import type {WaitOptions} from '../../../services/operation/wait-options.js'
import {PoolGuard} from '../../../services/storage/pool-guard.js'
import {TaskService} from '../../../services/task/tasks.js'
import type {OriginalState, RestoreContext, RestoreFailure, RestoreRequest} from '../../core/drivers/restorer.js'
import {guestSelector, type ServiceSettings} from '../../core/settings/settings.js'

interface GuestChoice
  extends
    Pick<RestoreRequest, 'as' | 'inPlace'>,
    Pick<GuestRequest, 'earlierVolumes' | 'isCheckedLater' | 'overcommit' | 'testRecord'> {
  /** Back up the guest before it is overwritten. Default: true. */
  readonly safetyCopy?: boolean
  /** Whether to start the guest after the restore. By default, it is started only if it was running before. */
  readonly start?: boolean
  readonly ssh?: NodeShell
  /** The Proxmox resource pool to which a new guest is added. */
  readonly pool?: string | undefined
}

/** One attempt to restore a guest from a volume on a Proxmox storage. */
export interface GuestRestoreAttempt extends Pick<GuestRequest, 'testRecord'> {
  readonly ssh: NodeShell
  readonly pve: Pve
  readonly service: ServiceSettings
  readonly volume: string
  readonly pool?: string | undefined
  readonly request: RestoreRequest
  readonly context: RestoreContext
  readonly options: WaitOptions
}

/** Plans to restore a guest in place or under a new name. A deleted guest gets its former VMID back. */
export function planGuestRestore(
  pve: Pve,
  service: ServiceSettings,
  volume: string,
  choice: GuestChoice,
): ReturnType<BackupRestoreService['plan']> {
  const {as, earlierVolumes, isCheckedLater, overcommit, pool, safetyCopy = true, ssh, start, testRecord} = choice
  const vmid = parseBackupVolume(volume)?.vmid
  return safeTry(async function* () {
    const found = await pve.service(GuestService).find(...guestSelector(service))
    const isGone = as === undefined && found.isErr() && found.error.kind === 'not-found'
    const inPlace = choice.inPlace && !isGone
    if (inPlace) yield* guestToOverwrite(pve, service, vmid)
    return pve.service(BackupRestoreService).plan({
      backup: volume,
      places: {},
      inPlace,
      stop: inPlace,
      safetyCopy: inPlace && safetyCopy,
      live: false,
      settings: {storage: {from: new Map()}, options: {}},
      ...defined({earlierVolumes, isCheckedLater, overcommit, ssh, start, testRecord}),
      ...(!inPlace && defined({pool})),
      ...(isGone && defined({vmid})),
      ...(!inPlace && !isGone && {name: as ?? `${service.name}-restored`}),
    })
  })
}

/** Replaces the hint of a refusal that advises flags of `proxmox backup restore`, which the autopilot lacks. */
export function withOwnFlags<F extends Failure>(failed: F): F {
  // The hint of a restore that has begun says how to get the previous state back.
  if (failed.details?.safetyCopy !== undefined || !needsOtherFlags(failed)) return failed
  return {
    ...failed,
    hint: sentences(
      failed.hint === OTHER_STORAGE && prose`See: ${homelab`proxmox storage list`}`,
      prose`For more options, restore the archive directly: ${homelab`proxmox backup restore --help`}`,
    ),
  }
}

function needsOtherFlags({details = {}, hint, kind}: Failure): boolean {
  // This hint is put on failures of several kinds.
  if (hint === OTHER_STORAGE) return true
  if (kind === 'vmid-conflict') return true
  // With a VMID, the guest was restored under another name, and the hint renames it.
  if (kind === 'already-exists') return details.names !== undefined && details.vmid === undefined
  if (kind === 'no-capacity') return details.rejected !== undefined || details.field === 'vmids'
  return details.reason === 'address-taken' || details.reason === 'storage-not-on-node'
}

/**
 * Returns the guest that an in-place restore would overwrite, or undefined if it was deleted. Fails with `refused` if
 * that guest's VMID differs from the backup's, because the backup might then be of a different guest.
 */
export function guestToOverwrite(
  pve: Pve,
  service: ServiceSettings,
  vmid: number | undefined,
): ResultAsync<Guest | undefined, Failure> {
  return pve
    .service(GuestService)
    .find(...guestSelector(service))
    .orElse((failed) => (failed.kind === 'not-found' ? ok(undefined) : err(failed)))
    .andThen((guest) => {
      if (guest === undefined || vmid === undefined || guest.vmid === vmid) return ok(guest)
      return fail('refused', `cannot overwrite ${guestLabel(guest)} with a backup of VMID ${vmid}`, {
        hint: 'Restore it as a new guest with --as NAME',
      })
    })
}

/** Restores a guest, or completes an interrupted restore. Fails with a `RestoreFailure`. */
export function restoreGuest(attempt: GuestRestoreAttempt): ResultAsync<RestoredGuest, Failure> {
  const {context, pool, pve, request, service, ssh, testRecord, volume} = attempt
  const {before, task} = context.progress
  const {as, inPlace, overcommit} = request
  const guests = pve.service(GuestService)
  return safeTry(async function* () {
    const original = inPlace ? await guests.find(...guestSelector(service)) : undefined
    if (original?.isOk() === true) return overwrite(attempt, original.value)

    // The Proxmox restore task of an interrupted attempt may still be running on the node.
    if (!inPlace && task !== undefined) {
      const ended = await followRestore(attempt, task)
      if (ended.isErr() && ended.error.kind === 'no-capacity') return err(ended.error)
      if (ended.isOk()) {
        const type = task.includes(':qmrestore:') ? 'qemu' : 'lxc'
        const created = yield* guests.find(type, `vmid=${Number(task.split(':')[6])}`)
        return complete(attempt, created, task, before?.wasRunning === true)
      }
    }

    const start = before?.wasRunning || undefined
    const plan = yield* planGuestRestore(pve, service, volume, {
      inPlace,
      pool,
      ssh,
      testRecord,
      ...defined({as, overcommit, start}),
    })
    return applyRecorded(attempt, plan)
  })
}

/** Applies a plan, and first records the fates of the volumes for an attempt that resumes this one. */
export function applyRecorded(
  {context, options}: GuestRestoreAttempt,
  plan: GuestRestorePlan,
): ResultAsync<RestoredGuest, Failure> {
  context.onProgress({volumes: plan.prepared.volumes})
  return plan.apply(options)
}

function overwrite(attempt: GuestRestoreAttempt, guest: Guest): ResultAsync<RestoredGuest, Failure> {
  const {context, pve, request, service, ssh, testRecord, volume} = attempt
  const recorded = context.progress.before
  return safeTry(async function* () {
    if (recorded !== undefined) yield* waitForTasks(attempt, guest, recorded)

    const tasks = yield* restoreTasks(pve, guest)
    const before = recorded ?? {wasRunning: guest.status === 'running', tasks: tasks.map(({upid}) => upid)}
    const isNew = ({upid}: TaskSummary): boolean => !before.tasks.includes(upid)
    const earlier = tasks.find((task) => isNew(task))
    const hasSucceeded = earlier?.state === 'ok' || earlier?.state === 'warnings'
    // A successful task after a failed one may have restored the safety copy instead of the requested backup.
    const mayBeRolledBack = hasSucceeded && tasks.some((task) => isNew(task) && task.state === 'failed')
    if (before.isPartial !== true && hasSucceeded && !mayBeRolledBack) {
      return complete(attempt, guest, earlier.upid, before.wasRunning)
    }

    const hasBegun = earlier !== undefined || before.isPartial === true
    if (!hasBegun && recorded !== undefined && context.isScheduled) return err(await undo(attempt, guest, before))

    context.onProgress({before})
    const choice = {
      inPlace: true,
      earlierVolumes: context.progress.volumes,
      overcommit: request.overcommit,
      ssh,
      testRecord,
      safetyCopy: request.skipsSafetyCopy !== true && (!hasBegun || mayBeRolledBack),
      ...(before.wasRunning && {start: true}),
    }
    const planned = await planGuestRestore(pve, service, volume, choice)
    // The interrupted attempt may have stopped the guest, and its safety copy may have taken the space for another.
    if (planned.isErr() && !hasBegun && recorded !== undefined) yield* startAgain(attempt, guest, before)

    const restored = await planned.asyncAndThen((plan) => applyRecorded(attempt, plan))
    if (restored.isOk()) return restored
    if (restored.error.kind === 'rolled-back') return err<never, RestoreFailure>({...restored.error, isPartial: false})

    const isPartial = hasBegun || (await restoreTasks(pve, guest).unwrapOr([])).some((task) => isNew(task))
    const failed: RestoreFailure = {...restored.error, isPartial}
    return err(failed)
  })
}

/** Cancels an interrupted restore that had not yet overwritten the guest. */
async function undo(attempt: GuestRestoreAttempt, guest: Guest, before: OriginalState): Promise<RestoreFailure> {
  const state = await startAgain(attempt, guest, before).match(
    () => `${guestLabel(guest)} is unchanged`,
    ({message}) => `${guestLabel(guest)} could not be started again: ${message}`,
  )
  return {...failure('refused', `the restore was interrupted before it wrote any data; ${state}`), isPartial: false}
}

function startAgain(
  {options, pve}: GuestRestoreAttempt,
  guest: Guest,
  {wasRunning}: OriginalState,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const status = yield* pve.repository(GuestRepository).status(guest)
    if (wasRunning && status !== 'running') yield* pve.service(PowerService).power('start', guest, {}, options)
    return ok()
  })
}

/** Waits for the guest's running Proxmox tasks, which an interrupted restore may have left behind. */
function waitForTasks(attempt: GuestRestoreAttempt, guest: Guest, before: OriginalState): ResultAsync<void, Failure> {
  const {options, pve} = attempt
  return safeTry(async function* () {
    const tasks = yield* pve.repository(TaskRepository).list(guest.node, {vmid: guest.vmid})
    const restores = tasks.filter(({type, upid}) => type.endsWith('restore') && !before.tasks.includes(upid))
    // A restore after a failed one may be putting the safety copy back.
    const mayBeRollback = restores.some(({state}) => state === 'failed')
    for (const task of tasks.filter(({state}) => state === 'running')) {
      if (restores.includes(task) && !mayBeRollback) {
        const ended = await followRestore(attempt, task.upid)
        if (ended.isErr() && ended.error.kind === 'no-capacity') return err(ended.error)
      }

      yield* pve.service(TaskService).wait(task.upid, `task of ${guestLabel(guest)}`, options)
    }

    return ok()
  })
}

/** Waits for the restore task of an interrupted attempt. Fails like `PoolGuard.waitOk`. */
export function followRestore({options, pve}: GuestRestoreAttempt, upid: string): ResultAsync<TaskReport, Failure> {
  return readUpid(upid).asyncAndThen(({id, node, type}) => {
    const guard = new PoolGuard(pve, {node, type: type === 'qmrestore' ? 'qemu' : 'lxc', volumes: 'unknown'}, options)
    return guard.waitOk(upid, `the interrupted restore of VMID ${id}`)
  })
}

/** Lists the restore tasks of a guest, newest first. */
function restoreTasks(pve: Pve, {node, type, vmid}: Guest): ResultAsync<TaskSummary[], Failure> {
  return pve.repository(TaskRepository).list(node, {vmid, type: type === 'qemu' ? 'qmrestore' : 'vzrestore'})
}

/** Completes an interrupted restore whose Proxmox task was already started. */
function complete(
  attempt: GuestRestoreAttempt,
  guest: Guest,
  upid: string,
  start: boolean,
): ResultAsync<RestoredGuest, Failure> {
  const {options, pve, request, ssh, volume} = attempt
  const {inPlace} = request
  return safeTry(async function* () {
    const task = yield* pve.service(TaskService).waitOk(upid, 'restore', options)
    const plan = yield* pve.service(BackupRestoreService).plan({
      backup: volume,
      places: {},
      inPlace,
      stop: false,
      safetyCopy: false,
      live: false,
      start,
      ssh,
      settings: {storage: {from: new Map()}, options: {}},
      done: {task, guest},
      earlierVolumes: attempt.context.progress.volumes,
      ...(!inPlace && defined({vmid: guest.vmid, name: guest.name})),
    })
    return plan.apply(options)
  })
}
