/** Trimmed, non-empty lines. A regular expression would take quadratic time. */
export function trimmedLines(text: string): string[] {
  return text
    .split('\n')
    .map((line) => line.trim())
    .filter((line) => line !== '')
}

/** Splits a list in the way Proxmox VE does: at commas, semicolons and white space. Empty items are dropped. */
export function listItems(text: string): string[] {
  return text.split(/[\s,;]+/).filter((item) => item !== '')
}

/** Joins the first `max` names with commas, and counts the rest: `db, git and 4 more`. */
export function shortList(names: readonly string[], max: number): string {
  const more = names.length > max ? ` and ${names.length - max} more` : ''
  return `${names.slice(0, max).join(', ')}${more}`
}

/** Formats a count with its noun: `1 guest`, `3 guests`. */
export function counted(count: number, noun: string): string {
  return `${count} ${noun}${count === 1 ? '' : 's'}`
}

export function oneLine(text: string, separator = ' '): string {
  return trimmedLines(text).join(separator)
}

export function firstLineOf(text: string): string {
  return text.split('\n', 1)[0]!
}

/** Removes `LABEL: ` from the start of a text, for a place that shows the label itself. */
export function withoutLabel(text: string, label: string | undefined): string {
  const prefix = `${label}: `
  return label !== undefined && text.startsWith(prefix) ? text.slice(prefix.length) : text
}

/** Joins the last three lines of a program's error output, which usually say why it has failed. */
export function lastErrorLines(stderr: string): string {
  return trimmedLines(stderr).slice(-3).join('; ')
}
