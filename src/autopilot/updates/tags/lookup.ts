import {errAsync, okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {newerTags, type NewerTags} from '../../../domain/image/newer-tags.js'
import {parseImageReference, type ImageReference} from '../../../domain/image/reference.js'
import {parseTagVersion} from '../../../domain/image/tag-version.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {listTags} from './tag-list.js'

/** A little less than a day, so that a daily check is not skipped for starting a few minutes earlier than the last. */
const MAX_AGE_MS = 23.5 * 3_600_000

type Listing = {readonly readAt: number} & ({readonly tags: readonly string[]} | {readonly failure: Failure})

/** The last answer for each repository. A failure is kept too, so that a rate limit is not made worse. */
const LISTINGS = new StoredValue<Listing>('registry-tags')

/**
 * Returns the newer tags of an image such as `ghcr.io/a/b:1.2.3`. The registry is asked once a day, and not at all for a
 * tag without a version. Fails like `listTags`, with a message that does not name the image.
 * @param options.isFresh true to ask the registry now
 */
export function findNewerTags(
  autopilot: Autopilot,
  image: string,
  {isFresh = false}: {readonly isFresh?: boolean} = {},
): ResultAsync<NewerTags, Failure> {
  const reference = versionedReference(image)
  if (reference === undefined) return okAsync({})
  return versionTags(autopilot, reference, isFresh).map((tags) => newerTags(reference.tag, tags))
}

/** Returns undefined unless the image has a tag with a version. */
export function versionedReference(image: string): ImageReference | undefined {
  const reference = parseImageReference(image)
  return reference && parseTagVersion(reference.tag) ? reference : undefined
}

function versionTags(
  {installation, signal, state, timing}: Autopilot,
  image: ImageReference,
  isFresh: boolean,
): ResultAsync<readonly string[], Failure> {
  const key = `${image.registry}/${image.repository}`
  const readAt = timing.now()
  const known = isFresh ? undefined : LISTINGS.get(state, key)
  if (known !== undefined && known.readAt <= readAt && readAt - known.readAt < MAX_AGE_MS) {
    return 'tags' in known ? okAsync(known.tags) : errAsync(known.failure)
  }

  // Most tags of a large repository name commits, and would only fill the database.
  return listTags(image, {signal, isLoopbackOnly: installation.addressesOf === undefined})
    .map((tags) => tags.filter((tag) => parseTagVersion(tag) !== undefined))
    .andTee((tags) => LISTINGS.set(state, key, {readAt, tags}))
    .orTee((failure) => {
      if (failure.kind !== 'interrupted') LISTINGS.set(state, key, {readAt, failure})
    })
}
