import {Advice, commandLinesIn} from './advice.js'
import {argvOf, commandText, type CommandLine, type Place} from './command-line.js'

/** A suggested command, for scripts. */
interface Suggestion {
  /** The program and its arguments, without quotes. */
  readonly words: readonly string[]
  readonly place: Place['kind']
  /** The name of the node, guest or host, if it is known. */
  readonly host?: string
  /** The words, quoted for the shell of that place. */
  readonly command: string
  /** Set if the command may run only after the previous one has succeeded. */
  readonly needsPrevious?: true
}

/** The fields whose commands are listed in `suggestions`. `scripts/docs/result-fields.mjs` has the same list. */
const ADVICE_FIELDS: ReadonlySet<string> = new Set(['advice', 'fix', 'hint', 'next', 'nextSteps'])

/**
 * Prepares a document for scripts: advice becomes text, and an object whose advice has commands gets `suggestions`.
 * Parts without advice are not copied.
 */
export function jsonOutput<T>(value: T): T {
  if (!hasAdvice(value)) return value
  if (value instanceof Advice) return String(value) as T
  if (Array.isArray(value)) return value.map(jsonOutput) as T

  const fields: [string, unknown][] = Object.entries(value as object)
  const suggestions = fields
    .filter(([name]) => ADVICE_FIELDS.has(name))
    .flatMap(([, field]) => field)
    .filter((text) => text instanceof Advice)
    .flatMap(commandLinesIn)
    .flatMap(suggestionsOf)
  const converted = Object.fromEntries(fields.map(([name, field]) => [name, jsonOutput(field)]))
  return (suggestions.length === 0 ? converted : {...converted, suggestions}) as T
}

/** True for advice, and for arrays and plain objects that hold some at any depth. */
export function hasAdvice(value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false
  if (Array.isArray(value)) return value.some(hasAdvice)
  if (Object.getPrototypeOf(value) === Object.prototype) return Object.values(value).some(hasAdvice)
  return value instanceof Advice
}

function suggestionsOf(line: CommandLine): Suggestion[] {
  return line.commands.map((tokens, index) => ({
    words: argvOf(line, tokens),
    place: line.place.kind,
    ...(line.place.name !== undefined && {host: line.place.name}),
    command: commandText({...line, commands: [tokens]}),
    ...(index > 0 && {needsPrevious: true}),
  }))
}
