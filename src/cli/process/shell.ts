import type {Runtime} from './runtime.js'

export interface ShellCommand {
  readonly program: string
  readonly args: readonly string[]
  /** True if Windows must pass the arguments without adding quotes. */
  readonly windowsVerbatimArguments?: boolean
}

/** Returns the program that runs a user's command line: cmd.exe on Windows, and /bin/sh elsewhere. */
export function shellCommand(line: string, {env, platform}: Pick<Runtime, 'env' | 'platform'>): ShellCommand {
  if (platform !== 'win32') return {program: '/bin/sh', args: ['-c', line]}

  // No AutoRun commands (/d) and no `!NAME!` variables (/v:off). With /s, only the outer quotes are removed.
  const args = ['/d', '/v:off', '/s', '/c', `"${line}"`]
  return {program: env['ComSpec'] ?? 'cmd.exe', args, windowsVerbatimArguments: true}
}
