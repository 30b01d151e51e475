import stringWidth from 'string-width'

/** Width of a text in terminal cells: two for wide East Asian characters and emoji, none for combining marks. */
export function textWidth(text: string): number {
  return isPlain(text) ? text.length : stringWidth(text)
}

/** Shortens a text to at most `width` cells, with `…` at its end. */
export function truncate(text: string, width: number): string {
  if (textWidth(text) <= width) return text

  let used = 0
  let kept = ''
  for (const {segment: cluster} of new Intl.Segmenter().segment(text)) {
    const next = stringWidth(cluster)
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
  return text.replaceAll(INVISIBLE, (character) => {
    if (character === '\n') return '\\n'
    return character === '\t' ? ' ' : escaped(character)
  })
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
