import {randomUUID} from 'node:crypto'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {failure, isOutcomeUnknown, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import {shortBackupId} from '../../../backup/catalog/selection.js'
import type {RestoreContext, RestoreResult, RestoreFailure, RestoreRequest} from '../../../core/drivers/restorer.js'
import {toBytes, toText} from '../../../core/programs/tar-format.js'
import {newRunId} from '../../../core/settings/run.js'
import {folderOf, formatPath, hostPath, parsePath, resolvePath, type Datastore} from '../api/datastores.js'
import {readHardware, type VirtualDisk} from '../api/devices.js'
import {isLicenseRestriction} from '../api/soap.js'
import {shutDown, listVms, powerOn, refresh, vmAt, type Vm} from '../api/vms.js'
import {readVmx} from '../backup/read-vm.js'
import type {Context} from '../context.js'
import {restoredVmx, withHostDevices, type RestoredVmx} from '../format/restored-vmx.js'
import {checkFolder, goalOf, type Goal} from './plan.js'
import {abandon, swapVms, type Swap} from './swap.js'
import {restoreToFolder} from './to-folder.js'
import {deleteUpload, uploadVm, type Uploaded} from './upload.js'

const FREE_LICENSE_HINT = 'Restore with --to DIR, then upload and register the files in the ESXi Host Client'

/**
 * Restores an ESXi VM, or completes an interrupted restore. The original VM is not touched until the backup is fully
 * uploaded. Fails with a `RestoreFailure`.
 * For resuming, `progress.staged` records the folder name during the upload, and the `.vmx` path after it.
 */
export function restore(
  context: Context,
  request: RestoreRequest,
  attempt: RestoreContext,
): ResultAsync<RestoreResult, Failure> {
  const {service, settings} = context
  const {backup, target} = request
  const result = {service: service.name, backup: backup.id}
  const done = `${service.name}: restored ${shortBackupId(backup.id)}`
  if (target !== undefined) {
    return checkFolder(request, target)
      .asyncAndThen(() => restoreToFolder(request, target, settings.vm))
      .map((written) => ({...result, target, summary: `${done} to ${target}`, warnings: warningsOf(written)}))
  }

  return restoreToHost(context, request, attempt)
    .map(({notes, vm, warnings}) => ({
      ...result,
      name: vm.name,
      vmx: formatPath(vm.vmx),
      notes,
      summary: [`${done} as ${vm.name} in ${formatPath(folderOf(vm.vmx))}`, ...notes].join('\n'),
      warnings,
    }))
    .mapErr((failed) => (isLicenseRestriction(failed) ? {...failed, hint: FREE_LICENSE_HINT} : failed))
}

interface Outcome {
  readonly vm: Vm
  readonly notes: readonly string[]
  readonly warnings: readonly string[]
}

function restoreToHost(
  context: Context,
  request: RestoreRequest,
  attempt: RestoreContext,
): ResultAsync<Outcome, Failure> {
  const {autopilot, esxi, service} = context
  const {isScheduled, onProgress, progress} = attempt
  const {before, staged} = progress
  return safeTry(async function* () {
    const inventory = yield* listVms(esxi)
    let vmx = parsePath(staged)
    const registered = vmx && vmAt(inventory, vmx)
    if (registered !== undefined) {
      if (before?.wasRunning === true) yield* powerOn(esxi, registered).mapErr(asComplete)

      const notes = before === undefined ? [] : yield* replacedVmNotes(context, registered, undefined, [])
      return ok({vm: registered, notes, warnings: []})
    }

    const goal = yield* goalOf(context, request, inventory)
    const swapOf = (folder: string, original: Vm | undefined): Swap => ({
      folder,
      original,
      wasRunning: before?.wasRunning ?? original?.isRunning ?? false,
      onDiscard: () => onProgress({staged: folder}),
    })
    // The daemon cancels an interrupted restore instead of resuming it. The user would not expect the VM to be replaced
    // hours after the restore command ended.
    if (isScheduled && staged !== undefined && goal.original !== undefined) {
      const cause = failure('refused', 'the restore was interrupted before it replaced the VM')
      // After the upload, the VM may be shutting down. It then counts as running, and would not be started again.
      if (vmx !== undefined) ignoreFailure(await shutDown(esxi, goal.original), 'the VM then keeps running')

      return abandon(esxi, swapOf(vmx === undefined ? staged : folderOf(vmx).path, goal.original), cause)
    }

    let warnings: readonly string[] = []
    if (vmx === undefined) {
      if (staged !== undefined) yield* deleteUpload(esxi, staged)

      const {timing} = autopilot
      const folder = `${service.name}-${newRunId(timing.now(), () => timing.random())}`
      onProgress({staged: folder})
      const uploaded = yield* uploadFor(context, request, goal, folder).mapErr((failed) =>
        before === undefined ? {...failed, isPartial: false} : failed,
      )
      vmx = uploaded.vmx
      warnings = warningsOf(uploaded)
      onProgress({staged: formatPath(vmx)})
    }

    const original = goal.original && (yield* refresh(esxi, goal.original))
    const swap = swapOf(folderOf(vmx).path, original)
    const formerDisks = original === undefined ? [] : (yield* readHardware(esxi, original.ref)).disks
    if (original !== undefined) onProgress({before: {wasRunning: swap.wasRunning, tasks: []}})

    const wasUnregistered = original === undefined && before !== undefined
    const vm = yield* swapVms(esxi, swap, vmx, goal.name).mapErr((failed) =>
      wasUnregistered && !isOutcomeUnknown(failed) ? withoutOriginal(failed) : failed,
    )
    if (swap.wasRunning) yield* powerOn(esxi, vm).mapErr(asComplete)

    const isReplacement = original !== undefined || wasUnregistered
    return ok({vm, notes: isReplacement ? yield* replacedVmNotes(context, vm, original, formerDisks) : [], warnings})
  })
}

function uploadFor(context: Context, data: RestoreRequest, goal: Goal, folder: string): ResultAsync<Uploaded, Failure> {
  const {settings} = context
  const {isClone, name, original} = goal
  const identity = isClone
    ? ({name, uuid: randomUUID(), network: 'disconnected'} as const)
    : ({name, uuid: original?.uuid ?? settings.uuid, network: 'original'} as const)
  return safeTry(async function* () {
    const inherit = original === undefined ? undefined : yield* hostDevicesOf(context, original)
    return uploadVm(context, {
      data,
      folder,
      configure(saved, disks, datastores) {
        const restored = restoredVmx(saved.vmx, disks, identity)
        return inherit?.(restored, datastores) ?? restored
      },
    })
  })
}

type Inherit = (restored: RestoredVmx, datastores: readonly Datastore[]) => RestoredVmx

function hostDevicesOf({esxi}: Context, original: Vm): ResultAsync<Inherit, Failure> {
  return safeTry(async function* () {
    const present = yield* readVmx(esxi, original)
    const {disks} = yield* readHardware(esxi, original.ref)
    const leftOut = disks.filter((disk) => disk.leftOut !== undefined).map(({slot}) => slot)
    return ok<Inherit>((restored, datastores) =>
      withHostDevices(restored, present, leftOut, (file) => {
        const resolved = resolvePath(toText(file), original.vmx, datastores)
        return resolved === undefined ? file : toBytes(hostPath(resolved, datastores))
      }),
    )
  })
}

function asComplete(failed: Failure): RestoreFailure {
  return {
    ...failed,
    message: `the VM was restored, but is not running: ${failed.message}`,
    isPartial: isOutcomeUnknown(failed),
  }
}

/**
 * Extends a restore error to tell the user to register the original VM in ESXi again. Used if an earlier attempt
 * unregistered that VM. The autopilot cannot register it, because it no longer knows the path of its `.vmx` file.
 */
function withoutOriginal(failed: Failure): RestoreFailure {
  const message = `${failed.message}. The original VM is no longer registered, but its files are unchanged`
  return {
    hint: 'To get the original VM back, register its .vmx file in the ESXi Host Client',
    ...failed,
    message,
    isPartial: true,
  }
}

/**
 * Returns notes for the user about the VM that a restore has replaced, including which of its files are still needed.
 * @param original the replaced VM; undefined if an earlier attempt has already unregistered it
 */
function replacedVmNotes(
  {esxi}: Context,
  restored: Vm,
  original: Vm | undefined,
  formerDisks: readonly VirtualDisk[],
): ResultAsync<readonly string[], Failure> {
  const former = original === undefined ? 'their folder' : formatPath(folderOf(original.vmx))
  return readHardware(esxi, restored.ref).map(({disks}) => {
    const notes = [`the replaced VM is no longer registered. Its files are still in ${former}, until you delete them`]
    if (original === undefined) {
      notes.push('if you added a disk after the backup, its data is only in the files of the replaced VM')
    }

    for (const {file, leftOut, slot} of disks) {
      if (file !== undefined && leftOut !== undefined) {
        notes.push(`do not delete ${formatPath(file)}: it is still attached as ${slot} to the restored VM`)
      }
    }

    for (const {file, slot} of formerDisks) {
      if (file !== undefined && !disks.some((disk) => disk.slot === slot)) {
        notes.push(`${slot} is not in the backup, and is no longer attached. Its data is only in ${formatPath(file)}`)
      }
    }

    return notes
  })
}

function warningsOf({dropped, saved}: Pick<Uploaded, 'dropped' | 'saved'>): string[] {
  return [
    ...(dropped.length > 0
      ? [`these devices and settings depend on the ESXi host, and were not restored: ${dropped.join(', ')}`]
      : []),
    ...(saved.consistency === 'crash'
      ? ['the backup is crash-consistent: the guest boots as after a power failure']
      : []),
  ]
}
