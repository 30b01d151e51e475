import type {Interfaces} from '@oclif/core'

/** A command line without the field list of `--json`. */
interface JsonFields {
  readonly argv: string[]
  readonly fields?: readonly string[]
}

const FIELD_LIST = /^[a-z]\w*(,[a-z]\w*)*$/i

/** True if the next word is the value of this flag: `--user`, `-u` or `-qu`, but not `--user=root` or `-uroot`. */
export function takesValue(word: string | undefined, flags: Interfaces.FlagInput): boolean {
  const options = Object.entries(flags).filter(([, flag]) => flag.type === 'option')
  const letters = options.map(([, flag]) => flag.char ?? '').join('')
  const names = options.flatMap(([name, flag]) => [name, ...(flag.aliases ?? [])])
  return names.some((name) => word === `--${name}`) || new RegExp(`^-[^-${letters}]*[${letters}]$`).test(word ?? '')
}

/** The position of the first word that passes the test, ignoring values of flags and words after `--`; otherwise -1. */
function indexOfFlag(argv: readonly string[], flags: Interfaces.FlagInput, test: (word: string) => boolean): number {
  const end = argv.indexOf('--')
  return argv.findIndex(
    (word, index) => (end === -1 || index < end) && test(word) && !takesValue(argv[index - 1], flags),
  )
}

/**
 * Takes the field list out of `--json=a,b` or `--json a,b`, which is how gh selects fields.
 * A single word after `--json` stays an argument, unless it is `surplus`.
 * @param surplus the only argument that the parser rejected
 */
export function takeJsonFields(argv: readonly string[], flags: Interfaces.FlagInput, surplus?: string): JsonFields {
  const index = indexOfFlag(argv, flags, (word) => word === '--json' || word.startsWith('--json='))
  const isJoined = argv[index] !== '--json'
  const list = (isJoined ? argv[index]?.slice('--json='.length) : argv[index + 1]) ?? ''
  if (!FIELD_LIST.test(list) || !(isJoined || list.includes(',') || list === surplus)) return {argv: [...argv]}
  return {argv: [...argv.slice(0, index), '--json', ...argv.slice(index + (isJoined ? 1 : 2))], fields: list.split(',')}
}

/** Finds a boolean flag with a value, such as `--yes=false`. oclif would set the flag and treat the value as an argument. */
export function booleanWithValue(argv: readonly string[], flags: Interfaces.FlagInput): string | undefined {
  const isBoolean = (name = '') => (flags[name] ?? flags[name.replace(/^no-/, '')])?.type === 'boolean'
  return argv[indexOfFlag(argv, flags, (word) => isBoolean(/^--([\w-]+)=/.exec(word)?.[1]))]
}
