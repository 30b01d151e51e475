import {ResultAsync} from 'neverthrow'
import {programErrorText, type Failure} from '../../../domain/failure.js'
import {LIMITS} from '../../../domain/limits.js'
import {WITHOUT_TERMINAL} from '../../core/programs/as-user.js'
import type {Programs, Running} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'

/** The exit code of a script that lacks a program, from sysexits.h. 127 would mean that the host has no shell. */
export const EX_UNAVAILABLE = 69

/** Time limit for a login to a database. It reads files of the application, and would wait forever for a FIFO. */
export const LOGIN_LIMIT_MS = 90_000

/** Shell script that runs the program in its arguments, with stdin from the file $1 and stdout to the file $2. */
const REDIRECT = `[ -z "$1" ] || exec <"$1"; [ -z "$2" ] || exec >"$2"; shift 2; exec "$@"`

export interface ScriptOptions {
  /** The script's arguments `$1`, `$2` and so on. They must not contain secrets. */
  readonly args?: readonly string[]
  /** Text to send to the script's stdin. Use this to pass secrets. */
  readonly input?: string
  /** A file on the host that the script reads as its stdin. It takes the place of the `input` text. */
  readonly inputFile?: string
  /** A file on the host to which the script's stdout is written. */
  readonly outputFile?: string
  /** Default: the config file's `program_timeout`. */
  readonly limitMs?: number
}

/** Runs POSIX shell scripts in the container or on the host that has the database tools. */
export class Shell {
  constructor(
    readonly programs: Programs,
    readonly host: RemoteHost | undefined,
    /**
     * The path of the database's data directory or file, as seen by the scripts (for example, inside a container).
     * Absent for a database that is reached over the network.
     */
    readonly dataPath: string | undefined,
    /** The command to put in front of `sh`, for example `docker exec -i ID` to run the scripts in a container. */
    private readonly prefix: readonly string[] = [],
  ) {}

  /** Returns the output of a script. Fails with `task-failed` and the end of its error output, or with `unreachable`. */
  run(
    script: string,
    {args = [], input = '', inputFile = '', limitMs, outputFile = ''}: ScriptOptions = {},
  ): ResultAsync<string, Failure> {
    // On a busy host, `docker exec` can lose the end of an empty input, and a script that reads it would wait forever.
    const closesInput = this.prefix.length > 0 && input === '' && inputFile === ''
    const words = [...this.prefix, 'sh', '-c', closesInput ? `exec </dev/null; ${script}` : script, 'sh', ...args]
    const program = {command: 'sh', args: ['-c', REDIRECT, 'sh', inputFile, outputFile, ...words], host: this.host}
    const run = (programs: Programs) => programs.run(program, {input, mostBytes: LIMITS.databaseScriptOutputBytes})
    const ended = limitMs === undefined ? run(this.programs) : this.programs.within(limitMs, run)
    return new ResultAsync(ended).mapErr((failed) => ({...failed, message: programErrorText(failed)}))
  }

  /** Returns a shell for cleanup, whose scripts still run after Ctrl-C. */
  uninterruptible(): Shell {
    return new Shell(this.programs.uninterruptible(), this.host, this.dataPath, this.prefix)
  }

  /** Returns a shell whose scripts, and the servers that they start, have no controlling terminal. */
  withoutTerminal(): Shell {
    return new Shell(this.programs, this.host, this.dataPath, [...WITHOUT_TERMINAL, ...this.prefix])
  }

  /** Returns a shell that runs scripts directly on the host instead of in the database's container. */
  onHost(): Shell {
    return new Shell(this.programs, this.host, undefined)
  }
}

/** True if the login on a host is root. Fails like `Shell.run`. */
export function isRootOn(host: Shell): ResultAsync<boolean, Failure> {
  return host.run('id -u').map((uid) => uid.trim() === '0')
}

/**
 * Waits for a program to print `word`. `hasPrinted` resolves to true when it does, or to false if the program exits
 * first.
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
