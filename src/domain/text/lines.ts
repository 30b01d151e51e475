/** Trimmed, non-empty lines. A regular expression would take quadratic time. */
export function trimmedLines(text: string): string[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
}

/** Formats a count with its noun: `1 guest`, `3 guests`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

export function oneLine(text: string, separator = ' '): string {
  return trimmedLines(text).join(separator)
}
