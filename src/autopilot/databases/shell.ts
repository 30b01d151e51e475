import {ResultAsync} from 'neverthrow'
import type {Async} from '../catalog/payload.js'
import type {Programs, RemoteHost, Running} from '../programs/program.js'

/** Limit for what a script may print, in bytes. A container may be hostile. */
const MAX_OUTPUT_BYTES = 32 * 2 ** 20

/** Shell script that runs the program in its arguments, with stdin from the file $1 and stdout to the file $2. */
const REDIRECT = `[ -z "$1" ] || exec <"$1"; [ -z "$2" ] || exec >"$2"; shift 2; exec "$@"`

export interface ScriptOptions {
  /** The script's arguments `$1`, `$2` and so on. They must not contain secrets. */
  readonly args?: readonly string[]
  /** Text for stdin, which is the way to pass a secret. */
  readonly input?: string
  /** File on the host for stdin, instead of `input`. */
  readonly inputFile?: string
  /** File on the host that receives stdout. */
  readonly outputFile?: string
}

/** Runs POSIX shell scripts where the programs of a database are: in a container, or on a host. */
export class Shell {
  constructor(
    readonly programs: Programs,
    readonly host: RemoteHost | undefined,
    /** The data directory or file as the scripts see it. Absent for a server that is reached through the network. */
    readonly dataPath: string | undefined,
    /** The command that wraps each script's `sh` call, such as `docker exec -i ID`. */
    private readonly prefix: readonly string[] = [],
  ) {}

  /** Returns the output of a script. Fails with `task-failed` and the end of its error output, or with `unreachable`. */
  run(script: string, {args = [], input = '', inputFile = '', outputFile = ''}: ScriptOptions = {}): Async<string> {
    const words = [...this.prefix, 'sh', '-c', script, 'sh', ...args]
    const program = {command: 'sh', args: ['-c', REDIRECT, 'sh', inputFile, outputFile, ...words], host: this.host}
    return new ResultAsync(this.programs.run(program, {input, mostBytes: MAX_OUTPUT_BYTES})).mapErr((failed) => ({
      ...failed,
      message: failed.message.replace(/^sh(?: on \S+)? failed with exit code \d+: /, ''),
    }))
  }

  /** Returns a shell for cleanup, whose scripts still run after Ctrl-C. */
  uninterruptible(): Shell {
    return new Shell(this.programs.uninterruptible(), this.host, this.dataPath, this.prefix)
  }

  /** Returns a shell on the same host, outside of any container. */
  onHost(): Shell {
    return new Shell(this.programs, this.host, undefined)
  }
}

/**
 * Watches the end of a program's output. `hasPrinted` resolves with true once it contains `word`, or with false when
 * the program exits.
 */
export function watchOutput(
  {ended, process: child}: Running,
  word: string,
): {hasPrinted: Promise<boolean>; text(): string} {
  let text = ''
  const hasPrinted = new Promise<boolean>((resolve) => {
    child.stdout.setEncoding('utf8').on('data', (piece: string) => {
      text = (text + piece).slice(-100)
      if (text.includes(word)) resolve(true)
    })
    void ended.then(() => resolve(false))
  })
  return {hasPrinted, text: () => text}
}
