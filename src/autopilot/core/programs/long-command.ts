import {shellLine} from '../../../domain/text/shell-words.js'
import type {Program, Programs, Running} from './program.js'

/** Maximum length of a command sent over SSH. The command is passed as one argument, which Linux limits to 128 KiB. */
const MAX_REMOTE_COMMAND_BYTES = 100_000

/**
 * Starts a program that reads no input. A remote command that is too long for ssh is sent through stdin, so it may have
 * thousands of arguments.
 */
export async function startWithoutInput(program: Program, programs: Programs): Promise<Running> {
  const line = shellLine([program.command, ...program.args])
  const isTooLong = program.host !== undefined && Buffer.byteLength(line) > MAX_REMOTE_COMMAND_BYTES
  const running = await programs.start(isTooLong ? {...program, command: 'sh', args: []} : program)
  running.process.stdin.end(isTooLong ? `exec ${line}\n` : undefined)
  return running
}
