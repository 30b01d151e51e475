import {ok, safeTry} from 'neverthrow'
import {parseBackupVolume} from '../../../domain/backup/backup.js'
import {defined} from '../../../domain/defined.js'
import {guestLabel, nameOf, type Guest} from '../../../domain/guest.js'
import {BackupInventoryService} from '../../../services/backup/find.js'
import {restoredText, restoreSteps} from '../../../services/backup/restore-text.js'
import type {Autopilot} from '../../autopilot.js'
import type {Async} from '../../catalog/payload.js'
import type {
  RestoreContext,
  Restored,
  RestoreFailure,
  RestorePlan,
  Restorer,
  RestoreRequest,
} from '../../catalog/restorer.js'
import {outcomeOf} from '../../settings/run.js'
import type {ServiceSettings} from '../../settings/settings.js'
import {guestToOverwrite, planGuestRestore, restoreGuest} from './restore-guest.js'
import {guestSandbox} from './sandbox.js'
import {archiveNameOf, stage, unstage} from './staging.js'
import {taskOptions} from './tasks.js'

const RESTORE_TASK = /:(?:qm|vz)restore:/

/** Restores a VM or container from a Proxmox storage, or from a copy at any other destination. */
export function guestRestorer(service: ServiceSettings, autopilot: Autopilot): Restorer {
  return {
    capabilities: {toFolder: false, asNewGuest: true, hasFiles: service.type === 'lxc'},
    planRestore: (request) => plan(autopilot, service, request),
    restore: (request, context) => restore(autopilot, service, request, context),
    sandbox: guestSandbox(service, autopilot),
  }
}

function plan(autopilot: Autopilot, service: ServiceSettings, request: RestoreRequest): Async<RestorePlan> {
  const {as, backup, inPlace} = request
  const choice = {inPlace, ...defined({as})}
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const volume = (yield* request.open()).native?.ref
    if (volume !== undefined) {
      const {prepared, preview, warnings} = yield* planGuestRestore(pve, service, volume, choice)
      return ok({preview, text: restoreSteps(prepared), warnings, ...confirmationFor(prepared.target)})
    }

    // The exact steps depend on the saved configuration, which can only be read once the archive is on a storage.
    const {vmid} = yield* archiveNameOf(service, backup)
    const overwritten = inPlace ? yield* guestToOverwrite(pve, service, vmid) : undefined
    const over = overwritten === undefined ? '' : ` over ${guestLabel(overwritten)}`
    const text = `would bring ${backup.volume} back to the cluster, and restore it${over}`
    return ok({preview: choice, text, warnings: [], ...confirmationFor(overwritten)})
  })
}

function confirmationFor(guest: Guest | undefined): Pick<RestorePlan, 'confirmation'> {
  return guest === undefined ? {} : {confirmation: {question: `Overwrite ${guestLabel(guest)}?`, name: nameOf(guest)}}
}

function restore(
  autopilot: Autopilot,
  service: ServiceSettings,
  request: RestoreRequest,
  context: RestoreContext,
): Async<Restored> {
  return safeTry(async function* () {
    const pve = yield* await autopilot.cluster()
    const {isStaged, volume} = yield* volumeFor(autopilot, service, request, context)
    const options = taskOptions(autopilot, (task) => {
      if (RESTORE_TASK.test(task)) context.onTask(task)
    })
    const restored = await restoreGuest({pve, service, volume, request, context, options})
    // A restore that can be resumed still needs its archive.
    if (isStaged && (restored.isOk() || !isResumable(restored.error))) {
      const removed = await unstage(autopilot, volume)
      if (removed.isErr()) options.onWarning?.(`${volume} is not needed any more, but could not be deleted`)
    }

    const guest = yield* restored
    // The plan could not show these warnings.
    if (isStaged) for (const warning of guest.warnings ?? []) options.onWarning?.(warning)
    return ok({...guest, summary: restoredText(guest)})
  })
}

function isResumable({isPartial, kind}: RestoreFailure): boolean {
  return isPartial === true || outcomeOf(kind) === 'unknown'
}

/** Returns the volume to restore from. Sends a copy to the cluster, unless an earlier attempt has already done so. */
function volumeFor(
  autopilot: Autopilot,
  service: ServiceSettings,
  {backup, inPlace, isResumed, open}: RestoreRequest,
  {onProgress, progress}: RestoreContext,
): Async<{readonly volume: string; readonly isStaged: boolean}> {
  return safeTry(async function* () {
    // Earlier versions recorded the volume of a staged copy as the backup's ID, which its destination does not know.
    if (isResumed && parseBackupVolume(backup.id) !== undefined) return ok({volume: backup.id, isStaged: false})
    if (progress.staged !== undefined) {
      const pve = yield* await autopilot.cluster()
      const found = await pve.service(BackupInventoryService).find(progress.staged)
      if (found.isOk()) return ok({volume: progress.staged, isStaged: true})
    }

    const payload = yield* open()
    const {ref, verify} = payload.native ?? {}
    const options = taskOptions(autopilot)
    // Anyone who can write to a shared storage can replace an archive with another one of the same size.
    if (inPlace && verify !== undefined) {
      options.onStep?.({text: `verify ${backup.id}`})
      for (const warning of yield* verify()) options.onWarning?.(warning)
    }

    if (ref !== undefined) return ok({volume: ref, isStaged: false})
    options.onStep?.({text: `bring ${backup.id} back to the cluster`})
    const staged = yield* stage(autopilot, service, backup, payload)
    onProgress({staged})
    return ok({volume: staged, isStaged: true})
  })
}
