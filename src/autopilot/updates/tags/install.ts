/** Chooses the newer tags that an update installs, for `--newer` and for `update.newer`. */

import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {newerTags, type NewerTags} from '../../../domain/image/newer-tags.js'
import {parseImageReference} from '../../../domain/image/reference.js'
import {isRejectedImage} from '../../backup/catalog/rejected-versions.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {
  TAG_LEVELS,
  type TagChange,
  type TagLevel,
  type TagPlan,
  type TagSearch,
} from '../../core/settings/tag-change.js'
import {isImageUpdate, minAgeOf, type AvailableUpdate, type Sighting, type Updater} from '../../core/settings/update.js'
import type {AutopilotState} from '../../core/state/state.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {waitingUntil} from '../age.js'
import {checkSameRegistry} from './check.js'
import {findNewerTags, versionedReference} from './lookup.js'

/** When the schedule first saw each newer tag. A check replaces the other sightings of a service, but not these. */
const SIGHTINGS = new StoredValue<readonly Sighting[]>('tag-sightings')

/** A plan in the progress of a run. Its result keeps only `tags`. */
export interface TagRecord {
  readonly tags?: TagChange
  readonly tagChecksums?: TagPlan['checksums']
}

/** The tags that one update run installs, and those that it leaves out. */
export interface ChosenTags {
  readonly plan?: TagPlan | undefined
  /** The tags that are younger than `min_age`. */
  readonly waiting: readonly AvailableUpdate[]
  readonly warnings: readonly string[]
}

/**
 * Asks the registries for the tags that the user wants now. Fails with `not-supported` unless the service is updated
 * with Compose. If no tag can move, it fails with the first obstacle, so that the service never seems up to date.
 */
export function searchRequestedTags(
  autopilot: Autopilot,
  service: ServiceSettings,
  level: TagLevel,
): ResultAsync<TagSearch, Failure> {
  return safeTry(async function* () {
    const {tags} = yield* await autopilot.updaters.of(service)
    if (tags === undefined) {
      return fail('not-supported', `--newer changes the image tags of a Compose project, and ${service.name} is none`, {
        hint: 'Leave out --newer',
      })
    }

    const search = yield* await tags.search((_part, image) =>
      lookUp(autopilot, service, image, true).map((found) => upTo(level, found)),
    )
    const [obstacle] = search.obstacles
    return search.plan === undefined && obstacle !== undefined ? err(obstacle) : ok(search)
  })
}

/** Applies `update.newer`, with `min_age` and without the versions that were rolled back. Fails like `TagEditor.search`. */
export async function chooseScheduledTags(
  autopilot: Autopilot,
  owner: ServiceSettings,
  {tags}: Updater,
): Promise<Result<ChosenTags, Failure>> {
  const {settings, state, timing} = autopilot
  const {name: service, update} = owner
  const level = isImageUpdate(update) ? update.newer : undefined
  if (level === undefined || tags === undefined) return ok({waiting: [], warnings: []})
  if (settings.updates.checksTags === false) {
    return ok({waiting: [], warnings: ['update.newer has no effect, because updates.check_tags is false']})
  }

  const now = timing.now()
  const minAgeMs = minAgeOf(update, settings.updates)
  let sightings = SIGHTINGS.get(state, service) ?? []
  const waiting = new Map<string, AvailableUpdate>()
  const warnings = new Set<string>()
  const search = await tags.search((part, image) =>
    lookUp(autopilot, owner, image, false).map((found) => {
      const current = tagOf(image)
      const imageWith = (tag: string): string => image.slice(0, -current.length) + tag
      const name = `${part} ${imageWith('')}`
      const earlier = sightings.filter((sighting) => sighting.name === name)
      const seen = updatedSightings(earlier, {name, current, offered: upTo(level, found), now})
      sightings = [...sightings.filter((sighting) => sighting.name !== name), ...seen]

      const ready: string[] = []
      for (const {firstSeen, version} of seen) {
        const wanted = imageWith(version)
        const readyAt = firstSeen + minAgeMs
        if (isRejectedImage(state, service, wanted)) warnings.add(`left out ${wanted}, which was rolled back earlier`)
        else if (readyAt > now) waiting.set(wanted, waitingUntil(tagUpdate(image, wanted), readyAt))
        else ready.push(version)
      }

      return upTo(level, newerTags(current, ready))
    }),
  )
  SIGHTINGS.set(state, service, sightings)
  return search.map(({obstacles, plan}) => ({
    plan,
    waiting: [...waiting.values()],
    warnings: [...warnings, ...obstacles.map(({message}) => message)],
  }))
}

/**
 * Returns the offered tags with the time of their first sighting, and the earlier ones that they have overtaken.
 * Without those, an image with frequent releases would never have a tag that is old enough.
 */
export function updatedSightings(
  earlier: readonly Sighting[],
  {current, name, now, offered}: {name: string; current: string; offered: readonly string[]; now: number},
): Sighting[] {
  const hasSuccessor = (tag: string, others: readonly string[]) => Object.keys(newerTags(tag, others)).length > 0
  const kept = earlier.filter(
    ({version}) => offered.includes(version) || (hasSuccessor(current, [version]) && hasSuccessor(version, offered)),
  )
  const added = offered.filter((tag) => !kept.some(({version}) => version === tag))
  return [
    // A time that was recorded while the clock was wrong would delay the update.
    ...kept.map((seen) => ({...seen, firstSeen: Math.min(seen.firstSeen, now)})),
    ...added.map((version) => ({name, version, firstSeen: now})),
  ]
}

/** Describes the moved images by their tags. Their age is that of the tag, so they do not wait for `min_age` again. */
export function withTagUpdates(found: readonly AvailableUpdate[], change: TagChange | undefined): AvailableUpdate[] {
  const moved = new Map(change?.images.map(({from, to}) => [to, from]))
  const updates = [...moved].map(([to, from]) => {
    const imageId = found.findLast((update) => update.name === to && update.imageId !== undefined)?.imageId
    return {...tagUpdate(from, to), ...defined({imageId})}
  })
  return [...updates, ...found.filter(({name}) => !moved.has(name))]
}

export function recordOf({checksums, ...tags}: TagPlan): Required<TagRecord> {
  return {tags, tagChecksums: checksums}
}

export function recordedPlan({tagChecksums: checksums = {}, tags}: TagRecord): TagPlan | undefined {
  return tags && {...tags, checksums}
}

/** Returns the tags that an update run has changed, or was about to change. */
export function tagsChangedBy(state: AutopilotState, run: string, service: string): TagChange | undefined {
  return state.step(run, service, 'update')?.result?.tags
}

function tagUpdate(from: string, to: string): AvailableUpdate {
  return {name: to, installed: tagOf(from), available: tagOf(to), isNewTag: true}
}

function lookUp(
  autopilot: Autopilot,
  service: ServiceSettings,
  image: string,
  isFresh: boolean,
): ResultAsync<NewerTags, Failure> {
  return checkSameRegistry(service, versionedReference(image))
    .asyncAndThen(() => findNewerTags(autopilot, image, {isFresh}))
    .mapErr((failed) => ({
      ...failed,
      message: `cannot look for newer tags of ${image}: ${failed.message}`,
    }))
}

/** Returns the tags within a level, the newest first. */
function upTo(level: TagLevel, found: NewerTags): readonly string[] {
  const levels = TAG_LEVELS.slice(0, TAG_LEVELS.indexOf(level) + 1)
  return compact(levels.map((allowed) => found[allowed])).toReversed()
}

function tagOf(image: string): string {
  return parseImageReference(image)?.tag ?? ''
}
