/** Adds newer tags to the result of an update check. They are only reported, so they never count as available updates. */

import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {offersUpTo, type NewerTags, type TagVerdicts} from '../../../domain/image/newer-tags.js'
import type {ImageReference} from '../../../domain/image/reference.js'
import {isLoopbackHost} from '../../../domain/shell/simulation.js'
import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {AvailableUpdate, Updater} from '../../core/settings/update.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {Outbox} from '../../notifications/outbox.js'
import {seenTagsText} from '../found.js'
import {findNewerTags, versionedReference} from './lookup.js'
import {isOnLoopback} from './registry-session.js'
import {sightTags} from './sightings.js'

const MAX_ANNOUNCED = 200

/** The newer images, such as `postgres:17`, of which each service's owner has been told. */
const ANNOUNCED = new StoredValue<readonly string[]>('announced-tags')

export class TagChecks {
  /** The first lookup of each repository that the user has asked for. Projects that share one use its answer. */
  readonly #refreshes = new Map<string, ResultAsync<TagVerdicts, Failure>>()

  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Returns the result of a check with the newer tags of its images. If those are unknown, an image is `not checked`.
   * @param isFresh true to ask the registries although they were asked today
   */
  async add(
    service: ServiceSettings,
    found: readonly AvailableUpdate[],
    updater: Pick<Updater, 'builtAt' | 'registryImages'>,
    isFresh = false,
  ): Promise<readonly AvailableUpdate[]> {
    const {settings} = this.autopilot
    const isPinned = (image: string): boolean => found.some((entry) => entry.name === image && entry.state === 'pinned')
    const entries: AvailableUpdate[] = []
    for (const image of settings.updates.checksTags === false ? [] : (updater.registryImages ?? [])) {
      const reference = versionedReference(image)
      if (reference === undefined) continue

      const verdicts = await this.#lookUp(service, image, reference, {isFresh, updater})
      if (verdicts.isErr()) {
        entries.push({name: image, state: 'not checked', reason: `newer tags are unknown: ${verdicts.error.message}`})
        continue
      }

      const {offered, seen} = verdicts.value
      if (tagsOf(offered).length > 0) sightTags(this.autopilot, service.name, image, tagsOf(offered))
      if (!isPinned(image) && tagsOf(offered).length === 0 && seen.length === 0) continue

      const reason = compact([newerTagsText(offered), seenTagsText(seen)]).join('; ') || 'no newer tag'
      entries.push({name: image, state: 'pinned', reason, newerTags: offered, ...(seen.length > 0 && {seenTags: seen})})
    }

    const replaced = new Set(entries.map(({name}) => name))
    return [...found.filter((entry) => entry.state !== 'pinned' || !replaced.has(entry.name)), ...entries]
  }

  /** Sends one notification if a service has newer tags that no earlier one has named. */
  announce(service: string, found: readonly AvailableUpdate[]): void {
    const {state} = this.autopilot
    const outdated = found.filter(({newerTags}) => tagsOf(newerTags).length > 0)
    const offered = outdated.flatMap(({name, newerTags}) =>
      tagsOf(newerTags).map((tag) => `${versionedReference(name)?.repository}:${tag}`),
    )
    const known = ANNOUNCED.get(state, service) ?? []
    if (offered.every((image) => known.includes(image))) return

    ANNOUNCED.set(state, service, [...new Set([...offered, ...known])].slice(0, MAX_ANNOUNCED))
    const body = outdated.map(({name, newerTags}) => `${name} has ${newerTagsText(newerTags)}`).join('\n')
    this.autopilot.part(Outbox).announce({event: 'update_available', name: service, body})
  }

  async #lookUp(
    service: ServiceSettings,
    image: string,
    reference: ImageReference,
    {isFresh, updater}: {readonly isFresh: boolean; readonly updater: Pick<Updater, 'builtAt'>},
  ): Promise<Result<TagVerdicts, Failure>> {
    const reachable = checkSameRegistry(service, reference)
    if (reachable.isErr()) return err(reachable.error)

    const repository = `${reference.registry}/${reference.repository}`
    const refresh = isFresh ? this.#refreshes.get(repository) : undefined
    if (refresh !== undefined) return refresh.andThen(() => findNewerTags(this.autopilot, image, {updater}))

    const lookup = findNewerTags(this.autopilot, image, {isFresh, updater})
    if (isFresh) this.#refreshes.set(repository, lookup)
    return lookup
  }
}

/** Fails with `unreachable` if an image's name means another registry here than on the service's host. */
export function checkSameRegistry(service: ServiceSettings, image: ImageReference | undefined): Result<void, Failure> {
  if (image === undefined || !isOnLoopback(image) || !isRemote(service)) return ok()
  return fail('unreachable', 'the registry is on the loopback address of another host')
}

function isRemote(service: ServiceSettings): boolean {
  const host = service.update?.host ?? service.host
  return host !== undefined && !isLoopbackHost(parseSshAddress(host.destination).host)
}

function tagsOf(offered: NewerTags = {}): string[] {
  return offersUpTo('major', offered)
}

function newerTagsText(newer: NewerTags = {}): string | undefined {
  const texts = Object.entries(newer).map(([level, tag]) => `${String(tag)} (${level})`)
  return texts.length === 0 ? undefined : `newer tags: ${texts.join(', ')}`
}
