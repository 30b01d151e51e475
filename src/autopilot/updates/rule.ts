/** Under `updates.services: all`, a service that cannot be updated is listed with its reason, and fails no run. */

import {err, ok, type Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {sentences, type Prose} from '../../domain/text/advice.js'
import {lastChange} from '../backup/catalog/update-status.js'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {recordUnchecked} from './last-check.js'

/** True if only the rule has selected the service, and a retry would be refused again. An unhealthy one is a problem. */
export function isRefusedByRule({update}: ServiceSettings, {details, kind}: Failure): boolean {
  return update?.isByRule === true && ['not-supported', 'refused'].includes(kind) && details?.reason !== 'unhealthy'
}

/** Turns the refusal of an update that has not begun into a warning. Passes on every other failure. */
export function skipByRule(
  {state, timing}: Autopilot,
  run: string,
  service: ServiceSettings,
  failed: Failure,
  {isNamed = false}: {readonly isNamed?: boolean},
): Result<Prose, Failure> {
  if (!isRefusedByRule(service, failed)) return err(failed)

  const {name} = service
  const message = `${name} was skipped: ${failed.message}`
  recordUnchecked(state, name, failed.message, timing.now())
  // Skipping counts as a success, so it would resolve the alert about an update that has left the service broken.
  const hasFailedChange = (lastChange(state, name, run)?.outcome ?? 'ok') !== 'ok'
  return isNamed || hasFailedChange ? err({...failed, message}) : ok(sentences(message, failed.hint))
}
