/** Chooses the newer tags that an update installs, for `--newer` and for `update.newer`. */

import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {judgeTags, offersUpTo, type TagLevel} from '../../../domain/image/newer-tags.js'
import {parseImageReference} from '../../../domain/image/reference.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {isRejectedImage} from '../../backup/catalog/rejected-versions.js'
import {unfinishedUpdateRun} from '../../backup/catalog/update-status.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {TagChange, TagEditor, TagPlan, TagSearch} from '../../core/settings/tag-change.js'
import {isImageUpdate, minAgeOf, type AvailableUpdate, type Updater} from '../../core/settings/update.js'
import type {AutopilotState} from '../../core/state/state.js'
import {waitingUntil} from '../age.js'
import {checkSameRegistry} from './check.js'
import {findNewerTags, versionedReference} from './lookup.js'
import {sightTags} from './sightings.js'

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

interface TagRequest {
  readonly level: TagLevel
  /** True to also take tags that have not reached `min_age`. */
  readonly ignoresAge?: boolean
  /** The schedule uses the day's list of tags, and leaves out those that have failed. */
  readonly isScheduled?: boolean
  /** False to use the day's list of tags. Default: true, except for the schedule. */
  readonly isFresh?: boolean
}

type FoundTags = Omit<ChosenTags, 'plan'> & TagSearch

/**
 * Asks the registries for the tags that the user wants now. Fails with `not-supported` unless the service is updated
 * with Compose. If no tag can move, it fails with the first obstacle, so that the service never seems up to date.
 */
export function searchRequestedTags(
  autopilot: Autopilot,
  service: ServiceSettings,
  request: TagRequest,
): ResultAsync<FoundTags, Failure> {
  return safeTry(async function* () {
    const updater = yield* await autopilot.updaters.of(service)
    if (updater.tags === undefined) {
      return fail('not-supported', `--newer changes the image tags of a Compose project, and ${service.name} is none`, {
        hint: 'Leave out --newer',
      })
    }

    yield* await checkNoUnfinishedTags(autopilot.state, service.name, updater.tags)
    const search = yield* await searchTags(autopilot, service, updater, updater.tags, request)
    // Waiting is pointless if the tag would be refused afterwards.
    const withoutAge = {...request, ignoresAge: true, isFresh: false}
    const later =
      search.waiting.length === 0
        ? search
        : yield* await searchTags(autopilot, service, updater, updater.tags, withoutAge)
    const [obstacle] = later.obstacles
    if (later.plan === undefined && obstacle !== undefined) return err(obstacle)

    const obstacles = new Map([...search.obstacles, ...later.obstacles].map((failed) => [failed.message, failed]))
    return ok({...search, obstacles: [...obstacles.values()]})
  })
}

/** Applies `update.newer`. Fails like `TagEditor.search`. */
export async function chooseScheduledTags(
  autopilot: Autopilot,
  service: ServiceSettings,
  updater: Updater,
): Promise<Result<ChosenTags, Failure>> {
  const level = isImageUpdate(service.update) ? service.update.newer : undefined
  if (level === undefined || updater.tags === undefined) return ok({waiting: [], warnings: []})
  if (autopilot.settings.updates.checksTags === false) {
    return ok({waiting: [], warnings: ['update.newer has no effect, because updates.check_tags is false']})
  }

  const search = await searchTags(autopilot, service, updater, updater.tags, {level, isScheduled: true})
  return search.map(({obstacles, plan, waiting, warnings}) => ({
    plan,
    waiting,
    warnings: [...warnings, ...obstacles.map(({message}) => message)],
  }))
}

/**
 * Fails with `refused` while a file has a tag from an interrupted run. Another run would take that tag for the user's,
 * and its rollback would leave it there.
 * @param run the run that asks
 */
export async function checkNoUnfinishedTags(
  state: AutopilotState,
  service: string,
  editor: TagEditor | undefined,
  run?: string,
): Promise<Result<void, Failure>> {
  const unfinished = editor && unfinishedUpdateRun(state, service, run)
  if (editor === undefined || unfinished === undefined || state.activeRuns().has(unfinished)) return ok()

  const change = tagsChangedBy(state, unfinished, service)
  return (change === undefined ? ok(false) : await editor.isWritten(change)).andThen((isWritten) =>
    isWritten
      ? fail('refused', `run ${unfinished} has changed a tag of ${service}, and was interrupted`, {
          hint: prose`To finish it: ${homelab`autopilot resume ${unfinished}`}`,
        })
      : ok(),
  )
}

async function searchTags(
  autopilot: Autopilot,
  service: ServiceSettings,
  updater: Updater,
  editor: TagEditor,
  {ignoresAge = false, isScheduled = false, isFresh = !isScheduled, level}: TagRequest,
): Promise<Result<FoundTags, Failure>> {
  const {settings, state, timing} = autopilot
  const minAgeMs = ignoresAge ? 0 : minAgeOf(service.update, settings.updates)
  const waiting = new Map<string, AvailableUpdate>()
  const warnings = new Set<string>()

  function readyTags(image: string, offered: readonly string[]): readonly string[] {
    const current = tagOf(image)
    const ready: string[] = []
    for (const {firstSeen, version} of sightTags(autopilot, service.name, image, offered)) {
      const wanted = image.slice(0, -current.length) + version
      const readyAt = firstSeen + minAgeMs
      if (isScheduled && isRejectedImage(state, service.name, wanted)) {
        warnings.add(`left out ${wanted}, which was rolled back or refused earlier`)
      } else if (readyAt > timing.now()) {
        waiting.set(wanted, waitingUntil(tagUpdate(image, wanted), readyAt))
      } else {
        ready.push(version)
      }
    }

    return offersUpTo(level, judgeTags(current, ready).offered)
  }

  const search = await editor.search((image) =>
    checkSameRegistry(service, versionedReference(image))
      .asyncAndThen(() => findNewerTags(autopilot, image, {isFresh, updater}))
      .map(({offered}) => readyTags(image, offersUpTo(level, offered)))
      .mapErr((failed) => ({...failed, message: `cannot look for newer tags of ${image}: ${failed.message}`})),
  )
  return search.map((found) => ({...found, waiting: [...waiting.values()], warnings: [...warnings]}))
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

function tagOf(image: string): string {
  return parseImageReference(image)?.tag ?? ''
}
