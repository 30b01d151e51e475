/** Lists a repository's tags, as in "Listing Tags" of the OCI distribution specification. */

import {ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import type {ImageReference} from '../../../domain/image/reference.js'
import {LIMITS} from '../../../domain/limits.js'
import {withTimeLimit} from '../../../domain/time/time-limit.js'
import {RegistrySession, type RegistryAnswer, type RegistryOptions} from './registry-session.js'

/** Amazon ECR refuses larger pages. Quay sends at most 100 tags, whatever is asked. */
const PAGE_SIZE = 1000
const MAX_TAG_LENGTH = 128
const TIMEOUT_MINUTES = 5

/** An empty repository has `null`. */
const pageSchema = z.object({tags: z.nullable(z.array(z.string()))})

/**
 * Returns all tags or a failure, because the newest version may be on any page. Fails like `RegistrySession.get`, with
 * `refused` or `timeout` beyond a limit, and with `interrupted`.
 */
export function listTags(image: ImageReference, options: RegistryOptions): ResultAsync<string[], Failure> {
  const read = (signal: AbortSignal): ResultAsync<string[], Failure> =>
    readPages(new RegistrySession(image, {...options, signal}), image).mapErr((failed) => {
      if (options.signal.aborted) return failure('interrupted', 'interrupted')
      return signal.aborted ? failure('timeout', `the tag list took more than ${TIMEOUT_MINUTES} minutes`) : failed
    })
  return new ResultAsync(withTimeLimit(TIMEOUT_MINUTES * 60_000, read, options.signal))
}

function readPages(session: RegistrySession, image: ImageReference): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const tags = new Set<string>()
    const visited = new Set<string>()
    let answer = yield* session.open(`/v2/${image.repository}/tags/list?n=${PAGE_SIZE}`)
    for (;;) {
      const page = pageSchema.safeParse(answer.json)
      if (!page.success) return fail('protocol-error', "the registry's answer is no tag list")

      const listed = page.data.tags ?? []
      const before = tags.size
      for (const tag of listed) if (tag.length <= MAX_TAG_LENGTH) tags.add(tag)
      if (tags.size > LIMITS.registryTags) {
        return fail('refused', `the repository has more than ${LIMITS.registryTags} tags`)
      }

      // The `Link` header is optional, so a full page may have a successor without one.
      const isFull = listed.length === PAGE_SIZE && tags.size > before
      const next = (yield* linkedPage(answer, image)) ?? (isFull ? pageAfter(answer.url, listed) : undefined)
      if (next === undefined) return ok([...tags])
      if (visited.has(next.href)) return fail('protocol-error', 'the pages of the tag list form a loop')

      visited.add(next.href)
      if (visited.size === LIMITS.registryPages) {
        return fail('refused', `the tag list has more than ${LIMITS.registryPages} pages`)
      }

      answer = yield* session.get(next)
    }
  })
}

/** Returns the target of `Link: <…>; rel="next"`. Fails with `protocol-error` if it is not on the registry. */
function linkedPage({headers, url}: RegistryAnswer, {registry}: ImageReference): Result<URL | undefined, Failure> {
  const links = [headers['link'] ?? ''].flat().join(',').split('<')
  const link = links.find((text) => /;\s?rel="?(?:[\w-]+ )?next\b/i.test(text.replaceAll(/\s+/g, ' ')))
  if (link === undefined) return ok(undefined)

  const [target = ''] = link.split('>')
  const next = URL.canParse(target, url.href) ? new URL(target, url) : undefined
  const isOnRegistry = next?.origin === url.origin || next?.origin === `https://${registry}`
  return isOnRegistry ? ok(next) : fail('protocol-error', 'the next page of the tag list is not on the registry')
}

function pageAfter(url: URL, listed: readonly string[]): URL {
  const next = new URL(url)
  next.search = new URLSearchParams({n: String(PAGE_SIZE), last: listed.at(-1) ?? ''}).toString()
  return next
}
