import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../../domain/failure.js'
import {shellWord} from '../../../domain/text/shell-words.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {RestoreContext, RestoreResult, RestorePlan, Restorer, RestoreRequest} from '../../core/drivers/restorer.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {domainFileRestorer} from './in-place.js'
import type {NewGuest} from './new-definition.js'
import {checkGuest, createGuest, planGuest} from './new-guest.js'
import {domainOf} from './virsh.js'

/**
 * Matches valid names for a new VM. The name is also used for a folder, and must not be a number, which virsh would
 * take for a domain ID.
 */
const VALID_NAME = /^(?!\d+$)\w[\w.+-]{0,99}$/

/**
 * Restores a libvirt VM as a new VM, over the original, or to a folder. If the VM was deleted, the default is to
 * recreate it under its original name and paths.
 */
export function domainRestorer(
  service: ServiceSettings,
  autopilot: Autopilot,
): Pick<Restorer, 'lastRestore' | 'planRestore' | 'restore'> {
  const original = domainOf(service, autopilot.programs)
  const files = domainFileRestorer(service, autopilot)

  function isDeleted({as}: RestoreRequest): ResultAsync<boolean, Failure> {
    return as === undefined ? original.exists().map((exists) => !exists) : okAsync(false)
  }

  function guestFor({as = `${service.name}-restored`}: RestoreRequest): ResultAsync<NewGuest, Failure> {
    if (VALID_NAME.test(as)) return planGuest(service, original, as, false)

    const hint = 'Use up to 100 letters, digits and the characters _ . + -, starting with a letter'
    return failAsync('usage', `--as: ${shellWord(as)} is not a valid name for a VM`, {hint})
  }

  function previewOf({backup}: RestoreRequest, {folder, name}: NewGuest): RestorePlan['preview'] {
    return {service: service.name, backup: backup.id, time: new Date(backup.time).toISOString(), name, folder}
  }

  function planRestore(request: RestoreRequest): ResultAsync<RestorePlan, Failure> {
    if (request.inPlace || request.target !== undefined) return files.planRestore(request)
    return safeTry(async function* () {
      if (yield* isDeleted(request)) return files.planRestore({...request, inPlace: true})

      const guest = yield* guestFor(request)
      yield* checkGuest(original.host, guest, request.backup.sizeBytes)
      const text = `would restore ${shortBackupId(request.backup.id)} as the new VM ${guest.name} in ${guest.folder}`
      return ok({preview: previewOf(request, guest), text, warnings: []})
    })
  }

  function restore(request: RestoreRequest, context: RestoreContext): ResultAsync<RestoreResult, Failure> {
    if (request.inPlace || request.target !== undefined) return files.restore(request, context)

    const {before, restored} = context.progress
    return safeTry(async function* () {
      if (restored !== undefined) return ok(restored)
      if (before !== undefined || (yield* isDeleted(request))) {
        // Record progress before creating the VM. If this process is killed right after creating it, the next attempt
        // must not create a second one.
        context.onProgress({before: {wasRunning: false, tasks: []}})
        return files.restore({...request, inPlace: true}, context)
      }

      const guest = yield* guestFor(request)
      const {lacks, removed} = yield* createGuest(original.host, guest, request)
      const warnings = [
        ...lacks.map((component) => `${guest.name} was restored without ${component}, which is not in the backup`),
        ...(removed.length === 0 ? [] : [`${guest.name} was restored without these settings: ${removed.join(', ')}`]),
      ]
      const done = `${service.name}: restored ${shortBackupId(request.backup.id)} as ${guest.name} in ${guest.folder}`
      const result = {
        ...previewOf(request, guest),
        ...(warnings.length > 0 && {warnings}),
        summary: `${done}\n${guest.name} is shut off, and its network is disconnected`,
      }
      context.onProgress({restored: result})
      return ok(result)
    })
  }

  return {...files, planRestore, restore}
}
