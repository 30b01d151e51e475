import {ok, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import type {RestorePlan, RestoreRequest} from '../core/drivers/restorer.js'
import {withNamesake} from '../core/settings/known-guest.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {begunRestore, restoreRequest, type RestoreJob} from './restore-job.js'

/**
 * Validates a restore request and returns its plan, without changing anything.
 * @param isNamed true if the user chose exactly this backup
 * @param listsChanges see `RestoreRequest`
 * @param timeText see `RestoreRequest`
 */
export function previewRestore(
  autopilot: Autopilot,
  service: ServiceSettings,
  order: RestoreJob,
  isNamed: boolean,
  listsChanges = false,
  timeText?: RestoreRequest['timeText'],
): ResultAsync<RestorePlan, Failure> {
  const isResumed = begunRestore(autopilot, service, order) !== undefined
  const source = autopilot.drivers.source(service)
  const hasSingleFiles = source.capabilities.partInPlace === true
  const request = {
    ...restoreRequest(autopilot, service, order, {isNamed, isResumed}),
    listsChanges: listsChanges && hasSingleFiles,
    timeText,
  }
  const isPartInPlace = order.target === undefined && (order.part ?? order.missing) !== undefined
  const supported = isPartInPlace ? checkPartInPlace(autopilot, service) : ok()
  return supported
    .asyncAndThen(() => source.planRestore(request))
    .mapErr((failed) => withNamesake(failed, autopilot.state.guests(), service.name))
}

/** Fails with `not-supported` if single files of this service cannot be restored in place. */
export function checkPartInPlace(autopilot: Autopilot, service: ServiceSettings): Result<void, Failure> {
  if (autopilot.drivers.source(service).capabilities.partInPlace) return ok()
  return fail(
    'not-supported',
    `cannot restore single files of ${service.name} in place: it is a guest, or a plugin backs it up`,
    {
      hint: 'Use --path with --to DIR and copy the files, or use --in-place without --path',
    },
  )
}
