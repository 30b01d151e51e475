import {posix} from 'node:path'
import {isWithin} from './paths.js'

/**
 * Returns a predicate for the files that `exclude` patterns leave out.
 * @param roots the backed-up folders. A name pattern matches only below them.
 */
export function patternTest(patterns: readonly string[], roots: readonly string[]): (path: string) => boolean {
  const expressions = patternsBelow(roots, patterns).map((pattern) => expressionOf(pattern))
  return (path) => expressions.some((expression) => expression.test(path))
}

/**
 * Returns a predicate for the mounts and sources that `exclude` patterns leave out as a whole. Only absolute patterns
 * count, because `cache` must not drop every mount below /mnt/cache. A pattern also matches the path that it spells,
 * such as `/mnt/films [4k]`.
 */
export function absolutePatternTest(patterns: readonly string[]): (path: string) => boolean {
  const absolute = patterns.filter((pattern) => pattern.startsWith('/'))
  const folders = absolute.map((pattern) => posix.resolve(pattern))
  const matches = patternTest(absolute, [])
  return (path) => matches(path) || folders.some((folder) => isWithin(path, folder))
}

/**
 * Returns a predicate for the files that `volatile` patterns match, by the rules of `patternTest`. Brackets also match
 * themselves, because config files have unescaped entries such as `/srv/[2020] inbox`.
 */
export function volatileTest(patterns: readonly string[], roots: readonly string[]): (path: string) => boolean {
  const escaped = patterns.map((pattern) => pattern.replaceAll(/\\.|\[/gs, (token) => (token === '[' ? '\\[' : token)))
  return patternTest([...new Set([...patterns, ...escaped])], roots)
}

/**
 * Rewrites exclude patterns for tar and restic so that they match only inside the backed-up folders. For example,
 * `cache` must not exclude everything in a backup of /mnt/cache/app. Also adds `*` after a trailing slash.
 */
export function patternsBelow(paths: readonly string[], patterns: readonly string[]): string[] {
  return patterns.flatMap((given) => {
    const name = given.replace(/(.)\/+$/, '$1')
    const pattern = name === given ? name : `${name}/*`
    // In an archive, every path starts with the folder `.`, which a pattern such as `[._]*` would match too.
    const isAbove = !pattern.startsWith('/') && paths.some((path) => expressionOf(name).test(`/.${path}`))
    return isAbove
      ? paths.flatMap((path) => ['', '**/'].map((deep) => posix.join(literalPattern(path), '/') + deep + pattern))
      : pattern
  })
}

/** Returns a pattern that matches only this path, for tar and restic. */
export function literalPattern(path: string): string {
  return path.replaceAll(/[\\*?[]/g, String.raw`\$&`)
}

/**
 * Converts a tar or restic exclude pattern to a regular expression. If it matches a directory, it also matches
 * everything inside.
 */
export function expressionOf(pattern: string): RegExp {
  const star = pattern.includes('**') ? '.*' : '[^/]*'
  const literal = (text: string): string => text.replaceAll(/[$()*+.?[\\\]^{|}]/g, String.raw`\$&`)
  const source = pattern.replaceAll(/\*\*\/|\*+|\[[!^]?.(?:\[:\w+:\]|[^\]])*\]|\\?./gsu, (token) => {
    if (token === '**/') return '(?:.*/)?'
    if (token.startsWith('*')) return star
    if (token === '?') return '[^/]'
    if (token.startsWith('[') && token.length > 1) return classOf(token)
    return literal(token.replace(/^\\(?=.)/s, ''))
  })
  return new RegExp(`${pattern.startsWith('/') ? '^' : '/'}${source}(?:/|$)`, 'su')
}

/**
 * Converts a character class in an exclude pattern, such as `[a-z]`, to a regular expression. An unsupported class
 * matches any character. Excluding too much is the safer mistake, because a restore leaves excluded files alone.
 */
function classOf(token: string): string {
  const source = token.replace(/^\[!/, '[^')
  try {
    return new RegExp(source, 'u').source
  } catch {
    return '[^/]'
  }
}
