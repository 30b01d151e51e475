import type {Interfaces} from '@oclif/core'
import {ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {joinVariables, splitVariables} from '../../domain/guest-config/variables.js'
import {textsFlag} from '../flags.js'
import {readStdin, readTextFile} from '../process/read-file.js'
import type {Runtime} from '../process/runtime.js'
import {readPairs} from './pairs.js'

export const variableFlags = {
  env: textsFlag(
    'Set an environment variable. NAME alone takes the value from your environment, which suits passwords; repeatable.',
    'NAME[=VALUE]',
  ),
  // Node.js itself intercepts Docker's name for this flag, --env-file.
  'env-from': textsFlag(
    "Read environment variables from a file in Docker's format, or - for stdin; repeatable.",
    'FILE',
  ),
}

export const unsetVariableFlag = {'unset-env': textsFlag('Remove these environment variables.', 'NAME[,NAME]')}

export type VariableFlags = Partial<Interfaces.InferredFlags<typeof variableFlags & typeof unsetVariableFlag>>

/** `NAME=VALUE` or `NAME`. Errors name only the origin, because a malformed entry may be part of a password. */
interface Entry {
  readonly text: string
  readonly origin: string
}

/** The members of `BaseCommand` that this file uses. */
interface Host {
  readonly runtime: Runtime
  warning(text: string): Promise<void>
}

/**
 * Collects the variables of `--env-from`, `env=` and `--env` in a single `env=` pair. As in Docker, flags override
 * files. Fails with `usage` for an unreadable file, or a name or value that Proxmox VE would refuse or corrupt.
 * @param pairs `key=value` arguments; those with other keys are returned unchanged
 */
export function withVariables(
  command: Host,
  pairs: readonly string[],
  flags: VariableFlags,
): ResultAsync<string[], Failure> {
  const {runtime} = command
  return safeTry(async function* () {
    const variables: string[] = []
    for (const entry of yield* readEntries(pairs.filter(isVariablePair), flags, runtime)) {
      const variable = yield* resolveEntry(entry, runtime.env)
      if (variable === undefined) await command.warning(skippedText(entry))
      else variables.push(variable)
    }

    const others = pairs.filter((pair) => !isVariablePair(pair))
    return ok(variables.length === 0 ? others : [...others, `env=${joinVariables(variables)}`])
  })
}

function isVariablePair(pair: string): boolean {
  return pair.startsWith('env=')
}

function readEntries(pairs: readonly string[], flags: VariableFlags, runtime: Runtime): ResultAsync<Entry[], Failure> {
  return safeTry(async function* () {
    const entries: Entry[] = []
    for (const path of flags['env-from'] ?? []) {
      // The error for a missing file would print the text, with its secrets.
      if (/^\w+=|\n/.test(path)) {
        return fail('usage', '--env-from takes a file, not its content', {hint: 'Use a path, or - for stdin'})
      }

      const content = yield* path === '-' ? readStdin(runtime) : readTextFile(path)
      entries.push(...parseFile(content, path === '-' ? 'stdin' : path))
    }

    for (const pair of pairs) {
      const {env} = yield* readPairs([pair], runtime)
      if (env === '') return fail('usage', 'env has an empty value', {hint: 'Write env=NAME=VALUE'})

      entries.push(...splitVariables(env).map((text) => ({text, origin: 'env='})))
    }

    const typed = (flags.env ?? []).map((text, index) => ({text, origin: `--env number ${index + 1}`}))
    return ok([...entries, ...typed])
  })
}

/** Docker's format has no quoting, and comments only on lines of their own. */
function parseFile(content: string, source: string): Entry[] {
  return content
    .split(/\r?\n/)
    .map((line, index) => ({text: line.trimStart(), origin: `line ${index + 1} of ${source}`}))
    .filter(({text}) => text !== '' && !text.startsWith('#'))
}

/** Returns `NAME=VALUE`, or undefined for a name alone that the local environment lacks. */
function resolveEntry({origin, text}: Entry, local: Runtime['env']): Result<string | undefined, Failure> {
  const [name = '', ...parts] = text.split('=')
  if (!/^\w+$/.test(name)) {
    return fail('usage', `invalid variable name in ${origin}`, {
      hint: 'Write NAME=VALUE or NAME. Proxmox VE allows only letters, digits and underscores in a name',
      details: {field: 'env'},
    })
  }

  const value = parts.length > 0 ? parts.join('=') : local[name]
  if (typeof value !== 'string') return ok(undefined)
  if (/(?!\t)\p{Cc}/u.test(value)) {
    return fail('usage', `invalid value for the variable ${name} in ${origin}`, {
      hint: 'Proxmox VE allows no line breaks or control characters. For a file of variables, use --env-from',
      details: {field: 'env'},
    })
  }

  if (/\P{ASCII}/u.test(value)) {
    return fail('usage', `the value of the variable ${name} in ${origin} is not ASCII`, {
      hint: 'Proxmox VE corrupts such a value, and can corrupt the other variables too. Use only ASCII characters',
      details: {field: 'env'},
    })
  }

  return ok(`${name}=${value}`)
}

/** A word that is not in capitals may be a password that was given without its name. */
function skippedText({origin, text}: Entry): string {
  const name = /^[A-Z][A-Z\d_]*$/.test(text) ? text : `in ${origin}`
  return `skipped the variable ${name}, because it is not exported in your environment`
}
