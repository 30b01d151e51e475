import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellWord} from '../../../../domain/text/shell-words.js'
import {shortBackupId, UNSIGNED} from '../../../backup/catalog/selection.js'
import type {RestorePlan, RestoreRequest} from '../../../core/drivers/restorer.js'
import {checkFolderSpace} from '../../files/folder-space.js'
import {isEmptyOrNew} from '../../files/restore-files.js'
import {folderOf, formatPath} from '../api/datastores.js'
import {listVms, selectVm, type EsxiInventory, type Vm} from '../api/vms.js'
import type {Context} from '../context.js'

const MAX_NAME_LENGTH = 80

/** The VM that a restore creates. */
export interface Goal {
  readonly name: string
  /** True if the VM is restored as a clone alongside the original. A clone needs a new UUID and new MAC addresses. */
  readonly isClone: boolean
  /** The existing VM that the restore replaces, if any. */
  readonly original?: Vm
}

/**
 * Decides the name of the restored VM, and whether it is a clone or replaces the original. Fails with `already-exists`
 * if the name is taken. Replacing the original with a backup that is unsigned or was made elsewhere requires
 * `--backup`, and fails with `refused` otherwise.
 */
export function goalOf(
  {esxi, settings}: Context,
  request: RestoreRequest,
  inventory: EsxiInventory,
): Result<Goal, Failure> {
  const {as, backup, inPlace, isNamed} = request
  return safeTry(function* () {
    const original = as === undefined ? yield* selectVm(inventory, settings) : undefined
    const isClone = as !== undefined || (original !== undefined && !inPlace)
    if (!isClone && !isNamed && (backup.from !== undefined || backup.isUnauthenticated)) {
      const doubt = backup.from === undefined ? UNSIGNED : `is from ${backup.from}`
      return fail('refused', `${backup.id} ${doubt}`, {
        hint: `To restore it anyway: --backup ${shellWord(shortBackupId(backup.id))}`,
      })
    }

    if (original !== undefined && inPlace) return ok({name: original.name, isClone, original})
    if (as !== undefined && (as.length > MAX_NAME_LENGTH || !/^\S(?:.*\S)?$/.test(as) || /\p{Cc}/u.test(as))) {
      return fail('invalid-parameter', `--as: ${JSON.stringify(as)} is not a valid name for an ESXi VM`, {
        hint: `Use 1 to ${MAX_NAME_LENGTH} printable characters`,
      })
    }

    const name = as ?? (isClone ? `${settings.vm}-restored` : settings.vm)
    // If the config file has no UUID for the VM, the autopilot finds it by name. A clone must not get that name, or it
    // would be mistaken for the original.
    const isReserved = isClone && name === settings.vm && settings.uuid === undefined
    if (isReserved || inventory.vms.some((vm) => vm.name === name)) {
      return fail('already-exists', `the name ${name} is taken on ${esxi.name}`, {
        hint: 'Choose another name with --as',
      })
    }

    return ok({name, isClone})
  })
}

/** Fails with `already-exists` unless the target folder is new or empty, or the restore is being resumed. */
export function checkFolder({isResumed}: RestoreRequest, folder: string): Result<void, Failure> {
  if (isResumed || isEmptyOrNew(folder)) return ok()
  return fail('already-exists', `${folder} is not an empty folder`, {hint: 'Choose a new folder'})
}

/** Checks and describes a restore without changing anything. Fails like `checkFolder`, `goalOf` and `listVms`. */
export function planEsxiRestore(context: Context, request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
  const {esxi, service, settings} = context
  const {backup, isResumed, target} = request
  const id = shortBackupId(backup.id)
  const preview = {service: service.name, backup: backup.id}
  return safeTry(async function* () {
    if (target !== undefined) {
      yield* checkFolder(request, target)
      yield* checkFolderSpace({host: undefined, programs: context.autopilot.programs}, target, request)
      return ok({preview: {...preview, target}, text: `would restore ${id} to ${target}`, warnings: []})
    }

    const inventory = yield* listVms(esxi)
    const goal = goalOf(context, request, inventory)
    // An interrupted restore may already have registered the VM.
    if (isResumed && goal.isErr() && goal.error.kind === 'already-exists') {
      return ok({preview, text: `would complete the restore of ${id}`, warnings: []})
    }

    const {isClone, name, original} = yield* goal
    const described = {...preview, host: esxi.name, name, inPlace: original !== undefined}
    if (original === undefined) {
      const text = isClone
        ? `would restore ${id} as the stopped VM ${name} on ${esxi.name}, with new MAC addresses and its network disconnected`
        : `would restore ${id} as the stopped VM ${name} on ${esxi.name}, with its original MAC addresses`
      const mayExist = !isClone && inventory.invalid.length > 0
      const warning = `${esxi.name} has invalid (unreadable) VMs. If ${settings.vm} is one of them, unregister it before you restore it`
      return ok({preview: described, text, warnings: mayExist ? [warning] : []})
    }

    const steps = [
      `would upload ${id} to a new folder on ${esxi.name}`,
      ...(original.isRunning ? [`would ${original.hasTools ? 'shut down' : 'power off'} ${name}`] : []),
      `would unregister ${name}, and keep its files and snapshots in ${formatPath(folderOf(original.vmx))}`,
      `would register the restored VM as ${name}${original.isRunning ? ', and start it' : ''}`,
    ]
    const warnings = ['the VM loses its autostart setting and its ESXi permissions, because it is registered again']
    const confirmation = {question: `Replace the VM ${name} on ${esxi.name}?`, name}
    return ok({preview: described, text: steps.join('\n'), warnings, confirmation})
  })
}
