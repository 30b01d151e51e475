import {stripVTControlCharacters} from 'node:util'
import {err, ok} from 'neverthrow'
import {fail} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {consoleLogCommand} from '../../domain/shell/console-log.js'
import {rootLine, type NodeTarget} from '../../domain/shell/ssh-command.js'
import {SSH_FAILED} from '../../domain/shell/ssh-messages.js'
import type {ConsoleLog} from '../../services/guest/trial-start.js'
import type {BaseCommand} from '../base-command.js'
import {printableLines} from '../output/text-width.js'
import {sshFailed} from '../shell/container-shell.js'
import {Ssh} from '../shell/ssh.js'

/** Reaches a container's console log over SSH. Its text is escaped, and goes to stderr if stdout is for data. */
export async function consoleLogOverSsh(command: BaseCommand, guest: Guest, target: NodeTarget): Promise<ConsoleLog> {
  const {runtime} = command
  const ssh = new Ssh(runtime, await command.pve())
  const output = command.format === 'table' ? runtime.stdout : runtime.stderr
  const decoder = new TextDecoder()
  let isLineOpen = false

  async function print(bytes: Uint8Array): Promise<void> {
    const text = stripVTControlCharacters(decoder.decode(bytes, {stream: true})).replaceAll('\r', '')
    if (text === '') return

    isLineOpen = !text.endsWith('\n')
    output.write(printableLines(text))
  }

  return (step, signal) => {
    // A spinner would overwrite the output, and the prompts of ssh.
    command.progress.stop()
    const line = rootLine(target, consoleLogCommand(step, guest))
    const streams = {stdin: 'none', stdout: print, stderr: 'keep', ...(signal && {signal})} as const
    return ssh.run(target, {line, tty: false, batch: command.globals['no-input'], ...streams}).andThen((end) => {
      if (isLineOpen) output.write('\n')

      isLineOpen = false
      if (end.exitCode === 0) return ok()
      if (end.exitCode === SSH_FAILED) return err(sshFailed(guest, target, end))

      const reason = Buffer.from(end.stderr).toString().trim() || `exit code ${end.exitCode}`
      return fail('task-failed', `cannot ${step} the console log of ${guestLabel(guest)}: ${reason}`)
    })
  }
}
