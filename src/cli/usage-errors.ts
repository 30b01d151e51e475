import {failure, type Failure} from '../domain/failure.js'
import {homelab, joinProse, prose, runOn, type Prose} from '../domain/text/advice.js'
import {firstLineOf} from '../domain/text/lines.js'
import {shellLine, shellWord} from '../domain/text/shell-words.js'
import {closest} from '../domain/text/suggest.js'
import {unquotedTimeHint} from '../domain/time/moment.js'
import {CommandError} from './command-error.js'
import type {HelpQuery} from './help-search.js'
import {READ_ONLY_COMMANDS} from './hooks/other-words.js'
import {nativeOptionHint} from './native-option.js'
import {brokenFlagRules, invalidArgumentOption, invalidFlagOption, parserErrorText} from './oclif-messages.js'

export interface UsageContext {
  /** The words of the command's name, e.g. `proxmox`, `vm`, `create`. */
  readonly command: readonly string[]
  /** Names without dashes. */
  readonly flags: readonly string[]
  /** The most important flags that take a value, without dashes. */
  readonly valueFlags?: readonly string[]
  /** Names of arguments. */
  readonly args: readonly string[]
  /** The words typed after the command. */
  readonly argv: readonly string[]
  /** Returns the flag that takes an unknown flag's name as its value, with that value. */
  readonly searchValues?: (typed: string) => string | undefined
  /** Returns a hint with the help's matches for an unknown flag, or undefined if there are none. */
  readonly searchHelp?: (query: HelpQuery) => Prose | undefined
}

/** Names that other tools use for our flags. The first one that the command has is suggested. */
const FLAG_WORDS: readonly (readonly [typed: RegExp, meant: readonly string[]])[] = [
  [/^ram$/, ['memory']],
  [/^v?cpus?$/, ['cores']],
  [/^(dest|destination|host|node|target|target-node)$/, ['to', 'node', 'selector node=…']],
  [/^(autostart|onboot)$/, ['on-boot']],
  [/^(comment|notes)$/, ['description', 'comment', 'notes']],
  [/^(L|lines|tail)$/, ['limit']],
  [/^(field-selector|filter|where)$/, ['selector']],
  [/^search$/, ['selector name~…']],
  [/^(w|watch)$/, ['follow']],
  [/^([Ff]|field|raw-field)$/, ['data']],
  [/^running$/, ['selector status=running']],
  [/^stopped$/, ['selector status=stopped']],
  [/^(assume-yes|confirm)$/, ['yes']],
  [/^format$/, ['output']],
  [/^gw$/, ['gateway']],
  [/^id$/, ['vmid']],
  [/^(label|tag)s?$/, ['tag', 'selector tag=…']],
  [/^(state|status)$/, ['state', 'selector status=…']],
  [/^nameserver$/, ['dns']],
  [/^today$/, ['newer-than 1d', 'since 1d']],
  [/^yesterday$/, ['newer-than 2d', 'since 2d']],
]

/** Names that other tools use for flags where we have an argument. */
const ARGUMENT_WORDS: ReadonlyMap<string, string> = new Map([
  ['from', 'template'],
  ['hostname', 'name'],
  ['source', 'template'],
])

/** Parts that change the meaning of a flag, however similar the names are: `--min-x` and `--max-x`, `--ip` and `--ip6`. */
const DECISIVE = /\d+|\b(all|any|in|max|min|no|off|on|out)\b/g

/**
 * The flag that an unknown one most likely means: by its name in other tools, or by a typo after the first letter. Never one with
 * another meaning, e.g. the opposite.
 */
export function meantFlag(typed: string, flags: readonly string[]): string | undefined {
  const known = FLAG_WORDS.find(([word]) => word.test(typed))?.[1].find((flag) =>
    flags.includes(flag.split(' ')[0] ?? ''),
  )
  const parts = (flag: string) => flag.match(DECISIVE)?.join() ?? ''
  // Detects a negation without its hyphen, as in `--nonewer-than`.
  const isNegated = (flag: string) => typed.length > flag.length && typed.endsWith(flag)
  const alike = flags.filter((flag) => flag[0] === typed[0] && parts(flag) === parts(typed) && !isNegated(flag))
  return known ?? closest(typed, alike, typed.length < 8 ? 1 : 2)
}

const JQ_HINT = 'use --jq EXPR to format the output; --json shows the available fields'

