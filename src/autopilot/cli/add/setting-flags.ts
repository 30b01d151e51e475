import path from 'node:path'
import {Flags, type Interfaces} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Typed} from '../../../cli/ask-missing.js'
import {CommandError} from '../../../cli/command-error.js'
import {textFlag} from '../../../cli/flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {isSecret, type ChannelSettings} from '../../channels/kind.js'
import type {Fields} from '../../services/kind.js'
import {typedAnswer, unanswered} from './questions.js'

/** A notification channel type or a health check type. Its settings determine the flags and questions of `autopilot add`. */
export interface Kind {
  readonly type: string
  readonly description: string
  readonly settings?: ChannelSettings
}

/** A setting of a kind, as the command line sees it. */
export interface Setting {
  readonly key: string
  /** Without the dashes. The flag of a secret names a file, so that the secret is not in the command line. */
  readonly flag: string
  /** The first sentence of the description, without its period. */
  readonly label: string
  readonly isRequired: boolean
  /** Absent for a secret. */
  readonly schema?: z.ZodMiniType
  readonly defaultValue?: unknown
}

/** The answer that leaves an optional setting out. */
const NONE = 'none'

/** Returns the settings of a kind, except for maps, which a flag cannot express, and for alternative names. */
export function settingsOf({settings = {}, type}: Kind): Setting[] {
  return Object.entries(settings).flatMap(([key, setting]): Setting | [] => {
    const flag = key.replaceAll('_', '-')
    if (isSecret(setting))
      return {key, flag: `${flag}-file`, label: firstSentence(setting.secret), isRequired: setting.required}
    const inner = setting instanceof z.ZodMiniOptional ? setting.def.innerType : setting
    const {default: defaultValue, description = key} = z.globalRegistry.get(inner) ?? {}
    if (inner instanceof z.ZodMiniRecord || description.startsWith('Alternative name')) return []
    // The config file has other ways to name the command of a `command` check, but the command line does not.
    const isRequired = inner === setting || key === type
    return {key, flag, label: firstSentence(description), isRequired, schema: setting, defaultValue}
  })
}

/** Returns one flag for each setting of the kinds. Its help names the kinds that have the setting. */
export function settingFlags(kinds: readonly Kind[]): Interfaces.FlagInput {
  const all = kinds.flatMap((kind) => settingsOf(kind).map((setting) => ({...setting, type: kind.type})))
  const flags: Interfaces.FlagInput = {}
  for (const {flag, key, schema} of all) {
    const uses = all.filter((other) => other.flag === flag)
    const meanings = [...new Set(uses.map(({label}) => label))].map((label) => {
      const types = uses.filter((use) => use.label === label).map(({type}) => type)
      return `${types.join(', ')}: ${label}.`
    })
    const description = meanings.join(' ')
    if (schema === undefined) {
      flags[flag] = textFlag(`Read a secret from this file (- for stdin). ${description}`, 'FILE')
      flags[flag.replace(/-file$/, '')] = refusedSecretFlag(flag)
    } else if (schema.safeParse(true).success) {
      flags[flag] = Flags.boolean({allowNo: true, description})
    } else {
      flags[flag] = textFlag(description, key.split('_').at(-1)!.toUpperCase())
    }
  }

  return flags
}

/** People will try `--url` for a webhook. This hidden flag explains what to use instead. */
function refusedSecretFlag(fileFlag: string) {
  const refusal = failure('usage', 'a secret cannot be passed as a flag, because other users can see command lines', {
    hint: `Omit the flag to be asked, or use --${fileFlag} FILE (- for stdin)`,
  })
  return Flags.string({helpValue: 'SECRET', hidden: true, parse: () => Promise.reject(new CommandError(refusal))})
}

/**
 * Returns the questions for the argument `type` and for the settings of the chosen kind. Secrets are asked for separately, because
 * answers are shown.
 * @param asksOptional selects optional settings to ask for, which is done only if the type was asked for too
 */
export function kindQuestions(
  ask: string,
  kinds: readonly Kind[],
  typed: Typed,
  asksOptional: (kind: Kind, setting: Setting) => boolean = () => false,
): Question[] {
  const given = typed.args['type']
  const choices = kinds.map(({description, type}) => ({value: type, text: type, details: firstSentence(description)}))
  const questions: Question[] = [{key: 'type', ask, choices: () => choices}]
  for (const kind of kinds.filter(({type}) => given === undefined || type === given)) {
    for (const setting of settingsOf(kind)) {
      const {defaultValue = NONE, flag, isRequired, label, schema} = setting
      if (schema === undefined || !(isRequired || (given === undefined && asksOptional(kind, setting)))) continue
      questions.push({
        ...typedAnswer,
        key: `--${flag}`,
        ask: `${label}:`,
        when: (answers) => answers['type']?.[0] === kind.type,
        usual: () => (isRequired ? undefined : String(defaultValue)),
        check: (text) => (parseValue(schema, text) === undefined ? `${text} is not a valid value` : undefined),
      })
    }
  }

  return unanswered(questions, typed)
}

/**
 * Converts the flags to the settings of a kind, without its secrets. Fails with `usage` if a required flag is missing, if a value is
 * invalid, or if a flag belongs to another kind.
 */
export function readSettings(kind: Kind, kinds: readonly Kind[], flags: Fields, cwd: string): Result<Fields, Failure> {
  const own = settingsOf(kind)
  const foreign = Object.keys(settingFlags(kinds)).find(
    (flag) => flags[flag] !== undefined && !own.some((setting) => setting.flag === flag),
  )
  if (foreign !== undefined) {
    const hint = `Flags of ${kind.type}: ${own.map(({flag}) => `--${flag}`).join(', ')}`
    return fail('usage', `--${foreign} cannot be used with the type ${kind.type}`, {hint})
  }

  const values: Record<string, unknown> = {}
  for (const {flag, isRequired, key, label, schema} of own) {
    const given = flags[flag] as boolean | string | undefined
    if (schema === undefined || (given === undefined && !isRequired)) continue
    const hint = `--${flag}: ${label}`
    if (given === undefined) return fail('usage', `the type ${kind.type} needs --${flag}`, {hint})
    const value = parseValue(schema, key.endsWith('_file') ? path.resolve(cwd, String(given)) : given)
    if (value === undefined) return fail('usage', `--${flag}: invalid value "${given}"`, {hint})
    values[key] = value
  }

  return ok(values)
}

/** Flags are text, but a setting may need a number or a list of numbers. Returns undefined if no reading is valid. */
function parseValue(schema: z.ZodMiniType, given: boolean | string): unknown {
  const readings = [given, Number(given), String(given).split(',').map(Number)]
  return readings.find((value) => schema.safeParse(value).success)
}

function firstSentence(description: string): string {
  return description.split(/\.(?: |$)/)[0]!.replaceAll('`', '')
}
