/** Remembers when a service was first offered each tag, for `min_age`. */

import {comparableTags} from '../../../domain/image/newer-tags.js'
import {parseImageReference} from '../../../domain/image/reference.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Sighting} from '../../core/settings/update.js'
import {StoredValue} from '../../core/state/stored-value.js'

const MAX_SIGHTINGS = 500

/** A name ends with the image's name without its tag, such as `postgres:`. The oldest sighting is first. */
const SIGHTINGS = new StoredValue<readonly Sighting[]>('tag-sightings')

/**
 * Records the offered tags of an image. Returns them, and the earlier offers that they have overtaken. Without those,
 * an image with frequent releases would never have a tag that is old enough.
 */
export function sightTags(
  {state, timing}: Pick<Autopilot, 'state' | 'timing'>,
  service: string,
  image: string,
  offered: readonly string[],
): Sighting[] {
  const current = parseImageReference(image)?.tag ?? ''
  const name = image.replace(/[^:]*(?:@.*)?$/, '')
  const isOwn = (sighting: Sighting): boolean => sighting.name.split(' ').at(-1) === name
  const now = timing.now()
  const all = state.transaction(() => {
    // A time that was recorded while the clock was wrong would delay the update.
    const earlier = (SIGHTINGS.get(state, service) ?? []).map((seen) => ({
      ...seen,
      firstSeen: Math.min(seen.firstSeen, now),
    }))
    const added = offered.filter((tag) => !earlier.some((seen) => isOwn(seen) && seen.version === tag))
    const sightings = [...earlier, ...added.map((version) => ({name, version, firstSeen: now}))].slice(-MAX_SIGHTINGS)
    SIGHTINGS.set(state, service, sightings)
    return sightings
  })

  const isOvertaken = (tag: string): boolean =>
    comparableTags(current, [tag]).length > 0 && comparableTags(tag, offered).length > 0
  return all.filter((seen) => isOwn(seen) && (offered.includes(seen.version) || isOvertaken(seen.version)))
}
