import {posix} from 'node:path'
import {isWithin} from './paths.js'
import {patternsBelow} from './tar.js'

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
