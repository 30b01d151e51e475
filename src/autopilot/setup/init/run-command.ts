import type {Config} from '@oclif/core'
import type {BaseCommand} from '../../../cli/base-command.js'
import type {Runtime} from '../../../cli/process/runtime.js'

/** Runs another command, and returns its exit code. Its output goes to stderr, so that stdout has only one result. */
export async function runCommand(command: BaseCommand, id: string, argv: readonly string[]): Promise<number> {
  const {config, signal} = command
  let exitCode = 0
  const runtime: Runtime = {
    ...command.runtime,
    stdout: command.runtime.stderr,
    setExitCode: (code) => void (exitCode = code),
    // The subcommand runs in this process, which may later become the daemon. Keep it from lowering the CPU priority,
    // because that cannot be undone.
    lowerPriority: async () => {},
  }
  const redirected = Object.create(config, {options: {value: {...config.options, runtime}}}) as Config
  await redirected.runCommand(id, [...argv])
  if (signal.aborted) command.fail('interrupted', 'interrupted; the config file is saved')
  return exitCode
}
