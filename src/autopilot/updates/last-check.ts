/** Keeps what the last update check of a service could not check. `AutopilotState.updates` has the updates. */

import type {AvailableUpdate} from '../core/settings/update.js'
import type {AutopilotState} from '../core/state/state.js'
import {StoredValue} from '../core/state/stored-value.js'
import {isUnchecked} from './found.js'

interface LastCheck {
  /** In ms since 1970. */
  readonly checkedAt: number
  /** Why the service was not checked at all. */
  readonly reason?: string
  /** The entries that are no updates, such as pinned images. */
  readonly remarks?: readonly AvailableUpdate[]
}

const LAST_CHECK = new StoredValue<LastCheck>('last-update-check')

export function lastCheck(state: AutopilotState, service: string): LastCheck | undefined {
  return LAST_CHECK.get(state, service)
}

export function recordCheck(
  state: AutopilotState,
  service: string,
  found: readonly AvailableUpdate[],
  checkedAt: number,
): void {
  LAST_CHECK.set(state, service, {checkedAt, remarks: found.filter((update) => isUnchecked(update))})
}

export function recordUnchecked(state: AutopilotState, service: string, reason: string, checkedAt: number): void {
  LAST_CHECK.set(state, service, {checkedAt, reason})
}

/** Drops the updates of a service that is skipped now. One that was never checked keeps no count at all. */
export function forgetUpdates(state: AutopilotState, service: string): void {
  if (state.updates().has(service)) state.putUpdates(service, [])
}
