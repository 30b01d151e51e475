import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {prose, type Prose} from '../../domain/text/advice.js'
import {Secret} from '../../domain/text/secret.js'
import {printable} from '../output/text-width.js'
import {terminalWidth, wrapProse} from '../output/wrap.js'
import type {Runtime} from '../process/runtime.js'

interface PromptOptions {
  readonly noInput: boolean
  readonly signal: AbortSignal
}

/** Minimum length of a password in Proxmox VE. */
const MIN_PASSWORD_LENGTH = 5

/** Asks questions. `flag` is the one that answers the question without a terminal, e.g. `--yes`. */
export interface Prompt {
  readonly possible: boolean
  /**
   * Asks a yes/no question.
   * @param suggested the default answer
   */
  confirm(question: string, flag: Prose, suggested?: boolean): ResultAsync<boolean, Failure>
  /** Confirms a change that cannot be undone: true only if exactly this name is typed. */
  confirmName(question: string, name: string, flag: string): ResultAsync<boolean, Failure>
  text(question: string, flag: string): ResultAsync<string, Failure>
  /** Asks for a secret, without showing the input. */
  secret(question: string, flag: Prose): ResultAsync<Secret, Failure>
  /** Asks for a new password twice, until both answers are equal. */
  newSecret(question: string, flag: string): ResultAsync<Secret, Failure>
}

export function createPrompt(runtime: Runtime, options: PromptOptions): Prompt {
  // Every connection creates a prompt, but few ask. Opening stdin takes 3% of a short command's time, so it must wait.
  const isPossible = () => !options.noInput && runtime.stderr.isTTY && runtime.stdin.isTTY
  const context = {signal: options.signal, output: process.stderr}

  const ask = <T>(
    question: string,
    flag: Prose,
    put: (prompts: typeof import('@inquirer/prompts'), message: string) => Promise<T>,
  ): ResultAsync<T, Failure> =>
    new ResultAsync(
      isPossible()
        ? import('@inquirer/prompts')
            .then((prompts) => put(prompts, questionText(question, runtime)))
            .then(
              (answer): Result<T, Failure> => ok(answer),
              (error: unknown) => err(unanswered(error)),
            )
        : Promise.resolve(err(cannotAsk(question, flag, options.noInput))),
    )

  return {
    get possible() {
      return isPossible()
    },
    confirm: (question, flag, suggested = false) =>
      ask(question, flag, ({confirm}, message) => confirm({message, default: suggested}, context)),
    confirmName: (question, name, flag) =>
      ask(`${question} Type ${name} to confirm:`, flag, ({input}, message) => input({message}, context)).map(
        (answer) => answer.trim() === name,
      ),
    text: (question, flag) => ask(question, flag, ({input}, message) => input({message}, context)),
    secret: (question, flag) =>
      ask(question, flag, ({password}, message) => password({message, mask: false}, context)).map(
        (answer) => new Secret(answer),
      ),
    newSecret: (question, flag) =>
      ask(question, flag, async ({password}, message) => {
        const validate = (text: string) =>
          text.length >= MIN_PASSWORD_LENGTH || `at least ${MIN_PASSWORD_LENGTH} characters`
        for (let asked = message; ; asked = `The passwords differ. ${message}`) {
          const answer = await password({message: asked, mask: false, validate}, context)
          if ((await password({message: 'Again:', mask: false}, context)) === answer) return new Secret(answer)
        }
      }),
  }
}

/** Wraps a question, leaving space for the `? ` that Inquirer prints before it. */
function questionText(question: string, {stderr}: Runtime): string {
  return wrapProse(`? ${printable(question)}`, terminalWidth(stderr)).slice(2)
}

function cannotAsk(question: string, flag: Prose, noInput: boolean): Failure {
  const why = noInput ? '--no-input is set' : 'not a terminal'
  return failure('usage', `cannot prompt (${why}): ${question}`, {hint: prose`pass ${flag}`})
}

function unanswered(error: unknown): Failure {
  const name = error instanceof Error ? error.name : ''
  if (name === 'ExitPromptError' || name === 'AbortPromptError') return failure('interrupted', 'cancelled')
  return failure('unexpected', `the prompt failed: ${error instanceof Error ? error.message : String(error)}`)
}
