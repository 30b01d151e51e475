import {okAsync, type ResultAsync} from 'neverthrow'
import {failAsync, type Failure} from '../../domain/failure.js'
import {rootLine, type SshTarget} from '../../domain/shell/ssh-command.js'
import type {Ssh} from '../shell/ssh.js'

/**
 * Runs a program as root on a node, through OpenSSH.
 * @param options.batch never prompt for passwords or host keys
 * @returns a failure with the error output of the program or of ssh
 */
export function runAsRoot(
  ssh: Ssh,
  target: SshTarget & {readonly user: string},
  words: readonly string[],
  {batch, signal}: {readonly batch: boolean; readonly signal: AbortSignal},
): ResultAsync<void, Failure> {
  return ssh
    .run(target, {
      line: rootLine(target, words),
      tty: false,
      batch,
      stdin: 'none',
      stdout: 'keep',
      stderr: 'keep',
      signal,
    })
    .andThen(({exitCode, stderr}) => {
      if (exitCode === 0) return okAsync(undefined)

      const said = Buffer.from(stderr).toString('utf8').trim() || `exit code ${exitCode}`
      return failAsync(exitCode === 255 ? 'unreachable' : 'task-failed', said, {
        details: {program: 'ssh', exitCode, stderr: said},
      })
    })
}
