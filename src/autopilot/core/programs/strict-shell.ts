import {shellScript} from '../../../domain/shell/script.js'
import strictShell from './strict-shell.sh'
import watchSubstitutions from './watch-substitutions.sh'

/**
 * Matches a loop over a command's output, such as `for db in $(psql …)`, which silently does nothing if the command
 * fails.
 */
const LOOP = /\bfor\s+\w+\s+in\b[^;\n]*(?:\$\(|`)/

/** Shell snippet that changes to the folder of a Compose project. */
const ENTER = 'if [ -d "$1" ]; then cd "$1"; else cd "${1%/*}"; fi\n'

/**
 * Returns the `sh` arguments that run a user's command so that any failure in it is detected. If no installed shell
 * supports `pipefail`, a command with a pipe fails.
 * @param directory the working directory, or a file in it; by default, the login directory
 */
export function strictShellArguments(line: string, directory: string | undefined): string[] {
  const needsWatching = LOOP.test(line) && !/\bset \+e/.test(line)
  const bashPrelude = needsWatching ? `${shellScript([watchSubstitutions])}\n` : ''
  const command = directory === undefined ? line : `${ENTER}${line}`
  return ['-c', shellScript([strictShell]), 'sh', bashPrelude, command, directory ?? '']
}
