/** Markdown building blocks. A page is a list of blocks, which `docs.mjs` separates with blank lines. */

export const code = (text) => `\`${text}\``

export const codeBlock = (language, text) => `\`\`\`${language}\n${text}\n\`\`\``

/** Escapes the characters of plain text that Markdown would interpret. Text in backticks stays code. */
export function prose(text) {
  return text.replaceAll(/`[^`]*`|[\\<*~]|(?<!\w)_|^[#>]/g, (match) => (match.startsWith('`') ? match : `\\${match}`))
}

export function table(headers, rows) {
  const cell = (text) => text.replaceAll('|', String.raw`\|`).replaceAll(/\s*\n\s*/g, ' ')
  const line = (cells) => `| ${cells.map(cell).join(' | ')} |`
  return [headers, headers.map(() => '---'), ...rows].map(line).join('\n')
}

/** Returns the anchor that GitHub gives a heading. */
export function anchor(heading) {
  const words = heading.toLowerCase().replaceAll(/[^\w -]/g, '')
  return `#${words.replaceAll(' ', '-')}`
}
