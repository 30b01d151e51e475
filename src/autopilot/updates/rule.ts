/** Under `updates.services: all`, a service that cannot be updated is listed with its reason, and fails no run. */

import {err, ok, type Result} from 'neverthrow'
import {hasReason, type Failure} from '../../domain/failure.js'
import {sentences, type Prose} from '../../domain/text/advice.js'
import {lastChange} from '../backup/catalog/update-status.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {serviceSubject} from '../problems/subject.js'
import {recordUnchecked} from './last-check.js'

/** True if only the rule has selected the service, and a retry would be refused again. An unhealthy one is a problem. */
export function isRefusedByRule({update}: ServiceSettings, {details, kind}: Failure): boolean {
  return update?.isByRule === true && ['not-supported', 'refused'].includes(kind) && details?.reason !== 'unhealthy'
}

/** Turns the refusal of an update that has not begun into a warning. Passes on every other failure. */
export function skipByRule(
  {ledger, state, timing}: Autopilot,
  run: string,
  service: ServiceSettings,
  failed: Failure,
  {isNamed = false, isScheduled = false}: {readonly isNamed?: boolean; readonly isScheduled?: boolean},
): Result<Prose, Failure> {
  if (!isRefusedByRule(service, failed)) return err(failed)

  const {name} = service
  // Without an alert, the service would never get another update. And a skip would resolve that alert.
  const needsAlert = isScheduled || ledger.find(serviceSubject('update', name)) !== undefined
  const losesData = hasReason(failed, ['would-lose-data'])
  if (losesData && needsAlert) return err(failed)

  // That message already says that the service is not updated.
  const message = losesData ? failed.message : `${name} was skipped: ${failed.message}`
  if (!hasReason(failed, ['only-listed'])) recordUnchecked(state, name, failed.message, timing.now())

  // Skipping counts as a success, so it would resolve the alert about an update that has left the service broken.
  const hasFailedChange = (lastChange(state, name, run)?.outcome ?? 'ok') !== 'ok'
  return isNamed || hasFailedChange ? err({...failed, message}) : ok(sentences(message, failed.hint))
}
