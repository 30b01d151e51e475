import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {isOutcomeUnknown, type Failure} from '../../../../domain/failure.js'
import type {RestoreFailure} from '../../../core/drivers/restorer.js'
import type {Esxi} from '../api/client.js'
import {formatPath, type DatastorePath} from '../api/datastores.js'
import {listVms, powerOff, powerOn, register, shutDown, unregister, vmAt, type Vm} from '../api/vms.js'
import {deleteUpload} from './upload.js'

/** An uploaded VM, and the original VM that it replaces. */
export interface Swap {
  /** Name of the datastore folder that the restored VM was uploaded to. */
  readonly folder: string
  readonly original: Vm | undefined
  readonly wasRunning: boolean
  /** Records that the uploaded VM is being discarded, so that a later attempt does not reuse it. */
  readonly onDiscard: () => void
}

/**
 * Replaces the original VM with an uploaded VM in the ESXi inventory. If the host refuses a step, the original is
 * registered again. Returns the failures of `Esxi.task`, with `isPartial` set if the outcome is unknown.
 */
export function swapVms(esxi: Esxi, swap: Swap, vmx: DatastorePath, name: string): ResultAsync<Vm, Failure> {
  const {original} = swap
  const swapped = safeTry(async function* () {
    // Ignore Ctrl-C from here on. The host would finish the shutdown anyway, and later neither VM would be registered.
    const steady = esxi.uninterrupted()
    if (original !== undefined) {
      yield* stop(steady, original)
      yield* unregister(steady, original)
    }

    return register(steady, vmx, name)
  })
  return swapped.orElse((failed) =>
    isOutcomeUnknown(failed) ? err({...failed, isPartial: true}) : abandon(esxi.uninterrupted(), swap, failed),
  )
}

/** Shuts a VM down, or powers it off if that fails. A VM that is being restored is often too broken to shut down. */
function stop(esxi: Esxi, vm: Vm): ResultAsync<unknown, Failure> {
  if (!vm.isRunning) return okAsync()
  if (!vm.hasTools) return powerOff(esxi, vm)
  return shutDown(esxi, vm).orElse((failed) =>
    failed.kind === 'timeout' || failed.kind === 'task-failed' ? powerOff(esxi, vm) : err(failed),
  )
}

/**
 * Rolls back a failed VM replacement: registers the original again, deletes the uploaded files, and fails with `cause`.
 */
export function abandon(esxi: Esxi, swap: Swap, cause: Failure): ResultAsync<never, Failure> {
  const {folder, onDiscard, original, wasRunning} = swap
  const undo = async (): Promise<Result<never, RestoreFailure>> => {
    const back = original === undefined ? ok() : await registerOriginal(esxi, original, wasRunning)
    if (back.isErr() && original !== undefined) {
      const message = `${cause.message}. The original VM could not be put back: ${back.error.message}`
      return err({
        kind: 'rollback-failed',
        message,
        hint: `The files of the original VM are unchanged: ${formatPath(original.vmx)}`,
      })
    }

    onDiscard()
    const deleted = await deleteUpload(esxi, folder)
    const hint = deleted.isErr() ? {hint: `Delete the folder ${folder} from the datastores of ${esxi.name}`} : {}
    const message = original === undefined ? cause.message : `${cause.message}; ${original.name} is unchanged`
    return err({...hint, ...cause, message, isPartial: false})
  }

  return new ResultAsync(undo())
}

function registerOriginal(esxi: Esxi, original: Vm, wasRunning: boolean): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const vm = vmAt(yield* listVms(esxi), original.vmx) ?? (yield* register(esxi, original.vmx, original.name))
    return wasRunning ? powerOn(esxi, vm) : ok(undefined)
  })
}
