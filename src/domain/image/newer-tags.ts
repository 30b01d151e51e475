import {parseTagVersion, type TagVersion} from './tag-version.js'

/** The newest tag of each kind of update. A kind is absent if there is no such update. */
export interface NewerTags {
  /** Has the same first two numbers. A rebuild with a higher counter, such as `-ls124`, is a patch too. */
  readonly patch?: string
  /** Has the same first number, and a higher second one. */
  readonly minor?: string
  /** Has a higher first number, or a later date. */
  readonly major?: string
}

/**
 * Chooses the newest releases that have the shape of the current tag: its prefix, number of parts and variant.
 * @param current a tag such as `16.4-alpine`. A digest after it is ignored.
 * @param tags all tags of the repository, in any order
 */
export function newerTags(current: string, tags: readonly string[]): NewerTags {
  const installed = parseTagVersion(current.replace(/@.*/, ''))
  if (installed === undefined) return {}

  const newest = new Map<keyof NewerTags, {tag: string; version: TagVersion}>()
  for (const tag of tags) {
    const version = parseTagVersion(tag)
    if (version === undefined || !isSuccessor(version, installed)) continue

    const level = levelOf(version, installed)
    const best = newest.get(level)
    // The text decides a tie, so that the order of the list never matters.
    const isBetter = best === undefined || (compare(version, best.version) || (tag > best.tag ? 1 : -1)) > 0
    if (isBetter) newest.set(level, {tag, version})
  }

  const result: Partial<Record<keyof NewerTags, string>> = {}
  for (const level of ['patch', 'minor', 'major'] as const) {
    const best = newest.get(level)
    if (best !== undefined) result[level] = best.tag
  }

  return result
}

function isSuccessor(version: TagVersion, installed: TagVersion): boolean {
  if (version.isPrerelease || version.shape !== installed.shape) return false
  return !isOtherNumbering(version, installed) && compare(version, installed) > 0
}

/** True for a stray tag of the same shape, such as the CI build `4521` beside `16`, or Ubuntu's `20.04.1` beside `4.6.7`. */
function isOtherNumbering({parts}: TagVersion, installed: TagVersion): boolean {
  const [major = '', minor = ''] = parts
  const [installedMajor = '', installedMinor = ''] = installed.parts
  if (major.length > installedMajor.length + 1) return true
  return major.length > installedMajor.length && installedMinor.length === 1 && /^0\d/.test(minor)
}

function levelOf({parts}: TagVersion, installed: TagVersion): keyof NewerTags {
  const differs = (index: number): boolean => Number(parts[index] ?? 0) !== Number(installed.parts[index] ?? 0)
  if (differs(0)) return 'major'
  return differs(1) ? 'minor' : 'patch'
}

/** Compares two versions of one shape. Positive if the first is newer. */
function compare(first: TagVersion, second: TagVersion): number {
  const others = rankOf(second)
  const differences = rankOf(first).map((number, index) => number - (others[index] ?? 0))
  return differences.find((difference) => difference !== 0) ?? 0
}

function rankOf({counters, isPrerelease, parts}: TagVersion): number[] {
  return [...parts.map(Number), isPrerelease ? 0 : 1, ...counters]
}
