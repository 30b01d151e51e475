import {errAsync, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {failure, type Failure} from '../../../domain/failure.js'
import type {TagVerdicts} from '../../../domain/image/newer-tags.js'
import {parseImageReference, type ImageReference} from '../../../domain/image/reference.js'
import {parseTagVersion} from '../../../domain/image/tag-version.js'
import {withTimeLimit} from '../../../domain/time/time-limit.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {Updater} from '../../core/settings/update.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {TagJudge} from './judge.js'
import {readDigest} from './manifests.js'
import {RegistrySession} from './registry-session.js'
import {listVersionTags} from './tag-list.js'

/** A little less than a day, so that a daily check is not skipped for starting a few minutes earlier than the last. */
const MAX_AGE_MS = 23.5 * 3_600_000
const TIMEOUT_MINUTES = 5

type Listing = {readonly readAt: number} & (
  | {readonly tags: readonly string[]; readonly latestDigest?: string | undefined}
  | {readonly failure: Failure}
)

/** The last answer for each repository. A failure is kept too, so that a rate limit is not made worse. */
const LISTINGS = new StoredValue<Listing>('registry-tags')

interface LookupOptions {
  /** True to read the list of tags now. By default, that is done once a day, and when `latest` has moved. */
  readonly isFresh?: boolean
  /** Tells the age of the running image. Without that, old builds are offered too. */
  readonly updater?: Pick<Updater, 'builtAt'>
}

/**
 * Judges the tags of an image such as `ghcr.io/a/b:1.2.3`. Asks nothing for a tag without a version. Fails like
 * `listVersionTags`, with `timeout` and with `interrupted`, and with a message that does not name the image.
 */
export function findNewerTags(
  autopilot: Autopilot,
  image: string,
  {isFresh = false, updater}: LookupOptions = {},
): ResultAsync<TagVerdicts, Failure> {
  const reference = versionedReference(image)
  if (reference === undefined) return okAsync({offered: {}, seen: []})

  const {installation, signal, state, timing} = autopilot
  const key = `${reference.registry}/${reference.repository}`
  const readAt = timing.now()
  const stored = isFresh ? undefined : LISTINGS.get(state, key)
  const known = stored && stored.readAt <= readAt && readAt - stored.readAt < MAX_AGE_MS ? stored : undefined
  if (known !== undefined && 'failure' in known) return errAsync(known.failure)

  const isLoopbackOnly = installation.addressesOf === undefined
  const lookUp = (limited: AbortSignal): ResultAsync<TagVerdicts, Failure> =>
    safeTry(async function* () {
      const session = new RegistrySession(reference, {clock: timing, signal: limited, isLoopbackOnly})
      // A list from before `latest` has moved may lack its tag, and then would not keep the betas out.
      const latestDigest = yield* readDigest(session, 'latest')
      const isCurrent = known !== undefined && known.latestDigest === latestDigest
      const tags = isCurrent ? known.tags : yield* listVersionTags(session)
      if (!isCurrent) LISTINGS.set(state, key, {readAt, tags, latestDigest})

      const judge = new TagJudge(autopilot, session, key, tags)
      return judge.verdicts(latestDigest, async () => updater?.builtAt?.(image))
    }).mapErr((failed) => {
      if (signal.aborted) return failure('interrupted', 'interrupted')
      return limited.aborted ? failure('timeout', `the lookup took more than ${TIMEOUT_MINUTES} minutes`) : failed
    })
  return new ResultAsync(withTimeLimit(TIMEOUT_MINUTES * 60_000, lookUp, signal)).orTee((failed) => {
    if (failed.kind !== 'interrupted') LISTINGS.set(state, key, {readAt, failure: failed})
  })
}

/** Returns undefined unless the image has a tag with a version. */
export function versionedReference(image: string): ImageReference | undefined {
  const reference = parseImageReference(image)
  return reference && parseTagVersion(reference.tag) ? reference : undefined
}
