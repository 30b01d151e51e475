import type {AgedUpdates, AgeRule, AvailableUpdate, Sighting} from '../../../core/settings/update.js'
import {waitingUntil} from '../../../updates/age.js'

/** A Docker image name for which a newer image exists, with the old and the newest image ID. */
export interface ChangedImage {
  readonly name: string
  readonly newest: string
  readonly old: string
}

/** The version label of each image that exists on the host, by image ID. */
export type ImageVersions = ReadonlyMap<string, string | undefined>

/** Describes an image update by its version labels, or by its image IDs if the labels are missing or equal. */
export function describeImage({name, newest, old}: ChangedImage, versions: ImageVersions): AvailableUpdate {
  const installed = versions.get(old)
  const available = versions.get(newest)
  return installed === undefined || available === undefined || installed === available
    ? {name, installed: shortId(old), available: shortId(newest)}
    : {name, installed, available}
}

/**
 * Chooses the update for each Docker image: the newest version that has reached the minimum age (`min_age`). Younger
 * versions are marked as `waiting`. Versions from before the running one are ignored.
 */
export function ageImages(changed: readonly ChangedImage[], versions: ImageVersions, rule: AgeRule): AgedUpdates {
  const histories = changed.map((image) => ({image, offered: offeredSince(image, versions, rule)}))

  // Images that make the same version change, such as 1.2 to 1.3, should be updated together. Immich's server and
  // machine learning images are an example.
  const releaseOf = (image: ChangedImage, {version: id}: Sighting): string => {
    const {available, installed} = describeImage({...image, newest: id}, versions)
    return `${installed} ${available}`
  }

  const readyAt = (image: ChangedImage, sighting: Sighting): number => {
    const release = releaseOf(image, sighting)
    const members = histories
      .map((other) => other.offered.find((candidate) => releaseOf(other.image, candidate) === release))
      .filter((member) => member !== undefined)
    return Math.max(sighting.firstSeen, ...members.map(({firstSeen}) => firstSeen)) + rule.minAgeMs
  }

  const updates: AvailableUpdate[] = []
  const sightings: Sighting[] = []
  for (const {image, offered} of histories) {
    const chosen = offered.findLastIndex((sighting) => readyAt(image, sighting) <= rule.now)
    const remaining = offered.slice(Math.max(chosen, 0))
    sightings.push({name: image.name, version: image.old, firstSeen: rule.now}, ...remaining)
    for (const sighting of remaining) {
      const update = {...describeImage({...image, newest: sighting.version}, versions), imageId: sighting.version}
      updates.push(sighting === offered[chosen] ? update : waitingUntil(update, readyAt(image, sighting)))
    }
  }

  return {updates, sightings}
}

/** Returns the images that could replace the running one, oldest first. */
function offeredSince({name, newest, old}: ChangedImage, versions: ImageVersions, rule: AgeRule): Sighting[] {
  const history = rule.sightings.filter((sighting) => sighting.name === name && versions.has(sighting.version))
  const running = history.findIndex(({version}) => version === old)
  // If the running image is not in the recorded version history, we cannot tell which versions are newer. Offer only
  // the latest one, to avoid a downgrade.
  const later = running < 0 ? history.filter(({version}) => version === newest) : history.slice(running + 1)
  const known = later.findIndex(({version}) => version === newest)
  // A publisher can withdraw an image by moving the tag back, e.g. from v3 to v2. Do not offer v3 as an update in that
  // case.
  return known < 0 ? [...later, {name, version: newest, firstSeen: rule.now}] : later.slice(0, known + 1)
}

/** Shortens the ID of an image as `docker images` does. */
function shortId(id: string): string {
  return id.replace('sha256:', '').slice(0, 12)
}
