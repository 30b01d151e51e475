const WIDE =
  /[\u1100-\u115F\u2E80-\u303E\u3041-\u33FF\u3400-\u4DBF\u4E00-\u9FFF\uA000-\uA4CF\uA960-\uA97F\uAC00-\uD7A3\uF900-\uFAFF\uFE30-\uFE6F\uFF00-\uFF60\uFFE0-\uFFE6\u{1F300}-\u{1F64F}\u{1F680}-\u{1F6FF}\u{1F900}-\u{1F9FF}\u{20000}-\u{3FFFD}]|\p{Emoji_Presentation}/u
const ZERO_WIDTH = /^[\p{Mn}\p{Me}\p{Cf}]+$/u

/** Width of a text in terminal cells: two for wide East Asian characters and emoji, none for combining marks. */
export function textWidth(text: string): number {
  if (isPlain(text)) return text.length
  let width = 0
  for (const cluster of clusters(text)) width += clusterWidth(cluster)
  return width
}

/** Shortens a text to at most `width` cells, with `…` at its end. */
export function truncate(text: string, width: number): string {
  if (textWidth(text) <= width) return text
  let used = 0
  let kept = ''
  for (const cluster of clusters(text)) {
    const next = clusterWidth(cluster)
    if (used + next > width - 1) break
    used += next
    kept += cluster
  }

  return `${kept}…`
}

/** Shortens a text with `…` in the middle, because the end of a volume name is as important as its start. */
export function truncateMiddle(text: string, width: number): string {
  if (textWidth(text) <= width) return text
  const start = truncate(text, Math.ceil(width / 2))
  let end = text.slice(-width)
  while (textWidth(start + end) > width) end = end.slice(1)
  return start + end
}

/**
 * Characters that a terminal interprets instead of showing them: control characters, and invisible ones that e.g. change the
 * direction of writing.
 */
const INVISIBLE = /[\p{Cc}\p{Cf}\p{Zl}\p{Zp}]/gu

/** Makes a text from a server or guest safe to print as one line: it can neither move the cursor nor look like other text. */
export function printable(text: string): string {
  if (isPlain(text)) return text
  return text.replaceAll(INVISIBLE, (c) => (c === '\n' ? '\\n' : c === '\t' ? ' ' : escaped(c)))
}

/** Like `printable`, but keeps line ends. */
export function printableLines(text: string): string {
  return text
    .split('\n')
    .map((line) => (line.endsWith('\r') ? `${printable(line.slice(0, -1))}\r` : printable(line)))
    .join('\n')
}

/**
 * Replaces invisible characters in JSON strings by escape sequences, which does not change their meaning. Also works for YAML
 * with double quotes.
 */
export function escapeInvisible(json: string): string {
  return json.replaceAll(INVISIBLE, (c) =>
    c === '\n'
      ? c
      : Array.from({length: c.length}, (_, i) => `\\u${c.charCodeAt(i).toString(16).padStart(4, '0')}`).join(''),
  )
}

export function hasInvisible(text: string): boolean {
  return !isPlain(text) && text.search(INVISIBLE) !== -1
}

function escaped(character: string): string {
  const code = character.codePointAt(0) ?? 0
  return code < 256 ? `\\x${code.toString(16).padStart(2, '0')}` : `\\u{${code.toString(16)}}`
}

function isPlain(text: string): boolean {
  return /^[ -~]*$/.test(text)
}

function* clusters(text: string): Iterable<string> {
  for (const {segment} of new Intl.Segmenter(undefined, {granularity: 'grapheme'}).segment(text)) yield segment
}

function clusterWidth(cluster: string): number {
  if (ZERO_WIDTH.test(cluster)) return 0
  return WIDE.test(cluster) ? 2 : 1
}
