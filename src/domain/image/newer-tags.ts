/** The rule for image tags. Each tag is offered, seen but not offered, or not newer. */

import {
  compareNumbers,
  compareVersions,
  isOtherNumbering,
  numbersIn,
  parseTagVersion,
  type TagVersion,
} from './tag-version.js'

export const TAG_LEVELS = ['patch', 'minor', 'major'] as const
/** The size of a step. As a limit, each level includes those before it. */
export type TagLevel = (typeof TAG_LEVELS)[number]

/** The newest tag of each kind of update. A kind is absent if there is no such update. */
export interface NewerTags {
  /** Has the same first two numbers. A rebuild with a higher counter, such as `-ls124`, is a patch too. */
  readonly patch?: string
  /** Has the same first number, and a higher second one. */
  readonly minor?: string
  /** Has a higher first number, or a later date. */
  readonly major?: string
}

/** A tag with a higher version that is not offered. */
export interface SeenTag {
  readonly tag: string
  readonly level: TagLevel
  readonly reason:
    | 'above latest'
    | 'another count of numbers'
    | 'another numbering'
    | 'another variant'
    | 'old build'
    | 'prerelease'
}

export interface TagVerdicts {
  readonly offered: NewerTags
  /** The highest tag of each level and reason, if it is above the offer of its level. */
  readonly seen: readonly SeenTag[]
}

/** What the registry has said about some of the tags. */
export interface TagFacts {
  /** By tag, including `latest`. */
  readonly digests?: ReadonlyMap<string, string | undefined>
  /** The tags whose images were built long before the running one. */
  readonly oldBuilds?: ReadonlySet<string>
}

interface Tag {
  readonly tag: string
  readonly version: TagVersion
}

/**
 * Offers the newest releases that have the shape of the current tag: its prefix, number of parts and variant.
 * @param current a tag such as `16.4-alpine`. A digest after it is ignored.
 * @param tags all tags of the repository, in any order
 */
export function judgeTags(current: string, tags: readonly string[], facts: TagFacts = {}): TagVerdicts {
  const [running] = parsed([current.replace(/@.*/, '')])
  if (running === undefined) return {offered: {}, seen: []}

  const {version: installed} = running
  const higher = higherTags(installed, parsed(tags)).toSorted((a, b) => byPreference(a, b, installed))
  const hasImageOf = (name: string, {tag}: Tag): boolean =>
    facts.digests?.get(tag) !== undefined && facts.digests.get(tag) === facts.digests.get(name)
  const latest = [...higher, running].find(
    (candidate) => candidate.version.shape === installed.shape && hasImageOf('latest', candidate),
  )
  const reasonFor = ({tag, version}: Tag): SeenTag['reason'] | undefined => {
    const mismatch = mismatchOf(version, installed)
    if (mismatch !== undefined) return mismatch
    if (latest !== undefined && compareVersions(version, latest.version) > 0) return 'above latest'
    return facts.oldBuilds?.has(tag) ? 'old build' : undefined
  }

  const offered: Partial<Record<TagLevel, string>> = {}
  const seen: SeenTag[] = []
  for (const level of TAG_LEVELS) {
    const own = higher.filter(({version}) => levelOf(version, installed) === level)
    const offer = bestOffer(
      own.filter((candidate) => reasonFor(candidate) === undefined),
      installed,
    )
    if (offer !== undefined) offered[level] = offer.tag

    const above = own.filter(({version}) => offer === undefined || compareParts(version, offer.version) > 0)
    const byReason = Map.groupBy(
      above,
      (candidate) => reasonFor(candidate) ?? (candidate.version.prerelease ? 'prerelease' : 'another variant'),
    )
    for (const [reason, [highest]] of byReason) {
      if (highest && !hasImageOf(running.tag, highest)) seen.push({tag: highest.tag, level, reason})
    }
  }

  return {offered, seen}
}

/** Returns the tags that could be offered by their names alone, the newest first. */
export function comparableTags(current: string, tags: readonly string[]): string[] {
  const installed = parseTagVersion(current)
  if (installed === undefined) return []
  return higherTags(installed, parsed(tags))
    .filter(({version}) => mismatchOf(version, installed) === undefined)
    .toSorted((a, b) => byPreference(a, b, installed))
    .map(({tag}) => tag)
}

