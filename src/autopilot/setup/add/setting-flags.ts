import path from 'node:path'
import {Flags, type Interfaces} from '@oclif/core'
import {ok, type Result} from 'neverthrow'
import * as z from 'zod/mini'
import type {Typed} from '../../../cli/ask-missing.js'
import {CommandError} from '../../../cli/command-error.js'
import {textFlag} from '../../../cli/flags.js'
import type {Question} from '../../../cli/terminal/questions.js'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {isSecret, type ChannelSettings} from '../../notifications/channels/kind.js'
import type {Fields} from '../../platforms/service-kind.js'
import {typedAnswer, unanswered} from './questions.js'

/** A notification channel type or a health check type. Its settings determine the flags and questions of `autopilot add`. */
export interface Kind {
  readonly type: string
  readonly description: string
  /** A short note that menus show beside the name of this notification channel or health check type. */
  readonly menuNote?: string
  readonly settings?: ChannelSettings
}

/** A setting of a notification channel or health check, presented as a command-line flag. */
export interface Setting {
  readonly key: string
  /**
   * The name of the flag, without leading dashes. For a secret, the flag takes a file name, so that the secret stays
   * off the command line.
   */
  readonly flag: string
  /** The setting's label in prompts and help: the first sentence of its description, without the period. */
  readonly label: string
  readonly isRequired: boolean
  /** The schema that validates the setting's value. Absent if the setting is a secret. */
  readonly schema?: z.ZodMiniType
  readonly defaultValue?: unknown
}

/** What the user answers at a prompt to skip an optional setting. */
const NONE = 'none'

/**
 * Returns the settings of a channel or check type that can be given as flags. Omits aliases, and key-value maps, which
 * a flag cannot express.
 */
export function flagSettingsOf({settings = {}, type}: Kind): Setting[] {
  const found: Setting[] = []
  for (const [key, setting] of Object.entries(settings)) {
    const flag = key.replaceAll('_', '-')
    if (isSecret(setting)) {
      found.push({key, flag: `${flag}-file`, label: firstSentence(setting.secret), isRequired: setting.required})
      continue
    }

    const inner = setting instanceof z.ZodMiniOptional ? setting.def.innerType : setting
    const {default: defaultValue, description = key} = z.globalRegistry.get(inner) ?? {}
    if (inner instanceof z.ZodMiniRecord || description.startsWith('Alternative name')) continue

    // A `command` health check always needs `--command`, and likewise for other types. The schema marks that key as
    // optional only because config files may call it `script` instead.
    const isRequired = inner === setting || key === type
    found.push({key, flag, label: firstSentence(description), isRequired, schema: setting, defaultValue})
  }

  return found
}

/**
 * Returns one flag for each setting of these channel or check types. The help text of a flag names the types that it
 * applies to.
 */
export function settingFlags(kinds: readonly Kind[]): Interfaces.FlagInput {
  const all = kinds.flatMap((kind) => flagSettingsOf(kind).map((setting) => ({...setting, type: kind.type})))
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

/**
 * Defines a hidden flag that rejects a secret on the command line, such as `--url` for a webhook. Its error explains
 * how to pass the secret safely.
 */
function refusedSecretFlag(fileFlag: string) {
  const refusal = failure('usage', 'a secret cannot be passed as a flag, because other users can see command lines', {
    hint: `Omit the flag to enter the secret at a prompt, or use --${fileFlag} FILE (- for stdin)`,
  })
  return Flags.string({helpValue: 'SECRET', hidden: true, parse: () => Promise.reject(new CommandError(refusal))})
}

/**
 * Returns the prompts for a new notification channel or health check: first its type, then its settings. Leaves out
 * secrets, because the answers are visible on screen.
 * @param asksOptional chooses which optional settings to ask for. Ignored if the type was given on the command line.
 */
export function kindQuestions(
  ask: string,
  kinds: readonly Kind[],
  typed: Typed,
  asksOptional: (kind: Kind, setting: Setting) => boolean = () => false,
): Question[] {
  const given = typed.args['type']
  const choices = kinds.map(({description, menuNote, type}) => ({
    value: type,
    text: menuNote === undefined ? type : `${type}  ${menuNote}`,
    details: firstSentence(description),
  }))
  const questions: Question[] = [{key: 'type', ask, choices: () => choices}]
  for (const kind of kinds.filter(({type}) => given === undefined || type === given)) {
    for (const setting of flagSettingsOf(kind)) {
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
 * Converts flags to the settings of a channel or check type, except for secrets. Fails with `usage` if a required flag
 * is missing, if a value is invalid, or if a flag belongs to another type.
 */
export function readSettings(kind: Kind, kinds: readonly Kind[], flags: Fields, cwd: string): Result<Fields, Failure> {
  const own = flagSettingsOf(kind)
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

/**
 * Converts a flag's text to the type that its setting needs: text, a number or a list of numbers. Returns undefined if
 * none of them is valid.
 */
function parseValue(schema: z.ZodMiniType, given: boolean | string): unknown {
  const readings = [given, Number(given), String(given).split(',').map(Number)]
  return readings.find((value) => schema.safeParse(value).success)
}

function firstSentence(description: string): string {
  return description.split(/\.(?: |$)/)[0]!.replaceAll('`', '')
}
