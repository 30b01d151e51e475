import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {leavesOpen, type Failure} from '../../../../domain/failure.js'
import type {Async} from '../../../catalog/payload.js'
import type {RestoreFailure} from '../../../catalog/restorer.js'
import type {Esxi} from '../api/client.js'
import {formatPath, type DatastorePath} from '../api/datastores.js'
import {listVms, powerOff, powerOn, register, shutDown, unregister, vmAt, type Vm} from '../api/vms.js'
import {deleteUpload} from './upload.js'

/** An upload, and the VM that it is to replace. */
export interface Swap {
  /** Name of the folder of the upload. */
  readonly folder: string
  readonly original: Vm | undefined
  readonly wasRunning: boolean
  /** Records that the upload can no longer be used. */
  readonly onDiscard: () => void
}

/** Registers an uploaded VM instead of the original. If the host refuses a step, the original comes back. */
export function swapVms(esxi: Esxi, swap: Swap, vmx: DatastorePath, name: string): Async<Vm> {
  const {original} = swap
  const swapped = safeTry(async function* () {
    // Between the two requests, the host has neither VM, so Ctrl-C must wait.
    const steady = esxi.uninterrupted()
    if (original !== undefined) {
      yield* stop(esxi, original)
      yield* unregister(steady, original)
    }

    return register(steady, vmx, name)
  })
  return swapped.orElse((failed) =>
    leavesOpen(failed) ? err({...failed, isPartial: true}) : abandon(esxi.uninterrupted(), swap, failed),
  )
}

/** A guest that does not shut down is powered off, because it is often broken, and that is why it is being restored. */
function stop(esxi: Esxi, vm: Vm): Async<unknown> {
  if (!vm.isRunning) return okAsync()
  if (!vm.hasTools) return powerOff(esxi, vm)
  return shutDown(esxi, vm).orElse((failed) =>
    failed.kind === 'timeout' || failed.kind === 'task-failed' ? powerOff(esxi, vm) : err(failed),
  )
}

/** Puts the original back as it was, deletes the upload, and fails with `cause`. */
export function abandon(esxi: Esxi, swap: Swap, cause: Failure): Async<never> {
  const {folder, onDiscard, original, wasRunning} = swap
  const undo = async (): Promise<Result<never, RestoreFailure>> => {
    const back = original === undefined ? ok() : await bringBack(esxi, original, wasRunning)
    if (back.isErr() && original !== undefined) {
      const message = `${cause.message}. The original did not come back: ${back.error.message}`
      return err({kind: 'rollback-failed', message, hint: `Its files are unchanged: ${formatPath(original.vmx)}`})
    }

    onDiscard()
    const deleted = await deleteUpload(esxi, folder)
    const hint = deleted.isErr() ? {hint: `Delete the folder ${folder} from the datastores of ${esxi.name}`} : {}
    const message = original === undefined ? cause.message : `${cause.message}; ${original.name} is as it was`
    return err({...hint, ...cause, message, isPartial: false})
  }
  return new ResultAsync(undo())
}

function bringBack(esxi: Esxi, original: Vm, wasRunning: boolean): Async<unknown> {
  return safeTry(async function* () {
    const vm = vmAt(yield* listVms(esxi), original.vmx) ?? (yield* register(esxi, original.vmx, original.name))
    return wasRunning ? powerOn(esxi, vm) : ok(undefined)
  })
}