/** A hint for a flag of gh or kubectl that has no equivalent flag here. */
function foreignFlagHint(flag: string, {argv, command, flags}: UsageContext): Prose | undefined {
  const verb = command.at(-1) ?? ''
  if (/^(-X|--method$)/.test(flag) && command.includes('api')) {
    return prose`the method is part of the command (get, post, put or delete): ${homelab`proxmox api get PATH`}`
  }

  if (/^(-A|--all|--all-namespaces)$/.test(flag) && verb === 'list' && flags.includes('selector')) {
    return `omit ${flag}; the list already includes all nodes`
  }

  if (/^(-t|--template)$/.test(flag) && READ_ONLY_COMMANDS.has(verb)) return JQ_HINT

  const isWatch = /^(-w|--watch|--follow)$/.test(flag) || (flag === '-f' && verb.endsWith('log'))
  if (!isWatch) return undefined
  if (verb === 'top') return `omit ${flag}; top refreshes automatically`
  // Repeating a command that changes something would be harmful.
  if (!READ_ONLY_COMMANDS.has(verb)) return undefined

  const words = [...command, ...argv.filter((word) => word.split('=')[0] !== flag)]
  // Without -x, watch passes its arguments to a shell, which would need a second level of quotes.
  const needsQuotes = shellLine(words) !== words.join(' ')
  const watch = runOn('this-computer')`watch ${needsQuotes ? ['-x'] : []} -n 2 homelab ${words}`
  const top = / (guest|vm|lxc|ct|node) (list|ls)$/.test(command.join(' '))
    ? prose`, or for a live view: ${homelab`top`}`
    : ''
  return prose`to refresh every 2 seconds: ${watch}${top}`
}

/** A hint for a network flag of `lxc create` that was given to `lxc set`. */
function networkFlagHint(typed: string, {command}: UsageContext): Prose | undefined {
  if (!/^proxmox (lxc|ct) set$/.test(command.join(' ')) || !/^(ip|gateway|gw)$/.test(typed)) return undefined
  return prose`the address belongs to a network interface: ${homelab`proxmox lxc nic set NAME net0 --ip ADDRESS --gateway GATEWAY`}`
}

