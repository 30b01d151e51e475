import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {isFalseWord, isTrueWord, type PropertyPart} from './property-string.js'
import {closest} from './suggest.js'

/**
 * The allowed values of an option in a property string. `flag`: `ssd` becomes `ssd=1`. `on` and `off`: the two words that Proxmox
 * VE uses instead of 1 and 0. Otherwise a list of words, or a pattern for the whole value.
 */
type OptionRule =
  | 'flag'
  | RegExp
  | readonly string[]
  | {readonly on: string; readonly off: string}
  /** A pattern with its description. */
  | {readonly matches: RegExp; readonly hint: string}
  /** Another name for an option, which users know better. */
  | {readonly sameAs: string}

/** The options of one kind of device, by name. */
export type OptionGrammar = Readonly<Record<string, OptionRule>>

/**
 * Parses options and converts them for Proxmox VE, in the given order: `ssd,discard,backup=no` becomes `ssd=1`, `discard=on`,
 * `backup=0`.
 * @param what device that has the options, for messages: `disk "local-lvm:32GiB,sdd"`
 * @returns a `usage` failure for an unknown, invalid or repeated option
 */
export function readOptions(
  parts: readonly PropertyPart[],
  grammar: OptionGrammar,
  what: string,
): Result<Map<string, string>, Failure> {
  const options = new Map<string, string>()
  for (const part of parts) {
    // An option without `=` has only a name.
    const name = part.key ?? part.value
    const read = readOption(name, part.key === undefined ? undefined : part.value, grammar, what)
    if (read.isErr()) return err(read.error)

    const [key, value] = read.value
    if (options.has(key)) return fail('usage', `${what}: duplicate option "${name}"`)

    options.set(key, value)
  }

  return ok(options)
}

function readOption(
  name: string,
  value: string | undefined,
  grammar: OptionGrammar,
  what: string,
  shown = name,
): Result<readonly [string, string], Failure> {
  const rule = Object.hasOwn(grammar, name) ? grammar[name] : undefined
  if (rule === undefined) {
    const near = closest(name, Object.keys(grammar))
    return fail('usage', `${what}: unknown option "${name}"`, {
      hint: `${near === undefined ? '' : `Did you mean "${near}"? `}Options: ${Object.keys(grammar).join(', ')}`,
      details: {option: name},
    })
  }

  if (typeof rule === 'object' && 'sameAs' in rule) return readOption(rule.sameAs, value, grammar, what, shown)

  const valid = validValue(rule, value)
  if (valid !== undefined) return ok([name, valid])
  return fail(
    'usage',
    value === undefined ? `${what}: missing value for "${shown}"` : `${what}: invalid value "${value}" for "${shown}"`,
    {hint: expected(shown, rule), details: {option: name, ...(value !== undefined && {value})}},
  )
}

function validValue(rule: Exclude<OptionRule, {sameAs: string}>, value: string | undefined): string | undefined {
  if (rule instanceof RegExp) return value !== undefined && rule.test(value) ? value : undefined
  if (typeof rule === 'object' && 'matches' in rule) return validValue(rule.matches, value)
  if (Array.isArray(rule)) return value !== undefined && rule.includes(value) ? value : undefined

  const {off, on} = rule === 'flag' ? {on: '1', off: '0'} : (rule as {on: string; off: string})
  if (value === undefined || isTrueWord(value) || value === on) return on
  return isFalseWord(value) || value === off ? off : undefined
}

function expected(name: string, rule: OptionRule): string {
  if (rule instanceof RegExp) return `The value must match ${rule.source}`
  if (typeof rule === 'object' && 'hint' in rule) return rule.hint
  if (Array.isArray(rule)) return `Use one of: ${rule.join(', ')}`
  return `Use ${name} or ${name}=off`
}