/** Returns the offered tags within a level, the newest first. */
export function offersUpTo(level: TagLevel, offered: NewerTags): string[] {
  const levels = TAG_LEVELS.slice(0, TAG_LEVELS.indexOf(level) + 1)
  return levels
    .map((allowed) => offered[allowed])
    .filter((tag) => tag !== undefined)
    .toReversed()
}

function parsed(tags: readonly string[]): Tag[] {
  return tags
    .map((tag) => ({tag, version: parseTagVersion(tag)}))
    .filter((candidate): candidate is Tag => candidate.version !== undefined)
}

/** Leaves out the tags that are not newer. The numbers of another channel, such as `nightly-4999`, say nothing. */
function higherTags(installed: TagVersion, tags: readonly Tag[]): Tag[] {
  const channel = channelOf(installed)
  const related = tags.filter(({version}) => channelOf(version) === channel)
  const {length} = installed.parts
  const installedNumbers = otherNumbers(installed)
  // `7.4` moves on to `7.4.1` if there is a `7.4.0` too. Otherwise, it may be the name of one release.
  const isFloating =
    length === 1 || related.some(({version}) => version.parts.length > length && compareParts(version, installed) === 0)
  return related.filter(({version}) => {
    const common = isFloating ? {parts: version.parts.slice(0, length)} : version
    const difference = compareParts(common, installed)
    if (difference !== 0) return difference > 0
    if (version.parts.length !== length || variantOf(version) !== variantOf(installed)) return false

    // `-alpine3.21` is above `-alpine3.20`, but not above `-alpine`.
    const numbers = otherNumbers(version).slice(0, installedNumbers.length)
    return (compareVersions(version, installed) || compareNumbers(numbers, installedNumbers)) > 0
  })
}

/** Returns why a higher version cannot follow the installed one, judging by its name. */
function mismatchOf(version: TagVersion, installed: TagVersion): SeenTag['reason'] | undefined {
  if (isOtherNumbering(version, installed)) return 'another numbering'
  if (version.prerelease !== undefined && version.prerelease.kind !== installed.prerelease?.kind) return 'prerelease'
  if (version.parts.length !== installed.parts.length) return 'another count of numbers'
  return version.shape === installed.shape && compareVersions(version, installed) > 0 ? undefined : 'another variant'
}

/** Prefers releases, and then the installed bare number, because that may be a variant. */
function bestOffer(newestFirst: readonly Tag[], installed: TagVersion): Tag | undefined {
  const releases = newestFirst.filter(({version}) => version.prerelease === undefined)
  const candidates = releases.length > 0 ? releases : newestFirst
  return candidates.find(({version}) => version.bareNumber === installed.bareNumber) ?? candidates[0]
}

/** Sorts the newest version first. Of its tags, those that resemble the installed one come first. */
function byPreference(a: Tag, b: Tag, installed: TagVersion): number {
  const isAlike = ({version}: Tag): number => Number(variantOf(version) === variantOf(installed))
  return (
    compareParts(b.version, a.version) ||
    isAlike(b) - isAlike(a) ||
    compareVersions(b.version, a.version) ||
    compareNumbers(otherNumbers(b.version), otherNumbers(a.version)) ||
    // The text decides a tie, so that the order of the list never matters.
    (a.tag < b.tag ? 1 : -1)
  )
}

function levelOf({parts}: TagVersion, installed: TagVersion): TagLevel {
  const differs = (index: number): boolean => Number(parts[index] ?? 0) !== Number(installed.parts[index] ?? 0)
  if (differs(0)) return 'major'
  return differs(1) ? 'minor' : 'patch'
}

function compareParts(first: Pick<TagVersion, 'parts'>, second: Pick<TagVersion, 'parts'>): number {
  return compareNumbers(first.parts.map(Number), second.parts.map(Number))
}

/** The words before the version. Publishers add and drop those that only announce it. */
function channelOf({prefix}: TagVersion): string {
  return prefix.replace(/(?:^|[_.-])(?:v|version[_.-]|release[_.-])$/i, '').replaceAll(/[\d_.-]/g, '')
}

/** The words after the version, such as `-alpine` in `-alpine3.20`. */
function variantOf({suffix}: TagVersion): string {
  return suffix.replaceAll(/[\d.]/g, '')
}

function otherNumbers({prefix, suffix}: TagVersion): number[] {
  return numbersIn(`${prefix} ${suffix}`)
}
