import {SCRIPT_EXIT_FILE, SCRIPT_LOG} from '../../domain/create/setup-script.js'
import {scriptFails} from './cloud-init/run.js'
import {type CommandResult, type Machine, NotSimulated, runScript, success} from './shell.js'

/** Runs a container's setup script, and keeps its output and exit code in the container. */
export function runUserScript(machine: Machine, script: string, runId: string): CommandResult {
  const {exitCode, stderr, stdout} = runOrGuess(machine, script)
  machine.writeFile(SCRIPT_LOG, stdout + stderr)
  machine.writeFile(SCRIPT_EXIT_FILE, `${exitCode} ${runId}\n`)
  return {...success(stdout + stderr), exitCode: exitCode === 255 ? 1 : exitCode}
}

/** A script that is beyond the simulated shell ends as it would in a simulated VM. */
function runOrGuess(machine: Machine, script: string): CommandResult {
  const commands = script.replace(/^#!\S+ -/, 'set -').replaceAll(/^[ \t]*#.*/gm, '')
  try {
    return runScript(machine, commands, [], () => '')
  } catch (error) {
    if (!(error instanceof NotSimulated)) throw error
    return {...success(), exitCode: scriptFails(script) ? 1 : 0}
  }
}
