import {compact} from '../../domain/compact.js'
import type {AgedUpdates, AgeRule, AvailableUpdate, Sighting} from '../core/settings/update.js'

/**
 * Marks updates as `waiting` if they were first seen less than `min_age` ago. Also returns when each version was first
 * seen, to be saved for the next check.
 */
export function applyMinAgeToEach(found: readonly AvailableUpdate[], rule: AgeRule): AgedUpdates {
  const isIncomplete = found.some(({state}) => state === 'out of reach')
  const sightings = new Set(isIncomplete ? rule.sightings : [])
  const updates = found.map((update) => {
    if (update.state === 'out of reach' || update.state === 'half-installed') return update

    const known = rule.sightings.find((sighting) => isSightingOf(update, sighting))
    const sighting = known ?? {name: update.name, version: update.available ?? '', firstSeen: rule.now}
    sightings.add(sighting)
    const readyAt = sighting.firstSeen + (update.isSecurity ? rule.securityMinAgeMs : rule.minAgeMs)
    return update.state === undefined && readyAt > rule.now ? waitingUntil(update, readyAt) : update
  })
  return {updates, sightings: [...sightings]}
}

/**
 * Applies the minimum update age (`min_age`) when updates cannot be installed individually. All updates then wait until
 * the newest one is old enough.
 */
export function applyMinAgeToAll(found: readonly AvailableUpdate[], rule: AgeRule): AgedUpdates {
  const {sightings, updates} = applyMinAgeToEach(found, rule)
  return {updates: delayOthers(updates, () => true), sightings}
}

/**
 * The `min_age` setting holds back updates that are too new. This postpones the updates that depend on them too, until
 * all are old enough.
 * @param isBlocked selects the updates to postpone
 */
export function delayOthers(
  updates: readonly AvailableUpdate[],
  isBlocked: (update: AvailableUpdate) => boolean,
): readonly AvailableUpdate[] {
  const times = compact(updates.map(({waitingUntil}) => waitingUntil)).map(Date.parse)
  if (times.length === 0) return updates

  const readyAt = Math.max(...times)
  return updates.map((update) =>
    update.state === undefined && isBlocked(update)
      ? {...waitingUntil(update, readyAt), reason: 'this update depends on another update that is still too new'}
      : update,
  )
}

/**
 * Marks an update as waiting for `min_age`.
 * @param readyAt when the update will be old enough, in ms since 1970
 */
export function waitingUntil(update: AvailableUpdate, readyAt: number): AvailableUpdate {
  return {...update, state: 'waiting', waitingUntil: new Date(readyAt).toISOString()}
}

export function isSightingOf({available = '', name}: AvailableUpdate, sighting: Sighting): boolean {
  return sighting.name === name && sighting.version === available
}
