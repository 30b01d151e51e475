import {Flags, type Command, type Interfaces} from '@oclif/core'
import {expandHome} from '../config/locations.js'

/** Keeps oclif from reading arguments from stdin, which would consume the input of a `while read` loop around the command. */
export function withoutStdin(args: Interfaces.ArgInput | undefined): Interfaces.ArgInput {
  return Object.fromEntries(Object.entries(args ?? {}).map(([name, arg]) => [name, {...arg, ignoreStdin: true}]))
}

/** Lets repeatable flags take only one value each time: in `-l tag=dev web`, `web` is not a second selector. */
export function nonGreedy<T extends object | undefined>(flags: T): T {
  if (!flags) return flags
  return Object.fromEntries(
    Object.entries(flags).map(([name, flag]) => [name, flag.multiple ? {...flag, multipleNonGreedy: true} : flag]),
  ) as T
}

/** The `parse` function of an argument that is a path on this machine. Expands `~`. */
export async function parseLocalPath(text: string, {config}: Pick<Command, 'config'>): Promise<string> {
  return expandHome(text, config.home)
}

/** Expands `~` in all flags that take a FILE or a DIR. Those are on this machine, unlike most that take a PATH. */
export function withHome<T extends object | undefined>(flags: T, home: string): T {
  if (!flags) return flags
  return Object.fromEntries(
    Object.entries(flags).map(([name, flag]) => {
      const parse = (text: string, ...rest: unknown[]): unknown => flag.parse(expandHome(text, home), ...rest)
      return [name, /^(DIR|FILE)\b/.test(flag.helpValue) ? {...flag, parse} : flag]
    }),
  ) as T
}

/** Sets missing boolean flags to false, as their type says; oclif leaves them undefined. Flags with a `--no-` form stay undefined. */
export function settleFlags(values: Record<string, unknown>, flags: Interfaces.FlagInput): void {
  for (const [name, flag] of Object.entries(flags)) {
    if (flag.type === 'boolean' && flag.allowNo !== true) values[name] ??= false
  }
}

/** Accepts an incomplete command line, to parse what is there. */
export function withoutRequired<T extends {readonly args?: object; readonly flags?: object}>(input: T): T {
  const optional = (all: object | undefined) =>
    Object.fromEntries(Object.entries(all ?? {}).map(([name, definition]) => [name, {...definition, required: false}]))
  return {...input, args: optional(input.args), flags: optional(input.flags)}
}

/** Restores the order of `argv`. oclif sorts it by the first occurrence of each word, so `cp a b a` becomes `cp a a b`. */
export function inTypedOrder<T extends Pick<Interfaces.ParserOutput, 'argv' | 'raw'>>(parsed: T): T {
  const argv = parsed.raw.filter(({type}) => type === 'arg').map(({input}) => input)
  return {...parsed, argv}
}

/** Returns a `--yes` flag for a command that has none, because scripts pass it to every command. */
export function ignoredYesFlag(input: {
  readonly baseFlags?: object
  readonly flags?: object
}): Interfaces.FlagInput | undefined {
  return 'yes' in {...input.baseFlags, ...input.flags} ? undefined : {yes: Flags.boolean({char: 'y'})}
}

/** Removes the flag of `ignoredYesFlag`, so that it cannot answer a prompt in shared code and is not forwarded. */
export function removeYes(parsed: Pick<Interfaces.ParserOutput, 'flags' | 'raw'>): void {
  delete parsed.flags['yes']
  parsed.raw = parsed.raw.filter((token) => token.type !== 'flag' || token.flag !== 'yes')
}
