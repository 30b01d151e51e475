import type {Command} from '@oclif/core'
import {CachedNames} from './completion/complete.js'
import {completionValues} from './completion/values.js'
import {askQuestions, type Answers, type Choice, type Question} from './terminal/questions.js'

/** The incomplete command line. */
export interface Typed {
  readonly args: Readonly<Record<string, unknown>>
  /** The arguments without flags. */
  readonly argv: readonly unknown[]
  readonly flags: Readonly<Record<string, unknown>>
}

interface Line {
  /** The name of the command, e.g. `proxmox vm show`. */
  readonly words: readonly string[]
  readonly command: Pick<Command.Class, 'args' | 'flags'>
  /** Folder of the package. */
  readonly root: string
  /** Folder where names for shell completion are cached. */
  readonly names: string
  readonly signal: AbortSignal
}

interface Completed {
  readonly answers: Answers
  /** Words to add to the command line: arguments, then flags. */
  readonly words: readonly string[]
}

/**
 * Asks a command's own questions, then prompts for its other required arguments and flags. A question without choices
 * offers the shell completion candidates.
 * @returns undefined if the user pressed Escape at the first question
 */
export async function askMissing(
  {command, names: folder, root, signal, words}: Line,
  typed: Typed,
  own: readonly Question[],
): Promise<Completed | undefined> {
  const names = new CachedNames(root, folder, typed.flags['context'] as string | undefined)
  const id = words.join(' ')
  const valuesFor =
    (key: string) =>
    (answers: Answers): Choice[] => {
      const asked = own.flatMap(({key: name}) => (isArgument(name) ? (answers[name] ?? []) : []))
      const flag = command.flags?.[key.slice(2)]
      const value = flag?.type === 'option' ? (flag.options ?? flag.helpValue) : command.args?.[key]?.options
      const values = completionValues(key, value as string | undefined, {
        command: id,
        current: '',
        given: [...typed.argv.map(String), ...asked],
        names,
      })
      return values === 'files' ? [] : values.map(([word, details]) => ({value: word, text: word, details}))
    }

  const required = [
    ...Object.entries(command.args ?? {}).filter(([name]) => typed.args[name] === undefined),
    ...Object.entries(command.flags ?? {}).flatMap(([name, flag]) =>
      typed.flags[name] === undefined ? [[`--${name}`, flag] as const] : [],
    ),
  ].filter(([key, {required: isRequired}]) => isRequired === true && !own.some((question) => question.key === key))
  const questions = [
    ...own,
    ...required.map(([key, {description}]) => ({key, ask: `${(description ?? key).replace(/\.$/, '')}:`})),
  ].map((question) => ({choices: valuesFor(question.key), ...question}))
  const known = answersIn(typed)
  const answers = await askQuestions(questions, known, signal)
  if (answers === undefined) return undefined

  // Alternative questions can share a key.
  const given = [...new Set(questions.map(({key}) => key))].flatMap((key) =>
    known[key] === undefined ? (answers[key] ?? []).map((value) => ({key, value})) : [],
  )
  return {
    answers,
    words: [
      ...given.filter(({key}) => isArgument(key)).map(({value}) => value),
      ...given
        .filter(({key}) => key.startsWith('--'))
        .flatMap(({key, value}) => (command.flags?.[key.slice(2)]?.type === 'boolean' ? [key] : [key, value])),
    ],
  }
}

function answersIn({args, flags}: Typed): Answers {
  const given = [
    ...Object.entries(args),
    ...Object.entries(flags).map(([name, value]) => [`--${name}`, value] as const),
  ]
  return Object.fromEntries(
    given.flatMap(([key, value]) =>
      value === undefined || value === false ? [] : [[key, [value].flat().map(String)]],
    ),
  )
}

const isArgument = (key: string): boolean => !/^(--|\?)/.test(key)
