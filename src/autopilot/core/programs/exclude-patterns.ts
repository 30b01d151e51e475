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
