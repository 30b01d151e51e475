import {scriptFails} from './cloud-init/run.js'
import {type CommandResult, type Machine, NotSimulated, runScript, success} from './shell.js'

/** Runs a container's setup script. One that is beyond the simulated shell ends as it would in a simulated VM. */
export function runUserScript(machine: Machine, script: string): CommandResult {
  const commands = script.replace(/^#!\S+ -/, 'set -').replaceAll(/^[ \t]*#.*/gm, '')
  try {
    const {exitCode, stderr, stdout} = runScript(machine, commands, [], () => '')
    return {...success(stdout + stderr), exitCode: exitCode === 255 ? 1 : exitCode}
  } catch (error) {
    if (!(error instanceof NotSimulated)) throw error
    return {...success(), exitCode: scriptFails(script) ? 1 : 0}
  }
}
