import {VERSION_LABEL, whyDowngrade, type ImageBuild} from '../../../../domain/image/downgrade.js'
import type {AgedUpdates, AgeRule, AvailableUpdate, Sighting} from '../../../core/settings/update.js'
import {waitingUntil} from '../../../updates/age.js'

/** A Docker image name for which a newer image exists, with the old and the newest image ID. */
export interface ChangedImage {
  readonly name: string
  readonly newest: string
  readonly old: string
  /** The name under which the old image was started. Default: `name`. */
  readonly oldName?: string
}

/** The images that exist on the host, by ID. */
export type ImageBuilds = ReadonlyMap<string, ImageBuild>

/** Describes an image update by its version labels, or by its image IDs if the labels are missing or equal. */
export function describeImage({name, newest, old}: ChangedImage, builds: ImageBuilds): AvailableUpdate {
  const installed = builds.get(old)?.labels[VERSION_LABEL]
  const available = builds.get(newest)?.labels[VERSION_LABEL]
  return installed === undefined || available === undefined || installed === available
    ? {name, installed: shortId(old), available: shortId(newest)}
    : {name, installed, available}
}

/** Returns why the newest image is older than the running one, or undefined if it is not. */
export function downgradeReason({name, newest, old, oldName = name}: ChangedImage, builds: ImageBuilds) {
  const [pulled, running] = [builds.get(newest), builds.get(old)]
  return pulled && running && whyDowngrade({...pulled, name}, {...running, name: oldName})
}

/**
 * Chooses the update for each Docker image: the newest version that has reached the minimum age (`min_age`). Younger
 * versions are marked as `waiting`, and those below the running one as `downgrade`. Images that were pulled before the
 * running one are ignored.
 */
export function ageImages(changed: readonly ChangedImage[], builds: ImageBuilds, rule: AgeRule): AgedUpdates {
  const histories = changed.map((image) => ({image, offered: offeredSince(image, builds, rule)}))

  // Images that make the same version change, such as 1.2 to 1.3, should be updated together. Immich's server and
  // machine learning images are an example.
  const releaseOf = (image: ChangedImage, {version: id}: Sighting): string => {
    const {available, installed} = describeImage({...image, newest: id}, builds)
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
      const change = {...image, newest: sighting.version}
      const update = {...describeImage(change, builds), imageId: sighting.version}
      const aged = sighting === offered[chosen] ? update : waitingUntil(update, readyAt(image, sighting))
      const reason = downgradeReason(change, builds)
      updates.push(reason === undefined ? aged : {...aged, state: 'downgrade', reason})
    }
  }

  return {updates, sightings}
}

/** Returns the images that could replace the running one, oldest first. */
function offeredSince({name, newest, old}: ChangedImage, builds: ImageBuilds, rule: AgeRule): Sighting[] {
  const history = rule.sightings.filter((sighting) => sighting.name === name && builds.has(sighting.version))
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
