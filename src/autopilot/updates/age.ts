import type {AgedUpdates, AgeRule, AvailableUpdate, Sighting} from '../settings/update.js'

/**
 * Marks each update that is too new as `waiting`, and returns the sightings to record. A version that is no longer offered is
 * forgotten, unless a package source could not be read.
 */
export function ageEach(found: readonly AvailableUpdate[], rule: AgeRule): AgedUpdates {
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

/** Like `ageEach`, for an installer that cannot choose between updates: all of them wait for the newest. */
export function ageTogether(found: readonly AvailableUpdate[], rule: AgeRule): AgedUpdates {
  const {sightings, updates} = ageEach(found, rule)
  return {updates: delayOthers(updates, () => true), sightings}
}

/** Makes the selected updates wait until none of the others is too new. Changes nothing if no update is waiting. */
export function delayOthers(
  updates: readonly AvailableUpdate[],
  isBlocked: (update: AvailableUpdate) => boolean,
): readonly AvailableUpdate[] {
  const times = updates.flatMap(({waitingUntil: time}) => (time === undefined ? [] : Date.parse(time)))
  if (times.length === 0) return updates
  const readyAt = Math.max(...times)
  return updates.map((update) =>
    update.state === undefined && isBlocked(update)
      ? {...waitingUntil(update, readyAt), reason: 'it cannot be installed without a newer update'}
      : update,
  )
}

/** @param readyAt ms since 1970 */
export function waitingUntil(update: AvailableUpdate, readyAt: number): AvailableUpdate {
  return {...update, state: 'waiting', waitingUntil: new Date(readyAt).toISOString()}
}

export function isSightingOf({available = '', name}: AvailableUpdate, sighting: Sighting): boolean {
  return sighting.name === name && sighting.version === available
}
