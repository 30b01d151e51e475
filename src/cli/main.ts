import net from 'node:net'
import {Errors, flush, handle, run, settings, type Interfaces} from '@oclif/core'
import {withLxcTopic} from '../domain/text/topic-alias.js'
import {splitLeadingContexts} from './leading-context.js'
import {hasRemoteArguments} from './remote-command.js'

/**
 * How long a connection may take before the host's next address is tried. Node abandons the first attempt then, so its
 * default of 250 ms makes a distant host unreachable from a network without IPv6. A dead address costs this much time,
 * so the value stays well below the 3 s that a connection to Proxmox VE may take.
 */
const ADDRESS_ATTEMPT_MS = 1000
const TOP_LEVEL = /^(auth|autopilot|completion|config|context|doctor|help|proxmox|simulator|top)\b/

/**
 * Runs a command line, and sets the exit code of the process.
 * @param load location of the commands: the folder of the package, or oclif's own load options
 * @param argv the arguments after the program's name
 */
export async function main(load: Interfaces.LoadOptions, argv: string[]): Promise<void> {
  if (net.getDefaultAutoSelectFamilyAttemptTimeout() < ADDRESS_ATTEMPT_MS) {
    net.setDefaultAutoSelectFamilyAttemptTimeout(ADDRESS_ATTEMPT_MS)
  }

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

/** Returns the command line as oclif needs it: with the full name of the command, and a leading `-c NAME` after it. */
export function fullWords(argv: readonly string[]): string[] {
  const {contexts, rest} = splitLeadingContexts(withContextFirst(argv))
  const words = expandShortForms(withLxcTopic(rest))
  // After the first flag, the context could become the value of a flag, or follow `--`.
  const firstFlag = words.findIndex((word) => word.startsWith('-'))
  const end = firstFlag === -1 ? words.length : firstFlag
  // No flag may follow a remote command.
  const position = hasRemoteArguments(words.slice(0, 3).join(':')) ? 3 : end
  // Without a command, as in `--version`, nothing uses the context.
  if (position === 0) return words
  return words.toSpliced(position, 0, ...contexts.map((name) => `--context=${name}`))
}

/** Moves a context out of the command's name, as in `proxmox -c new vm list`. oclif would print the topic's help. */
function withContextFirst(argv: readonly string[]): readonly string[] {
  const position = argv.slice(0, 3).findIndex((word) => word.startsWith('-'))
  if (position < 1) return argv

  const {contexts, rest} = splitLeadingContexts(argv.slice(position))
  if (rest[0] === undefined || rest[0].startsWith('-')) return argv
  return [...contexts.map((name) => `--context=${name}`), ...argv.slice(0, position), ...rest]
}

/** Expands short forms: `vm list` to `proxmox vm list`, `version`, `whoami`, and `api PATH`. */
function expandShortForms(argv: readonly string[]): string[] {
  const [first, ...rest] = argv
  if (first === 'version') return ['--version', ...rest]
  if (first === 'whoami') return ['auth', 'status', ...rest]
  // The word is optional, so people also type it before commands that are not below it.
  if (first === 'proxmox' && TOP_LEVEL.test(rest[0] ?? '')) return expandShortForms(rest)
  if (first === 'help' && rest[0] === 'proxmox' && TOP_LEVEL.test(rest[1] ?? '')) return ['help', ...rest.slice(1)]

  const words = first === undefined || first.startsWith('-') || TOP_LEVEL.test(first) ? [...argv] : ['proxmox', ...argv]
  return words[0] === 'proxmox' && words[1] === 'api' ? ['proxmox', 'api', ...withMethod(words.slice(2))] : words
}

/** Accepts requests as `gh api` does: `/nodes` is `get /nodes`, and `/pools -X POST` is `post /pools`. */
function withMethod(words: readonly string[]): readonly string[] {
  const [first = '', ...rest] = words
  if (/^(GET|POST|PUT|DELETE)$/.test(first)) return [first.toLowerCase(), ...rest]

  // Without a slash, only the API's top-level names count, so that a mistyped command is still reported as one.
  const isPath = (word: string) => /^(\/|(access|api2|cluster|nodes|pools|storage|version)(\/|$))/.test(word)
  if (!isPath(first) && !(first.startsWith('-') && rest.some(isPath))) return words

  for (const [index, word] of words.entries()) {
    const count = word === '-X' || word === '--method' ? 2 : 1
    const method = /^(?:-X|--method)[ =]?(get|post|put|delete)$/i.exec(words.slice(index, index + count).join(' '))?.[1]
    if (method !== undefined) return [method.toLowerCase(), ...words.slice(0, index), ...words.slice(index + count)]
  }

  return ['get', ...words]
}

/** Cleans environment variables that oclif reads itself. Values from a text file may have a byte order mark and a line end. */
function cleanVariables(env: NodeJS.ProcessEnv): void {
  for (const [name, value] of Object.entries(env)) {
    if (name.startsWith('HOMELAB_') && value !== undefined) {
      env[name] = value.replace(/^\uFEFF/, '').replace(/(?<![\r\n])[\r\n]+$/, '')
    }
  }
}

/** Handles uncaught errors, and errors of the output: a closed pipe or terminal is an event, a full disk an exception. */
export function watchProcess(argv: readonly string[]): void {
  for (const stream of [process.stdout, process.stderr]) {
    stream.on('error', (error: NodeJS.ErrnoException) => {
      if (error.code !== 'EPIPE' && !(error.code === 'EIO' && stream.isTTY)) endWithoutOutput(error)
    })
  }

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
