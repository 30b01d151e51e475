import fs from 'node:fs'
import {ok, type Result} from 'neverthrow'
import type {AppEnvironment} from '../../../config/locations.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {findAutopilotFile, isRecoveryFile, newAutopilotFile} from '../../config/load.js'

/**
 * Returns the path that `init` writes to: the config file that all other commands use, or else a new one. Fails with
 * `refused` during a recovery, unless `replace` is set, and with `config-invalid` if the file is unreadable.
 * @param named the value of `--file`
 */
export function fileToWrite(
  environment: AppEnvironment,
  named: string | undefined,
  replace: boolean,
): Result<string, Failure> {
  const newFile = newAutopilotFile(environment, named)
  const file = findAutopilotFile(environment, {file: named, onUnapproved() {}}).unwrapOr(newFile)
  if (isRecoveryFile(environment, file)) {
    // A recovery never overwrites a config file, so a new one would take the place of the recovered one.
    if (replace) return ok(newFile)
    return fail('refused', 'a recovery has not installed its config file yet', {
      hint: 'To finish it, run the same "autopilot recover" command again. To start over, add --replace',
    })
  }

  try {
    if (fs.existsSync(file)) fs.accessSync(file, fs.constants.R_OK)
    return ok(file)
  } catch {
    return fail('config-invalid', `cannot read the config file ${file}`, {hint: 'Run the command as its owner'})
  }
}
