/** Reads the version in an image tag. Tags follow no standard, so these rules describe what publishers commonly do. */

export interface TagVersion {
  /** The tag with placeholders for everything that changes between releases. Only equal shapes are comparable. */
  readonly shape: string
  /** The numbers of the version, as written. A date is one number. */
  readonly parts: readonly string[]
  /** The numbers that count the builds of one version, as in `-r0-ls123`. */
  readonly counters: readonly number[]
  readonly isPrerelease: boolean
}

/** The grammar of the OCI distribution specification. */
const VALID_TAG = /^\w[\w.-]{0,127}$/
/** A version starts a word, so `pg16` is none, nor is a hash such as `3fa9c1e`. `b4000` and `r1234` are build numbers. */
const VERSION =
  /(?<=^|[_-]|[a-z]\.)(?<!x86_)(?![\da-f]{7,}(?<![_-]\d+|^\d+)(?:$|[_-]))(v|[br](?=\d{3}))?(20\d\d-\d\d-\d\d(?:T\d\d-\d\d-\d\dZ)?(?!\d)|\d+(?:\.\d+)*)/i
/** Numbers after these words belong to commits, pull requests and test releases. */
const NO_RELEASE = /(?:^|[_.-])(?:sha\d*|commit|git|pr|rc|alpha|beta)[_.-]/i
/** For example `-rc.1`, `-beta`, `rc1`, Python's `b2` and AdGuard's `-b.5`. */
const PRERELEASE =
  /(?:^|[_.-])(?:rc|alpha|beta|pre|preview|snapshot)(?:[.-]?\d+(?:\.\d+)*)?(?=$|[_.-])|^(?:[ab]|-[ab]\.|\.dev|-m)\d{1,12}(?=$|[_-])/i
const HASH = /(?<=[_-])g?(?!\d+(?:$|[_.-]))[\da-f]{7,40}(?=$|[_.-])/g
/** A bare number counts builds only right after the version. Elsewhere it names a variant, as in `-debian-12`. */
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
  const parts = version.includes('-') ? [version.replaceAll(/\D/g, '')] : version.split('.')
  const [first = ''] = parts
  if (NO_RELEASE.test(prefix) || isHash(first)) return undefined

  const suffix = tag.slice(match.index + matched.length)
  const released = suffix.replace(PRERELEASE, '')
  const counters: number[] = []
  const variant = released.replaceAll(HASH, '<hash>').replaceAll(COUNTER, (_, label: string, digits: string) => {
    if (isHash(digits)) return `${label}<hash>`

    counters.push(Number(digits))
    return `${label}<${kindOf(digits)}>`
  })
  const kind = parts.length > 1 && YEAR.test(first) ? 'year' : kindOf(first)
  const shape = `${prefix}<${kind}${version.replaceAll(/\d/g, '')}>${variant}`
  return {shape, parts, counters, isPrerelease: released !== suffix}
}

function kindOf(digits: string): string {
  return DATE.test(digits) ? `date${digits.length}` : 'number'
}

function isHash(digits: string): boolean {
  return digits.length >= HASH_LENGTH && !DATE.test(digits)
}
