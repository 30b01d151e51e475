import type {PveVersion} from './release.js'

/** Context of a format check: the Proxmox VE release and its custom CPU models. */
export interface FormatContext {
  readonly version: PveVersion
  /** Names of the custom CPU models that exist, with their `custom-` prefix. */
  readonly customCpuModels?: Pick<ReadonlySet<string>, 'has'>
}

/**
 * Checks one value. Returns the error message, with Proxmox's trailing newline, or `undefined` if the value is valid.
 */
export type FormatCheck = (value: string, context: FormatContext) => string | undefined

export type FormatTable = Readonly<Record<string, FormatCheck>>

/** A format defined by a regular expression. `$VALUE` in the message is replaced by the checked value. */
export function matching(pattern: RegExp, message: string): FormatCheck {
  return (value) => (pattern.test(value) ? undefined : fill(message, value))
}

/** A format that allows only the given words. */
export function oneOf(words: Iterable<string>, message: string): FormatCheck {
  const known = new Set(words)
  return (value) => (known.has(value) ? undefined : fill(message, value))
}

/** Passes if one of the checks passes; otherwise reports `message`. */
export function either(checks: readonly FormatCheck[], message: string): FormatCheck {
  return (value, context) =>
    checks.some((check) => check(value, context) === undefined) ? undefined : fill(message, value)
}

function fill(template: string, value: string): string {
  return `${template.replaceAll('$VALUE', () => value)}\n`
}

/** Splits a list as Proxmox does: at commas, semicolons and white space, or only at NUL if the text contains one. */
export function splitList(text: string): string[] {
  if (text.includes('\0')) return text.split('\0').filter((item) => item !== '')
  return text
    .trim()
    .split(/[,;\s]+/)
    .filter((item) => item !== '')
}
