/** Lists a repository's tags, as in "Listing Tags" of the OCI distribution specification. */

import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {fail, type Failure} from '../../../domain/failure.js'
import type {ImageReference} from '../../../domain/image/reference.js'
import {parseTagVersion} from '../../../domain/image/tag-version.js'
import {LIMITS} from '../../../domain/limits.js'
import type {RegistryAnswer, RegistrySession} from './registry-session.js'

/** Amazon ECR refuses larger pages. Quay sends at most 100 tags, whatever is asked. */
const PAGE_SIZE = 1000

/** An empty repository has `null`. */
const pageSchema = z.object({tags: z.nullable(z.array(z.string()))})

/**
 * Returns all tags that have a version, or a failure, because the newest may be on any page. Most tags of a large
 * repository name commits. Fails like `RegistrySession.get`, and with `refused` beyond a limit.
 */
export function listVersionTags(session: RegistrySession): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const tags = new Set<string>()
    const visited = new Set<string>()
    let answer = yield* session.open(`tags/list?n=${PAGE_SIZE}`)
    for (;;) {
      const page = pageSchema.safeParse(answer.json)
      if (!page.success) return fail('protocol-error', "the registry's answer is no tag list")

      const listed = page.data.tags ?? []
      for (const tag of listed) if (parseTagVersion(tag) !== undefined) tags.add(tag)
      if (tags.size > LIMITS.registryTags) {
        return fail('refused', `the repository has more than ${LIMITS.registryTags} tags with a version`)
      }

      // The `Link` header is optional, so a full page may have a successor without one. A server may ignore `last`.
      const isFull = listed.length === PAGE_SIZE && listed.at(-1) !== answer.url.searchParams.get('last')
      const next = (yield* linkedPage(answer, session.image)) ?? (isFull ? pageAfter(answer.url, listed) : undefined)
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
