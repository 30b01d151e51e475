/** Keeps updates from installing an image that is older than the running one. */

import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import type {AvailableUpdate} from '../core/settings/update.js'
import {skippedUpdateWarnings} from './found.js'

/** Turns downgrades into ordinary updates, which still wait for `min_age`. */
export function withDowngradesAllowed(found: readonly AvailableUpdate[]): AvailableUpdate[] {
  return found.map((update) => {
    if (update.state !== 'downgrade') return update

    const {reason: _reason, state: _state, ...allowed} = update
    return allowed.waitingUntil === undefined ? allowed : {...allowed, state: 'waiting'}
  })
}

/** Fails with `refused` unless the list is empty. */
export function refuseDowngrades(downgrades: readonly AvailableUpdate[], hint: Prose): Result<void, Failure> {
  return downgrades.length === 0 ? ok() : fail('refused', skippedUpdateWarnings(downgrades).join('; '), {hint})
}

/** @param options.ignoresAge true if the ages of the downgrades are unknown, because `min_age` was not applied */
export function downgradeHint(
  service: string,
  downgrades: readonly AvailableUpdate[],
  {ignoresAge = false}: {readonly ignoresAge?: boolean},
): Prose {
  const waits = ignoresAge || downgrades.some(({waitingUntil}) => waitingUntil !== undefined)
  return prose`To install it anyway: ${downgradeCommand(service, waits)}`
}

/** The hint for an older image that the files do not name yet. */
export function newTagDowngradeHint(service: string, waits: boolean): Prose {
  return prose`To install it anyway, change the tag yourself, and run: ${downgradeCommand(service, waits)}`
}

function downgradeCommand(service: string, waits: boolean): Prose {
  return homelab`autopilot update ${service} --allow-downgrade ${waits ? ['--ignore-min-age'] : []}`
}
