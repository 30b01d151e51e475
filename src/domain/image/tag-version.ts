/** Reads the version in an image tag. Tags follow no standard, so these rules describe what publishers commonly do. */

export interface TagVersion {
  /** The tag with placeholders for everything that changes between releases. Only equal shapes are comparable. */
  readonly shape: string
  /** The text before the version, such as `v` or `release-`. */
  readonly prefix: string
  /** The numbers of the version, as written. A date is one number. */
  readonly parts: readonly string[]
  /** The text after the version, without the mark of a prerelease. */
  readonly suffix: string
  /** The numbers that count the builds of one version, as in `-r0-ls123` or `p13`. */
  readonly counters: readonly number[]
  /** A bare number after the version. It may count builds, or name a variant, as Node.js 18 does in `4.0.9-18`. */
  readonly bareNumber: number | undefined
  readonly prerelease: {readonly kind: string; readonly numbers: readonly number[]} | undefined
}

/** The grammar of the OCI distribution specification. */
const VALID_TAG = /^\w[\w.-]{0,127}$/
/** A version starts a word, so `pg16` is none, nor is a hash such as `3fa9c1e`. `b4000` and `r1234` are build numbers. */
const VERSION =
  /(?<=^|[_-]|[a-z]\.)(?<!x86_)(?![\da-f]{7,}(?<![_-]\d+|^\d+)(?:$|[_-]))(v|[br](?=\d{3}))?((?:20\d\d-\d\d-\d\d(?:T\d\d-\d\d-\d\dZ)?|20\d{6}[_-][0-2]\d[0-5]\d[0-5]\d)(?!\d)|\d+(?:\.\d+)*)/i
/** Numbers after these words belong to commits, pull requests and test releases. */
const NO_RELEASE = /(?:^|[_.-])(?:sha\d*|commit|git|pr|rc|alpha|beta)[_.-]/i
/** For example `-rc.1`, `-beta`, `rc1`, Python's `b2` and AdGuard's `-b.5`. */
const PRERELEASE =
  /(?:^|[_.-])(?:rc|alpha|beta|pre|preview|snapshot)(?:[.-]?\d+(?:\.\d+)*)?(?=$|[_.-])|^(?:[ab]|-[ab]\.|\.dev|-m)\d{1,12}(?=$|[_-])/i
const HASH = /(?<=[_-])g?(?!\d+(?:$|[_.-]))[\da-f]{7,40}(?=$|[_.-])/g
/** The first release of a version has no such patch number, as in `2.5.0` and `2.5.0p1`. */
const PATCH_NUMBER = /^p(\d{1,6})(?=$|[_-])/
/** A bare number can change only right after the version. Elsewhere it names a variant, as in `-debian-12`. */
const COUNTER = /(^[_-]|[_-](?:ls|r|p|rev|build[.-]?))(\d+)(?=$|[_-])/g
const DATE = /^(?:20)?\d\d(?:0[1-9]|1[0-2])(?:0[1-9]|[12]\d|3[01])$|^20\d\d[01]\d[0-3]\d(?:\d\d){1,3}$/
const YEAR = /^20\d\d$/
/** The length of an abbreviated commit hash, of which one in 27 has only digits. */
const HASH_LENGTH = 7

/** Returns undefined for a tag without a version, such as `latest`, `pg16` or a commit hash. */
export function parseTagVersion(tag: string): TagVersion | undefined {
  const match = VALID_TAG.test(tag) ? VERSION.exec(tag) : null
  if (match === null) return undefined

  const [matched, letter = '', version = ''] = match
  const prefix = tag.slice(0, match.index) + letter
  const parts = /[_-]/.test(version) ? [version.replaceAll(/\D/g, '')] : version.split('.')
  const [first = ''] = parts
  if (NO_RELEASE.test(prefix) || isHash(first)) return undefined

  const rest = tag.slice(match.index + matched.length)
  const [mark] = PRERELEASE.exec(rest) ?? []
  const released = rest.replace(PRERELEASE, '')
  const suffix = released.replace(PATCH_NUMBER, '').replaceAll(HASH, '<hash>')
  const counters = [Number(PATCH_NUMBER.exec(released)?.[1] ?? 0)]
  let bareNumber: number | undefined
  const variant = suffix.replaceAll(COUNTER, (_, label: string, digits: string) => {
    if (isHash(digits)) return `${label}<hash>`

    if (label.length === 1 && !DATE.test(digits)) bareNumber = Number(digits)
    else counters.push(Number(digits))
    return `${label}<${kindOf(digits)}>`
  })
  const kind = parts.length > 1 && YEAR.test(first) ? 'year' : kindOf(first)
  const shape = `${prefix}<${kind}${version.replaceAll(/\d/g, '')}>${variant}`
  const prerelease =
    mark === undefined ? undefined : {kind: mark.toLowerCase().replaceAll(/[^a-z]/g, ''), numbers: numbersIn(mark)}
  return {shape, prefix, parts, suffix, counters, bareNumber, prerelease}
}

/** Orders two versions by their numbers, prereleases and counters. Positive if the first is newer. */
export function compareVersions(first: TagVersion, second: TagVersion): number {
  return (
    compareNumbers(first.parts.map(Number), second.parts.map(Number)) ||
    comparePrereleases(first.prerelease, second.prerelease) ||
    compareNumbers(first.counters, second.counters)
  )
}

/** Compares from the left. A missing number counts as 0. */
export function compareNumbers(first: readonly number[], second: readonly number[]): number {
  for (let index = 0; index < Math.max(first.length, second.length); index++) {
    const difference = (first[index] ?? 0) - (second[index] ?? 0)
    if (difference !== 0) return difference
  }

  return 0
}

export function numbersIn(text: string): number[] {
  return (text.match(/\d+/g) ?? []).map(Number)
}

/** True for a higher number of another series, such as the CI build `4521` beside `16`, or Ubuntu's `20.04.1` beside `4.6.7`. */
export function isOtherNumbering({parts}: TagVersion, lower: TagVersion): boolean {
  const [major = '', minor = ''] = parts
  const [lowerMajor = '', lowerMinor = ''] = lower.parts
  if (major.length > lowerMajor.length + 1) return true
  return major.length > lowerMajor.length && lowerMinor.length === 1 && /^0\d/.test(minor)
}

/** A release follows its prereleases, and `alpha`, `beta` and `rc` are in alphabetical order. */
function comparePrereleases(first: TagVersion['prerelease'], second: TagVersion['prerelease']): number {
  if (first === undefined || second === undefined) return Number(first === undefined) - Number(second === undefined)
  return first.kind.localeCompare(second.kind, 'en') || compareNumbers(first.numbers, second.numbers)
}

function kindOf(digits: string): string {
  return DATE.test(digits) ? `date${digits.length}` : 'number'
}

function isHash(digits: string): boolean {
  return digits.length >= HASH_LENGTH && !DATE.test(digits)
}
