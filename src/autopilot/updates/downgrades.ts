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

/** @param hasNewTag true if the files do not name the older image yet */
export function downgradeHint(service: string, hasNewTag = false): Prose {
  const command = homelab`autopilot update ${service} --allow-downgrade`
  return hasNewTag
    ? prose`To install it anyway, change the tag yourself, and run: ${command}`
    : prose`To install it anyway: ${command}`
}
