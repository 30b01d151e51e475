import {Errors, flush, handle, run, settings, type Interfaces} from '@oclif/core'

/**
 * Runs a command line, and sets the exit code of the process.
 * @param load location of the commands: the folder of the package, or oclif's own load options
 * @param argv the arguments after the program's name
 */
export async function main(load: Interfaces.LoadOptions, argv: string[]): Promise<void> {
  if (argv[0] === '__watchdog') return (await import('./entry/watchdog.js')).watchdogMain()
  // NODE_ENV=development would make oclif look for TypeScript sources.
  settings.enableAutoTranspile = false
  watchProcess(argv)
  cleanVariables(process.env)
  try {
    await run(fullWords(argv), load)
    await flush()
  } catch (error) {
    if (error instanceof Errors.ExitError) await handle(error)
    else await end(error, argv)
  }
}

/** `vm list` is short for `proxmox vm list`. Only these words and flags are allowed at the start. */
export function fullWords(argv: readonly string[]): string[] {
  const isFull = /^(-|(auth|autopilot|completion|config|context|doctor|help|proxmox|simulator|top)\b)/
  return argv[0] === undefined || isFull.test(argv[0]) ? [...argv] : ['proxmox', ...argv]
}

/** Cleans environment variables that oclif reads itself. Values from a text file may have a byte order mark and a line end. */
function cleanVariables(env: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(env)) {
    if (name.startsWith('HOMELAB_') && value !== undefined)
      env[name] = value.replace(/^\uFEFF/, '').replace(/(?<![\r\n])[\r\n]+$/, '')
  }
}

/** Handles uncaught errors, and errors of the output: a closed pipe or terminal is an event, a full disk an exception. */
export function watchProcess(argv: readonly string[]): void {
  for (const stream of [process.stdout, process.stderr])
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE' && !(error.code === 'EIO' && stream.isTTY)) endWithoutOutput(error)
    })
  process.on('uncaughtException', (error: unknown) => {
    if (error instanceof Error && (error as NodeJS.ErrnoException).syscall === 'write') endWithoutOutput(error)
    else void end(error, argv)
  })
}

function endWithoutOutput({message}: Error): never {
  process.stderr.write(`error: cannot write output: ${message}\n`)
  process.exit(1)
}

async function end(error: unknown, argv: readonly string[]): Promise<void> {
  const {reportUncaught} = await import('./uncaught.js')
  process.exit(await reportUncaught(error, argv))
}