/** A hint for a value of `--output` that kubectl or docker accept. */
function foreignOutputHint(value: string, {flags}: UsageContext): string | undefined {
  if (value.startsWith('custom-columns') && flags.includes('columns')) return 'use --columns a,b to choose the columns'
  return /^(custom-columns|jsonpath|(go-)?template)|\{\{/.test(value) ? JQ_HINT : undefined
}

/** A hint for an argument that gh would take as the value of `--json` or `-q`. */
function foreignValueHint(value: string, {argv, command}: UsageContext): Prose | undefined {
  if (/^proxmox (apply|diff|plan)$/.test(command.join(' '))) {
    return prose`put -f before each path: ${homelab`${command} -f ${value}`}`
  }

  if (command.includes('api') && value.includes('=')) return 'put -d before each parameter: -d key=value'

  const before = argv[argv.lastIndexOf(value) - 1]
  if (before === '-q' && value.startsWith('.')) return `-q means --quiet; use --jq ${shellWord(value)}`
  return before === '--json' ? fieldsHint(value) : undefined
}

function fieldsHint(list: string): string | undefined {
  return /^[a-z]\w*(,[a-z]\w*)*$/i.test(list) ? `to select fields, use --jq '{${list}}'` : undefined
}

/** The usage failure for a boolean flag with a value, such as `--dry-run=client`. */
export function valueOfBoolean(word: string, line: UsageContext): Failure {
  const [, name = '', value = ''] = /^--([^=]+)=(.*)$/s.exec(word) ?? []
  const isOff = /^(0|false|no|none|off)$/i.test(value)
  const turnOff = line.flags.includes(`no-${name}`) ? `use --no-${name}` : `omit --${name}`
  const fields = name === 'json' && !/^(true|false)$/.test(value) ? fieldsHint(value) : undefined
  return failure('usage', `unexpected value for --${name}`, {
    hint: fields ?? (isOff ? turnOff : `use --${name} without a value`),
  })
}

/** The usage failure for words that a command does not take. */
export function unexpectedArguments(values: readonly string[], line: UsageContext): Failure {
  // A value whose --env or --data was forgotten may be a password.
  const takesPairs = line.flags.includes('env') || line.flags.includes('data')
  const shown = takesPairs ? values.map((value) => value.replace(/=.*/s, '=…')) : values
  const message = `unexpected argument ${shown.map((value) => `"${value}"`).join(', ')}`
  const [first = ''] = values
  return failure('usage', message, {
    hint: unquotedTimeHint(first) ?? foreignValueHint(first, line) ?? surplusHint(line),
  })
}

function surplusHint({args, command, flags, valueFlags = []}: UsageContext): Prose {
  const help = prose`see ${homelab`${command} --help`}`
  if (flags.includes('selector')) return prose`to filter: -l name=…, node=…, status=… or tag=…; ${help}`
  if (args.length === 0) return prose`leave it out: ${homelab`${command}`}; ${help}`
  if (valueFlags.length === 0) return help

  // qm, pct and pveam take as arguments what is a flag here, such as a storage or a VMID.
  const examples = valueFlags.slice(0, 4).map((name) => `--${name}`)
  return prose`other values need a flag, such as ${examples.join(', ')}; ${help}`
}

interface OclifError extends Error {
  args?: {name?: string}[] | string[]
  flags?: string[]
}

export function failureFromError(error: unknown, line: UsageContext): Failure {
  if (error instanceof CommandError) return error.failure
  if (!(error instanceof Error)) return unexpected(String(error))
  // The user pressed Ctrl-C at a prompt.
  if (error.name === 'ExitPromptError' || error.name === 'AbortPromptError') return failure('interrupted', 'cancelled')
  return failureFromParser(error, line) ?? unexpected(error.message)
}

/** Converts errors of oclif's parser. Its own messages are not used, because they can contain secrets. */
function failureFromParser(error: OclifError, line: UsageContext): Failure | undefined {
  const help = prose`see ${homelab`${line.command} --help`}`
  switch (error.constructor.name) {
    case 'NonExistentFlagsError': {
      const flags = (error.flags ?? []).map((flag) => flag.replace(/=.*$/s, ''))
      const plural = flags.length === 1 ? '' : 's'
      return failure('usage', `unknown flag${plural} ${flags.join(', ')}`, {hint: unknownFlagHint(flags, line, help)})
    }

    case 'RequiredArgsError': {
      const names = (error.args ?? []).map((arg) => (typeof arg === 'string' ? arg : (arg.name ?? '')).toUpperCase())
      return failure('usage', `missing ${names.join(' and ')}`, {hint: help})
    }

    case 'UnexpectedArgsError':
      return unexpectedArguments((error.args ?? []).map(String), line)

    case 'FlagInvalidOptionError':
      return invalidFlagValue(error, line)

    case 'ArgInvalidOptionError': {
      const {options, value} = invalidArgumentOption(error)
      return failure('usage', `invalid value "${value}"`, {hint: optionsHint(value, options)})
    }

    case 'FailedFlagValidationError':
    case 'ViolatedFlagConstraintError':
      return failure('usage', brokenFlagRules(error), {hint: help})

    case 'CLIError':
    case 'CLIParseError':
      return failure('usage', parserErrorText(error), {hint: help})
    default:
      return undefined
  }
}

function unknownFlagHint(flags: readonly string[], line: UsageContext, help: Prose): Prose {
  const [first = ''] = flags
  const typed = first.replace(/^-+/, '')
  const network = networkFlagHint(typed, line)
  if (network !== undefined) return network

  const near = meantFlag(typed, line.flags)
  const native = nativeOptionHint(typed, line.command)
  if (near !== undefined) {
    // `--cpu` can mean `--cores`, but it is also the CPU type in Proxmox VE. `--onboot` is just `--on-boot`.
    const isSameOption = near.replaceAll('-', '') === typed
    return prose`did you mean --${near}? ${joinProse([!isSameOption && native, help], '; ')}`
  }

  // A hint may repeat the command line, which must not contain other unknown flags.
  const foreign = flags.length === 1 ? foreignFlagHint(first, line) : undefined
  if (foreign !== undefined) return foreign

  const opposite = /^(?:un|no-?|non-?|not-)(.+)$/.exec(typed)?.[1]
  if (opposite !== undefined && line.flags.includes(opposite)) {
    return prose`this is the default without --${opposite}; ${help}`
  }

  const argument = ARGUMENT_WORDS.get(typed) ?? typed
  // The NAME of `lxc set` selects the container, but `pct set --hostname` renames it.
  const isOption = native !== undefined && line.command.at(-1) === 'set'
  if (line.args.includes(argument) && !isOption) {
    const usage = homelab`${line.command} ${line.args.map((arg) => arg.toUpperCase())}`
    return prose`the ${argument} needs no flag: ${usage}; ${help}`
  }

  const known = line.command.filter((word) => word !== 'proxmox')
  const withValue = line.searchValues?.(typed)
  const isAnswered = withValue !== undefined || isOption
  const matches = first.startsWith('--') ? line.searchHelp?.({known, unknown: first, isAnswered}) : undefined
  const hint = joinProse([matches, native, help], matches === undefined ? '; ' : '\n')
  return withValue === undefined ? hint : prose`did you mean ${withValue}? ${hint}`
}

function invalidFlagValue(error: Error, line: UsageContext): Failure {
  const {flag, options, value} = invalidFlagOption(error)
  const foreign = flag === 'output' ? foreignOutputHint(value, line) : undefined
  return failure('usage', `--${flag}: invalid value "${value}"`, {hint: foreign ?? optionsHint(value, options)})
}

function optionsHint(value: string, options: string): string {
  const near = closest(value, options.split(', '))
  return `${near ? `did you mean ${near}? ` : ''}use one of ${options}`
}

function unexpected(message: string): Failure {
  return failure('unexpected', `unexpected: ${firstLineOf(message) || 'unknown error'}`, {
    hint: 'run the command again with --debug for details',
  })
}
