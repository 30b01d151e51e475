import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {checkUserDataResumable} from '../../../domain/create/unfinished.js'
import type {Failure} from '../../../domain/failure.js'
import {attachedSeed} from '../../../domain/guest-config/seed-volume.js'
import type {Guest} from '../../../domain/guest.js'
import type {Unfinished} from '../../../domain/guest/origin.js'
import {isOn} from '../../../domain/resource/fields.js'
import type {Change} from '../../../domain/resource/resource.js'
import {prose} from '../../../domain/text/advice.js'
import {GuestFinishService} from '../../create/finish.js'
import {privilegedRefusal} from '../../guest-config/as-root.js'
import type {PlanContext, WriteContext} from '../kind.js'
import {passwordOf, prepareRequest} from './create.js'
import {readState} from './read.js'
import {configureGuest, writable} from './update.js'

/**
 * Checks that a file may finish the first boot of a guest that already exists. Fails like `checkUserDataResumable`, or
 * with `privilegedRefusal`.
 */
export function checkUserDataResume(
  guest: Guest,
  mark: Unfinished,
  {desired, present}: Change,
  {refuseRootOptions}: PlanContext,
): Result<void, Failure> {
  const hasUserData = desired.userData !== undefined
  const isPrivileged = guest.type === 'lxc' && present?.settings['unprivileged'] !== '1'
  if (hasUserData && isPrivileged && refuseRootOptions) return err(privilegedRefusal())
  return checkUserDataResumable(guest, mark, hasUserData)
}

/**
 * Starts an unfinished guest with its user data, and waits until that has run. The guest gets its settings first,
 * because the user data needs the disks and the network of the file. Fails like `--user-data`.
 */
export function runUserData(guest: Guest, change: Change, context: WriteContext): ResultAsync<unknown, Failure> {
  const {action, desired} = change
  const {reader, wait} = context
  return safeTry(async function* () {
    // An attached seed image proves that the settings are complete. Setting the cloud-init drive would eject it.
    const {config} = yield* readState(reader, guest)
    if (attachedSeed(config) === undefined) {
      // Protection would prevent the swap of the seed image, and `rmOnFailure`.
      yield* configureGuest(guest, {patch: (present) => ({...writable(desired, present), protection: null})}, context)
    }

    const {request} = yield* prepareRequest(change, passwordOf(change, context), context)
    const finish = {
      start: true,
      isHandedOver: true,
      isRunning: guest.status === 'running',
      firstBoot: request.firstBoot,
      setupScript: request.setupScript,
      removeOnFailure: action === 'create' && isOn(desired.document['rmOnFailure']),
    }
    const {warnings} = yield* reader.pve
      .service(GuestFinishService)
      .finish({...guest, name: request.name}, finish, wait)
    for (const text of warnings) wait.onWarning?.(prose`${request.name}: ${text}`)
    return ok()
  })
}
