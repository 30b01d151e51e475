import {styleText} from 'node:util'
import {checkbox, input, select} from '@inquirer/prompts'
import {defined} from '../../domain/defined.js'
import {mapText, type Prose} from '../../domain/text/advice.js'
import {printable} from '../output/text-width.js'
import {wrapProse} from '../output/wrap.js'

/** Answers by the argument (`name`) or flag (`--node`) that they belong to. Keys of all other questions start with `?`. */
export type Answers = Readonly<Record<string, readonly string[]>>

export interface Choice {
  readonly value: string
  /** Text of the choice. Once it is selected, everything after a double space is hidden. */
  readonly text: string
  /** Shown while the choice is highlighted. */
  readonly details?: string | undefined
  /** Why the choice is not available. */
  readonly obstacle?: string | undefined
}

export interface Question {
  readonly key: string
  readonly ask?: string | ((answers: Answers) => string)
  /** Returns the answer if it follows from previous ones, so that the question is skipped. */
  readonly follows?: (answers: Answers) => readonly string[]
  /** The question is skipped if this returns false. */
  readonly when?: (answers: Answers) => boolean
  /** Without choices, the answer is typed. */
  readonly choices?: (answers: Answers) => Promise<readonly Choice[]> | readonly Choice[]
  /** The default answer, which is omitted from the resulting command. */
  readonly usual?: (answers: Answers) => string | undefined
  /** A suggested text, which is included in the resulting command. */
  readonly suggested?: (answers: Answers) => string
  /** Validates a typed answer, and returns the error message if it is invalid. */
  readonly check?: (text: string, answers: Answers) => string | undefined
  /** A slower check of a typed or selected answer. If it returns a reason, the question is asked again. */
  readonly refusal?: (answer: string, answers: Answers) => Promise<string | undefined>
  readonly isMany?: boolean
  /** Message if there are no choices. Then the previous question is asked again. */
  readonly none?: (answers: Answers) => Prose
}

const PAGE = 12
const BACK = Symbol('back')

/**
 * Asks one question after another; Escape returns to the previous one.
 * @returns all answers; undefined if the first question was left with Escape
 */
export async function askQuestions(
  questions: readonly Question[],
  known: Answers,
  signal: AbortSignal,
): Promise<Answers | undefined> {
  const asked: {readonly at: number; readonly before: Answers}[] = []
  let answers = known
  for (let at = 0; at < questions.length;) {
    const question = questions[at] as Question
    if (question.when?.(answers) === false) {
      at += 1
      continue
    }

    if (question.follows !== undefined) {
      answers = {...answers, [question.key]: question.follows(answers)}
      at += 1
      continue
    }

    const answer = await ask(question, answers, signal)
    if (answer === BACK) {
      const last = asked.pop()
      if (last === undefined) return undefined

      at = last.at
      answers = last.before
      continue
    }

    const refusal = answer[0] === undefined ? undefined : await question.refusal?.(answer[0], answers)
    if (refusal !== undefined) {
      const text = wrapProse(`✘ ${printable(refusal)}`, process.stderr.columns)
      process.stderr.write(`${styleText('red', text)}\n`)
      continue
    }

    asked.push({at, before: answers})
    answers = {...answers, [question.key]: answer}
    at += 1
  }

  return answers
}

async function ask(
  question: Question,
  answers: Answers,
  signal: AbortSignal,
): Promise<readonly string[] | typeof BACK> {
  const choices = (await question.choices?.(answers)) ?? []
  if (choices.length === 0 && question.none !== undefined) {
    process.stderr.write(`${wrapProse(mapText(question.none(answers), printable), process.stderr.columns)}\n`)
    return BACK
  }

  const usual = question.usual?.(answers)
  const message = printable(typeof question.ask === 'function' ? question.ask(answers) : (question.ask ?? question.key))
  const back = new AbortController()
  const onKey = (_: string, key: {readonly name?: string} | undefined): void => {
    if (key?.name === 'escape') back.abort()
  }

  // Answered questions stay visible as one line; cancelled ones are removed.
  const context = {
    input: process.stdin,
    output: process.stderr,
    signal: AbortSignal.any([signal, back.signal]),
    clearPromptOnDone: true,
  }
  const settled = (shown: string): void => {
    process.stderr.write(`${styleText('green', '✔')} ${styleText('bold', message)} ${styleText('cyan', shown)}\n`)
  }

  process.stdin.on('keypress', onKey)
  try {
    if (choices.length === 0) {
      const text = await input(
        {
          message,
          ...defined({default: usual ?? question.suggested?.(answers)}),
          validate: (typed) =>
            (typed.trim() === '' ? 'an answer is required' : question.check?.(typed.trim(), answers)) ?? true,
        },
        context,
      )
      settled(printable(text.trim()))
      return text.trim() === usual ? [] : [text.trim()]
    }

    const items = choices.map(({details, obstacle, text, value}) => ({
      value,
      name: printable(text),
      short: printable(text.split('  ')[0] ?? ''),
      ...(details !== undefined && {description: printable(details)}),
      ...(obstacle !== undefined && {disabled: `(${printable(obstacle)})`}),
    }))
    const shown = {message, choices: items, pageSize: PAGE, loop: false, theme: {style: {keysHelpTip: keys}}}
    const several = question.isMany === true
    // Without a default, the cursor would start on the first choice even if that is disabled.
    const preselected = usual ?? choices.find(({obstacle}) => obstacle === undefined)?.value
    const values = several
      ? await checkbox({...shown, required: true}, context)
      : [await select({...shown, ...defined({default: preselected})}, context)]
    settled(values.map((value) => items.find((item) => item.value === value)?.short ?? value).join(', '))
    if (several) return values

    const [chosen = ''] = values
    return chosen === usual || chosen === '' ? [] : [chosen]
  } catch (error) {
    if (back.signal.aborted) return BACK

    throw error
  } finally {
    process.stdin.off('keypress', onKey)
  }
}

const keys = (all: readonly (readonly [key: string, action: string])[]): string =>
  [...all, ['esc', 'back']].map(([key, action]) => `${key} ${action}`).join(', ')
