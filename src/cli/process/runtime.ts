import {fstatSync} from 'node:fs'
import os from 'node:os'
import type {Interfaces} from '@oclif/core'
import {systemClock, type Clock} from '../../domain/time/clock.js'
import {suspendCounter} from '../../domain/time/suspend.js'
import type {DetachedProcess, OwnProcess} from './detached.js'

/** An output stream. `columns` is the width of the terminal; absent if it is not one. */
export interface OutputStream {
  readonly isTTY: boolean
  readonly columns?: number
  /** Identifies the file or pipe behind the stream. */
  readonly fileId?: string
  /** Writes text in UTF-8, and bytes unchanged. */
  write(data: Uint8Array | string): void
}

export interface InputStream extends AsyncIterable<Uint8Array | string> {
  readonly isTTY: boolean
  /** File descriptor of the stream, if it has one. */
  readonly fd?: number
  /** True once the stream has delivered data. */
  readonly readableDidRead?: boolean
  /** Stops reading from the stream. */
  destroy?(): void
}

/** Raw streams of the process for consoles: bytes, and access to the terminal. */
export interface RawStreams {
  readonly isTerminal: boolean
  /** Switches the terminal to raw mode, until the returned function is called: no echo, no line editing, no signals. */
  raw(): () => void
  /** Calls back with input, and with undefined at its end. The next piece waits until the promise for the last one is settled. */
  onInput(take: (bytes: Uint8Array | undefined) => Promise<void>): () => void
  /** Returns a promise if the stream is full. */
  write(bytes: Uint8Array): Promise<void> | undefined
  size(): {readonly columns: number; readonly rows: number} | undefined
  onResize(changed: () => void): () => void
}

export type StopSignal = 'SIGHUP' | 'SIGINT' | 'SIGTERM'

/** Everything that a command needs from its process. Tests pass their own implementation. */
export interface Runtime extends Clock {
  /** The arguments after the program's name. */
  readonly argv: readonly string[]
  readonly env: Readonly<Record<string, string | undefined>>
  readonly stdin: InputStream
  readonly stdout: OutputStream
  readonly stderr: OutputStream
  readonly cwd: string
  readonly platform: NodeJS.Platform
  /** The user's numeric id; absent on systems without one. */
  readonly uid?: number
  /** Connects child processes to our streams with pipes, instead of inheriting those of the process. For tests, which use other streams. */
  readonly pipesChildren?: boolean
  /** True if host names may be looked up only to learn where they are. */
  readonly usesDns?: boolean
  /** Raw streams, which only consoles need. */
  rawStreams?(): RawStreams
  /** A random number in [0, 1); not for secrets. */
  random(): number
  /** Lowers the CPU and I/O priority of this process and its children. */
  lowerPriority?(): Promise<void>
  /** Starts this program again for one run of the daemon. Absent in tests whose daemon shares their process and clock. */
  readonly startWorker?: ((args: readonly string[]) => Promise<OwnProcess>) | undefined
  /** Replaces the process that undoes unconfirmed changes. For tests with a simulated clock. */
  startWatchdog?(): DetachedProcess
  /** Sets the exit code, without ending the process. */
  setExitCode(code: number): void
  /** Ends the process immediately. */
  exit(code: number): void
  /** Calls back for each signal, until the returned function is called. */
  onSignal(signal: StopSignal, handler: () => void): () => void
  /** Called if stdout is closed (`| head -1`). Returns a function to unsubscribe. */
  onStdoutClosed(handler: () => void): () => void
}

/** The `nice` value for low-priority work, on a scale from -20 to 19. */
const LOW_PRIORITY = 10

/** The runtime of a real process. */
export function processRuntime(): Runtime {
  return {
    argv: process.argv.slice(2),
    env: process.env,
    get stdin() {
      return Object.assign(process.stdin, {isTTY: Boolean(process.stdin.isTTY)})
    },
    stdout: outputStream(() => process.stdout),
    stderr: outputStream(() => process.stderr),
    cwd: process.cwd(),
    platform: process.platform,
    usesDns: true,
    ...(process.getuid ? {uid: process.getuid()} : {}),
    now: systemClock.now,
    sleep: systemClock.sleep,
    suspendedMs: suspendCounter(),
    random: () => Math.random(),
    async lowerPriority() {
      os.setPriority(Math.max(os.getPriority(), LOW_PRIORITY))
      const {spawnSync} = await import('node:child_process')
      // If ionice is not installed, Linux derives the I/O priority from the CPU priority.
      spawnSync('ionice', ['-c', '2', '-n', '7', '-p', String(process.pid)], {stdio: 'ignore'})
    },
    startWorker: async (args) => (await import('./detached.js')).startAgain(args, 'inherit'),
    setExitCode(code) {
      process.exitCode = code
    },
    exit: (code) => process.exit(code),
    onSignal(signal, handler) {
      process.on(signal, handler)
      // If the terminal has been closed, Node.js crashes when it exits normally.
      if (signal === 'SIGHUP') {
        process.once(signal, () => process.once('exit', () => process.kill(process.pid, 'SIGKILL')))
      }

      return () => process.off(signal, handler)
    },
    onStdoutClosed(handler) {
      const onError = (error: NodeJS.ErrnoException) => {
        if (error.code === 'EPIPE') handler()
      }

      process.stdout.on('error', onError)
      return () => process.stdout.off('error', onError)
    },
  }
}

function outputStream(stream: () => NodeJS.WriteStream & {fd: number}): OutputStream {
  return {
    get isTTY() {
      return Boolean(stream().isTTY)
    },
    get columns() {
      return stream().columns
    },
    get fileId() {
      const {dev, ino} = fstatSync(stream().fd)
      return `${dev}:${ino}`
    },
    write(data) {
      stream().write(data)
    },
  }
}

/** True if stdout and stderr have the same reader: a terminal, or one file or pipe, as after `2>&1`. */
export function isOutputMerged({stderr, stdout}: Runtime): boolean {
  return (stdout.isTTY && stderr.isTTY) || (stdout.fileId !== undefined && stdout.fileId === stderr.fileId)
}

/** True if output to this stream has colours: `NO_COLOR` disables them, `FORCE_COLOR` enables them; otherwise only on a terminal. */
export function wantsColor(stream: OutputStream, env: Runtime['env']): boolean {
  if (env['NO_COLOR']) return false

  const forced = env['FORCE_COLOR']
  if (forced !== undefined && forced !== '') return forced !== '0' && forced !== 'false'
  return stream.isTTY && env['TERM'] !== 'dumb'
}

/** The runtime of a command. Tests pass their own with oclif's load options. */
export function resolveRuntime(config: Interfaces.Config): Runtime {
  const {options} = config as {options?: {runtime?: Runtime}}
  return options?.runtime ?? processRuntime()
}
