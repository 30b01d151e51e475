/** Remembers the versions that were rolled back, for each image or package, so that no schedule installs them again. */

import type {AvailableUpdate} from '../../core/settings/update.js'
import type {AutopilotState} from '../../core/state/state.js'
import {StoredValue} from '../../core/state/stored-value.js'

const RECENT_UPDATES = 50
const REJECTED = new StoredValue<readonly AvailableUpdate[]>('rejected-versions')

const isSameVersion = (a: AvailableUpdate, b: AvailableUpdate): boolean =>
  a.name === b.name && a.available === b.available

/** Rejects some versions. Call it before their rollback, which may be interrupted. */
export function rejectVersions(state: AutopilotState, service: string, undone: readonly AvailableUpdate[]): void {
  const earlier = REJECTED.get(state, service) ?? []
  const added = undone.filter((update) => !earlier.some((other) => isSameVersion(update, other)))
  if (added.length > 0) REJECTED.set(state, service, [...added, ...earlier])
}

/** Returns what the update run that made a rollback point has installed, and the runs after it. */
export function installedSince(state: AutopilotState, service: string, firstRun: string): AvailableUpdate[] {
  return state
    .stepsOf(service, RECENT_UPDATES, ['update'])
    .filter(({result, run}) => run >= firstRun && result?.kind !== 'rolled-back')
    .flatMap(({result}) => result?.updates ?? [])
}

/** Rejects the versions of the last installation if it was rolled back. Version 0.13.0 recorded them only in its run. */
export function rejectLastFailure(state: AutopilotState, service: string): void {
  const last = state.stepsOf(service, RECENT_UPDATES, ['update']).find(({result}) => result?.updates?.length)?.result
  if (last?.kind === 'rolled-back') rejectVersions(state, service, last.updates ?? [])
}

/** Lists the rejected versions as available again, so that the status warns before the next check. */
export function offerRejectedVersions(state: AutopilotState, service: string): void {
  // No update installs another tag unasked.
  const rejected = (REJECTED.get(state, service) ?? []).filter(({isNewTag}) => !isNewTag)
  const offers = [...(state.updates().get(service) ?? []), ...rejected]
  const isFirst = ({name}: AvailableUpdate, index: number) => offers.findIndex((offer) => offer.name === name) === index
  state.putUpdates(service, offers.filter(isFirst))
}

/** Ends the rejection of each package, image or program that has been updated since. */
export function acceptVersions(state: AutopilotState, service: string, installed: readonly AvailableUpdate[]): void {
  const left = REJECTED.get(state, service)?.filter(({name}) => !installed.some((update) => update.name === name))
  if (left !== undefined) REJECTED.set(state, service, left)
}

/** True if an image with this name and tag was rolled back. */
export function isRejectedImage(state: AutopilotState, service: string, image: string): boolean {
  return (REJECTED.get(state, service) ?? []).some(({name}) => name === image)
}

/** Returns those of the offered updates that were rolled back. */
export function rejectedAmong(
  state: AutopilotState,
  service: string,
  offered: readonly AvailableUpdate[],
): AvailableUpdate[] {
  const rejected = REJECTED.get(state, service) ?? []
  return offered.filter((update) => rejected.some((other) => isSameVersion(update, other)))
}
