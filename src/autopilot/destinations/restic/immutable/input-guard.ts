import fs from 'node:fs'
import os from 'node:os'
import path from 'node:path'
import {Result} from 'neverthrow'
import {failure, type Failure} from '../../../../domain/failure.js'
import type {Program} from '../../../core/programs/program.js'

/**
 * Shell script that runs the program "$@", and kills it if its input is cut off. The input counts as complete only if
 * the file "$0/complete" exists when stdin closes. $0 is a private folder.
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
 * Wraps a program so that it is killed if its input ends before `confirm` is called. This keeps restic from saving a
 * truncated upload as a snapshot if the autopilot crashes. Fails with `task-failed` if no temporary folder can be
 * created.
 */
export function guardInput(program: Program): Result<GuardedProgram, Failure> {
  const createFolder = Result.fromThrowable(
    () => fs.mkdtempSync(path.join(os.tmpdir(), 'homelab-input-')),
    (error) => failure('task-failed', `cannot create a temporary folder: ${(error as Error).message}`),
  )
  return createFolder().map((folder) => ({
    program: {...program, command: 'sh', args: ['-c', RELAY, folder, program.command, ...program.args]},
    // Create the file that tells the wrapper script that the input is complete. If this write fails, the script kills
    // the program, so the error does not go unnoticed.
    confirm: Result.fromThrowable(() => fs.writeFileSync(path.join(folder, 'complete'), '')),
  }))
}
