import type {Result} from 'neverthrow'
import {described} from '../../../domain/described.js'
import type {Failure} from '../../../domain/failure.js'
import type {Program, Programs} from '../../core/programs/program.js'
import {words, commandArguments} from '../../core/settings/fields.js'
import {channelKind} from './kind.js'

const MAX_MS = 60_000

export const command = channelKind({
  type: 'command',
  description: 'Runs a command for each notification.',
  settings: {
    command: described(
      words,
      'Command to run, without a shell. The command of a notification channel receives each notification as JSON on stdin and must finish within one minute.',
    ),
  },
  async send({command: line}, message, {programs}) {
    const [file = '', ...args] = commandArguments(line)
    return sendWith({command: file, args}, `${JSON.stringify(message)}\n`, programs)
  },
})

/**
 * Runs a program that sends a notification. The program is killed after one minute, so that it cannot block later
 * alerts. Fails with `not-supported` if the program is missing, and with `task-failed` if it exits with an error or is killed.
 */
export async function sendWith(program: Program, input: string, programs: Programs): Promise<Result<void, Failure>> {
  return (await programs.within(MAX_MS, (limited) => limited.run(program, {input, discardsOutput: true}))).map(
    () => undefined,
  )
}
