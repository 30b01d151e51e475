import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Result} from 'neverthrow'
import {failure, type Failure} from '../../../../domain/failure.js'
import type {Program} from '../../../programs/program.js'

/**
 * Shell script that runs "$@" with its input from a relay process. Without a confirmation, the relay kills the program
 * before closing the pipe. $0 is a private folder.
 */
const RELAY = `mkfifo "$0/input" || exit
exec 3<&0
(trap '' HUP INT TERM; cat <&3 && test -e "$0/complete" || kill -KILL $$; rm -rf "$0") >"$0/input" 2>/dev/null &
exec "$@" <"$0/input" 3<&-`

export interface GuardedProgram {
  readonly program: Program
  /**
   * Confirms that the input is complete, so that the program sees a normal end of file. Call it after the last byte was
   * written.
   */
  confirm(): void
}

/**
 * Wraps a program so that it is killed if its input ends without a confirmation. restic saves a snapshot whenever its input ends,
 * even if that is because this process was killed. Fails with `task-failed` if there is no temporary folder.
 */
export function guardInput(program: Program): Result<GuardedProgram, Failure> {
  const createFolder = Result.fromThrowable(
    () => fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-input-')),
    (error) => failure('task-failed', `cannot create a temporary folder: ${(error as Error).message}`),
  )
  return createFolder().map((folder) => ({
    program: {...program, command: 'sh', args: ['-c', RELAY, folder, program.command, ...program.args]},
    // If the confirmation file cannot be written, the relay kills the program, and that failure is reported.
    confirm: Result.fromThrowable(() => fs.writeFileSync(path.join(folder, 'complete'), '')),
  }))
}
