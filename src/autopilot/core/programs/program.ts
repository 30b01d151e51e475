import {spawn, type ChildProcessWithoutNullStreams} from 'node:child_process'
import {randomUUID} from 'node:crypto'
import {once} from 'node:events'
import {Readable} from 'node:stream'
import {setTimeout as sleep} from 'node:timers/promises'
import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {failure, withDetails, type Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {killedText, signalOfExitCode} from '../../../domain/shell/signals.js'
import {notSimulated, type SimulatedHosts} from '../../../domain/shell/simulation.js'
import {parseSshAddress} from '../../../domain/shell/ssh-address.js'
import {SSH_FAILED, withoutFallbackLines} from '../../../domain/shell/ssh-messages.js'
import {isCommandMissing} from '../../../domain/shell/system-messages.js'
import {homelab, prose, runOn} from '../../../domain/text/advice.js'
import {lastErrorLines, trimmedLines} from '../../../domain/text/lines.js'
import {shellLine, shellWord} from '../../../domain/text/shell-words.js'
import {isTimeLimitAbort, withTimeLimit} from '../../../domain/time/time-limit.js'
import {AfterMark, MARK} from './banner.js'
import {isDockerDenied, isDockerDown} from './docker-messages.js'
import {abandon, DYING_MS, killProcessGroup, ProgramTimeout} from './ending.js'
import {gateRefusal, isGateMissing} from './gate-messages.js'
import {receiveOutput, useOutput, type OutputUse} from './output.js'
import {currentTransfer} from './progress.js'
import {addressOf, sshOptions, UNATTENDED_SSH, type RemoteHost} from './remote-host.js'
import {lastRetryCause} from './restic-messages.js'
import {type SshSession, type SshConnections} from './ssh-connections.js'
import {countOutput, pipedBytes, StallWatch, usageOf} from './stall.js'
import startInView from './start-in-view.sh'
import {withoutSudoNoise} from './sudo-messages.js'
import {rootAdvice, runOnHost, SUDO_PREFIX, sudoFailure} from './sudo.js'
import type {ViewFor} from './view.js'

export type View = ViewFor<Programs>

export interface Program {
  readonly command: string
  readonly args: readonly string[]
  /** The program that a failure names instead of `command`, such as `docker` for a script that runs it. */
  readonly name?: string
  /** The host on which the program runs over SSH. Absent for this machine. */
  readonly host?: RemoteHost | undefined
  /** A command that prepares the process, and then replaces itself with the program, as `nice` does. */
  readonly wrapper?: readonly string[] | undefined
  /** Environment variables, used for secrets because other users could read them in `args`. Only for local programs. */
  readonly env?: Readonly<Record<string, string>>
  /** Working directory. Only for local programs. */
  readonly cwd?: string
  /**
   * Stops the program if it makes no progress for this many ms. Printing status lines does not count as progress. Only
   * for local programs.
   */
  readonly stallMs?: number
  /** Matches the stderr line that states why the program failed, for programs that print many more lines after it. */
  readonly cause?: RegExp
  /** Detaches the program from the terminal. Ctrl-C then reaches only the autopilot, which forwards it as SIGINT. */
  readonly withoutTerminal?: boolean
  /** Sends stdout to /dev/null, because draining a flood takes over 100 MiB of buffers. Only for local programs. */
  readonly discardsOutput?: boolean | undefined
}

/** A started program. The caller reads and writes its streams. */
export interface Running {
  readonly process: ChildProcessWithoutNullStreams
  /** Resolves when the program has ended, or could not be started. */
  readonly ended: Promise<Ended>
  /**
   * Kills the program. If it was started through `Programs.within` or `Programs.cancellable`, also kills its child
   * processes.
   */
  stop(): void
}

export interface Ended {
  /** Exit code; absent if the program was killed or not found. */
  readonly code?: number
  /** The signal that killed the program, also behind a shell. Absent if the autopilot itself ended the program. */
  readonly killedBy?: string | undefined
  /** The end of the program's stderr, without trailing line breaks. */
  readonly stderr: string
  /** The line of stderr that explains why the program failed: the first one that matches `Program.cause`. */
  readonly cause?: string | undefined
  readonly notFound: boolean
  /** True if the program was killed because of its time limit. */
  readonly hasTimedOut?: boolean
  /** True if the program was ended because it made no progress. */
  readonly hasStalled?: boolean
  /** What a host printed instead of starting the program, as a cloud image does for root. */
  readonly loginText?: string
  /** Why the program was not started. */
  readonly refusal?: Failure
}

const START_IN_VIEW = shellScript([startInView])
const DEFAULT_TIMEOUT_MS = 12 * 3_600_000
const MAX_STDERR_LENGTH = 4096
/** How long a program waits for a shared connection before it logs in by itself. */
const MAX_LOGIN_MS = 60_000
/** The time to read the last words of an ssh that has exited. */
const LAST_OUTPUT_MS = 100

/** A cache for the results of external programs. */
interface ProgramMemory {
  /** The state folder, for cached data that must outlive this process. */
  readonly folder: string
  /** In-memory cache of results that are expensive to compute. They may contain secrets. */
  readonly results: Map<string, unknown>
}

export type ProcessGroupListener = (id: number, ended: Promise<unknown>) => void

interface ProgramsOptions {
  /** Ends the running programs when it aborts. */
  readonly signal?: AbortSignal | undefined
  /** True if only `signal` ends the programs, together with their child processes. */
  readonly isLimited?: boolean
  /** The default time limit for programs, from the `program_timeout` setting. The `within()` method overrides it. */
  readonly timeoutMs?: number | undefined
  /** The time limit set by the `within` method, in ms. It is also enforced on remote hosts. */
  readonly limitMs?: number | undefined
  /** Returns the simulated hosts if the cluster is a simulator, in which case no program may use real SSH. */
  readonly simulation?: () => SimulatedHosts | undefined
  /** Cache for program results. If absent, nothing is cached. */
  readonly memory?: ProgramMemory
  /** Lets remote programs share their logins. If absent, each one logs in by itself. */
  readonly connections?: SshConnections | undefined
  /** Told about what a failed cleanup has left on a host. */
  readonly onWarning?: (text: string) => void
  /** Told about each program that gets a process group of its own, and so is not ended with the group of this process. */
  readonly onProcessGroup?: ProcessGroupListener | undefined
  readonly view?: View | undefined
}

/** The time in which the end of one cleanup leads to the next, as a container's start leads to the `post` hook. */
const HANDOVER_MS = 1000

/** Runs external programs on this machine, or on other hosts over SSH. */
export class Programs {
  readonly simulation: () => SimulatedHosts | undefined
  readonly memory: ProgramsOptions['memory']
  readonly onWarning: ProgramsOptions['onWarning']
  /** The view in which the programs on its host run. Absent unless they work on a Docker service. */
  readonly view: View | undefined

  constructor(
    private readonly environment: Readonly<Record<string, string | undefined>>,
    private readonly options: ProgramsOptions = {},
    private readonly last = new Set<Promise<unknown>>(),
  ) {
    this.simulation = options.simulation ?? (() => undefined)
    this.memory = options.memory
    this.onWarning = options.onWarning
    this.view = options.view
  }

  /**
   * Returns a program runner that sends remote commands to the simulator, if one is in use. The `simulation` callback
   * provides the simulator.
   */
  withSimulation(simulation: Programs['simulation']): Programs {
    return this.with({simulation})
  }

  /** Returns a program runner whose programs on the host of a view run in it. So do those of all derived runners. */
  inView(view: View): Programs {
    return this.with({view})
  }

  /**
   * Returns a program runner whose programs follow the links of containers. `test/project/outside-view.test.ts` must
   * list each call, with its reason.
   */
  outsideView(): Programs {
    return this.view === undefined ? this : this.with({view: undefined})
  }

  /** Returns the view in which programs on a host run, if there is one. */
  viewOn(host: RemoteHost | undefined): View | undefined {
    const {view} = this
    return view !== undefined && addressOf(view.host) === addressOf(host) ? view : undefined
  }

  /** Returns a program runner whose programs keep running after an interruption such as Ctrl-C. */
  uninterruptible(): Programs {
    return this.with({signal: undefined, isLimited: false, limitMs: undefined})
  }

  /**
   * Returns a program runner whose remote programs each log in by themselves. Use it to test a login or to wait for a
   * reboot: an open connection says nothing about either.
   */
  withNewLogins(): Programs {
    return this.with({connections: undefined})
  }

  /**
   * Runs a function with a time limit. Programs still running when it expires are killed, along with their child
   * processes.
   */
  async within<T>(limitMs: number, work: (programs: Programs, signal: AbortSignal) => PromiseLike<T>): Promise<T> {
    const limited = (signal: AbortSignal) => work(this.with({signal, isLimited: true, limitMs}), signal)
    return withTimeLimit(limitMs, limited, this.options.signal)
  }

  /** Runs `work` without a time limit. `work` can call `cancel` to kill the external programs that it has started. */
  async cancellable<T>(work: (programs: Programs, cancel: () => void) => PromiseLike<T>): Promise<T> {
    const cancelled = new AbortController()
    const cancel = (): void => cancelled.abort()
    const {signal} = this.options
    if (signal?.aborted === true) cancel()

    signal?.addEventListener('abort', cancel)
    try {
      return await work(this.with({signal: cancelled.signal, isLimited: true, limitMs: undefined}), cancel)
    } finally {
      signal?.removeEventListener('abort', cancel)
    }
  }

  /**
   * Runs `work`, whose programs get `graceMs` to end by themselves after SIGTERM, as when the daemon is stopped. Ctrl-C
   * still ends them at once, because someone is waiting.
   */
  async withGrace<T>(graceMs: number, work: (programs: Programs) => Promise<T>): Promise<T> {
    const {signal} = this.options
    if (signal === undefined || signal.aborted) return work(this)

    const delayed = new AbortController()
    let timer: NodeJS.Timeout | undefined
    const abortLater = (): void => {
      const isTerminated = (signal.reason as Partial<Failure> | undefined)?.kind === 'terminated'
      timer = setTimeout(() => delayed.abort(signal.reason), isTerminated ? graceMs : 0)
    }

    signal.addEventListener('abort', abortLater)
    try {
      return await this.finish(work(this.with({signal: delayed.signal})))
    } finally {
      clearTimeout(timer)
      signal.removeEventListener('abort', abortLater)
    }
  }

  /** Marks work that must be completed before this process exits, even after an interruption. */
  async finish<T>(work: Promise<T>): Promise<T> {
    this.last.add(work)
    return work.finally(() => this.last.delete(work))
  }

  /** Waits for the work that must complete before this process exits. Such work is registered with `finish`. */
  async finished(): Promise<void> {
    while (this.last.size > 0) {
      await Promise.allSettled(this.last)
      await sleep(HANDOVER_MS)
    }
  }

  /**
   * Starts a program that streams data. By default, it times out only if the data stops flowing.
   * @param hasFixedLimit true to limit its total running time
   */
  async start(program: Program, hasFixedLimit = false): Promise<Running> {
    const action = this.simulation() && sshAction(program)
    if (action !== undefined) return this.refuse(notSimulated(action))

    const view = this.viewOn(program.host)
    const prefix = view === undefined ? ok([]) : await view.enter(this)
    if (prefix.isErr()) return this.refuse(prefix.error)
    if (prefix.value.length === 0) return this.spawn(program, hasFixedLimit)

    const running = this.spawn(withViewPrefix(program, prefix.value), hasFixedLimit)
    // The view's shell starts the program, so Node cannot report that it is missing.
    const isMissing = ({code, stderr}: Ended): boolean =>
      program.host === undefined && code === 127 && isCommandMissing(stderr, program.command)
    return {...running, ended: running.ended.then((end) => (isMissing(end) ? {...end, notFound: true} : end))}
  }

  /** Returns a dummy process that exits with an error. A real process is needed, because callers use its streams. */
  private refuse(refusal: Failure): Running {
    const running = this.spawn({command: '/bin/sh', args: ['-c', 'exit 1']}, true)
    return {...running, ended: running.ended.then((end) => ({...end, stderr: refusal.message, refusal}))}
  }

  private with(changes: ProgramsOptions): Programs {
    return new Programs(this.environment, {...this.options, ...changes}, this.last)
  }

  private spawn(program: Program, hasFixedLimit: boolean): Running {
    const {args, cause: pattern, command, cwd, env, host, stallMs, withoutTerminal = false, wrapper = []} = program
    const {connections, isLimited = false, limitMs, signal, timeoutMs = DEFAULT_TIMEOUT_MS} = this.options
    let problem = ''
    let isUnreachable = false
    const onUnreachable = (error: string): void => {
      problem = error
      isUnreachable = true
      child.kill('SIGKILL')
    }

    const session = host && connections?.session(loginArguments(host), onUnreachable)
    const line = [...wrapper, command, ...args]
    const [file = command, ...words] =
      host === undefined
        ? line
        : ['ssh', ...(session?.options ?? []), ...loginArguments(host), remoteLine(host, line, limitMs)]
    // Mark a local program with a unique environment variable. Its child processes inherit the variable, so they can be
    // found and killed. ssh is not marked, because other programs share its background connection.
    const mark = isLimited && host === undefined ? {AUTOPILOT_PROGRAM: randomUUID()} : undefined
    const detached = isLimited || withoutTerminal
    const isMuted = program.discardsOutput === true && host === undefined
    const child = spawn(file, words, {
      env: {...this.environment, LC_ALL: 'C', ...env, ...mark},
      stdio: ['pipe', isMuted ? 'ignore' : 'pipe', 'pipe'],
      cwd,
      detached,
      killSignal: withoutTerminal ? 'SIGINT' : 'SIGTERM',
      ...(!isLimited && signal !== undefined && {signal}),
    }) as ChildProcessWithoutNullStreams
    if (isMuted) Object.defineProperty(child, 'stdout', {value: Readable.from([])})

    const {stdout} = child
    countOutput(stdout)
    countOutput(child.stderr)
    if (session !== undefined) watchSession(child, session)

    const onFlood = (): void => {
      problem = `the shell of ${host?.destination} printed more than 1 MiB before ${command} started`
      child.kill('SIGKILL')
    }

    const afterBanner = host === undefined ? undefined : stdout.pipe(new AfterMark(onFlood))
    if (afterBanner !== undefined) {
      Object.defineProperty(child, 'stdout', {value: afterBanner})
      // Discard unread output when the program exits, as Node does for a child's own stdout.
      child.once('exit', () => afterBanner.readableFlowing === null && afterBanner.resume())
      afterBanner.once('close', () => stdout.destroy())
    }

    let stderr = ''
    let cause: string | undefined
    child.stderr.setEncoding('utf8').on('data', (text: string) => {
      cause ??= pattern && trimmedLines(stderr + text).find((line) => pattern.test(line))
      stderr = withoutSudoNoise(withoutFallbackLines(stderr + text)).slice(-MAX_STDERR_LENGTH)
    })
    // Write errors are ignored, because a program that ends early closes its input. Its exit code tells whether it failed.
    child.stdin.on('error', () => {})
    // Do not time out while data is flowing, either through this program or elsewhere in the same backup or restore.
    const transfer = currentTransfer()
    const ownBytes = (): number =>
      stallMs === undefined ? pipedBytes(child.stdin) + pipedBytes(stdout) : (usageOf(child)?.bytes ?? 0)
    const movedBytes = (): number => (hasFixedLimit ? 0 : ownBytes() + (transfer?.movedBytes ?? 0))
    const limit = isLimited ? undefined : new ProgramTimeout(child, timeoutMs, movedBytes)
    const stall =
      stallMs === undefined
        ? undefined
        : // restic removes its locks only after this signal.
          new StallWatch(child, stallMs, () => (limit === undefined ? child.kill('SIGKILL') : limit.expire('SIGINT')))
    let dying: NodeJS.Timeout | undefined
    let killedBy: string | undefined
    // Decide at the exit, because callers also stop a program afterwards, to end its child processes.
    child.once('exit', (exitCode, exitSignal) => {
      const isOwnKill = child.killed || dying !== undefined || signal?.aborted === true
      if (!isOwnKill) killedBy = exitSignal ?? signalOfExitCode(exitCode)
    })
    const ended = new Promise<Ended>((resolve) => {
      child.on('error', (error: NodeJS.ErrnoException) =>
        resolve({stderr: error.message, notFound: error.code === 'ENOENT'}),
      )
      child.on('close', (exitCode) => {
        const code = isUnreachable ? SSH_FAILED : exitCode
        const end = (): void =>
          resolve({
            stderr: problem || stderr.trimEnd(),
            notFound: false,
            ...(afterBanner?.unmarked && {loginText: afterBanner.unmarked}),
            ...(cause !== undefined && {cause}),
            ...(killedBy !== undefined && {killedBy}),
            ...(stall?.isStalled === true && {hasStalled: true}),
            ...(limit?.hasExpired === true || (code === null && signal !== undefined && isTimeLimitAbort(signal))
              ? {hasTimedOut: true}
              : code !== null && {code}),
          })
        limit?.clear()
        if (afterBanner === undefined || afterBanner.readableEnded || afterBanner.destroyed) end()
        else afterBanner.once('close', end)
      })
    })
    if (detached && child.pid !== undefined) this.options.onProcessGroup?.(child.pid, ended)
    if (!isLimited) return {process: child, ended, stop: () => void child.kill()}

    const stop = (): void => {
      killProcessGroup(child, mark && `AUTOPILOT_PROGRAM=${mark.AUTOPILOT_PROGRAM}`)
      dying ??= setTimeout(abandon, DYING_MS, child)
    }

    if (signal?.aborted === true) stop()

    signal?.addEventListener('abort', stop)
    void ended.then(() => {
      clearTimeout(dying)
      signal?.removeEventListener('abort', stop)
    })
    return {process: child, ended, stop}
  }

  /**
   * Runs a program to completion, and returns its output. Fails with `not-supported` if it is not installed,
   * `unreachable` if SSH cannot connect or the program stalls, `permission` if the autopilot's restricted SSH key may
   * not run it, and `task-failed` otherwise.
   */
  async run(
    program: Program,
    {
      accepted,
      input = '',
      ...use
    }: OutputUse & {readonly accepted?: readonly number[]; readonly input?: Buffer | string} = {},
  ): Promise<Result<string, Failure>> {
    const simulated = this.simulation()
    if (simulated !== undefined && program.host !== undefined) {
      const {host} = parseSshAddress(program.host.destination)
      const result = await simulated.run({host, words: [program.command, ...program.args], input: [input.toString()]})
      return result.andThen(({exitCode, stderr, stdout}) => {
        const end = {code: exitCode, stderr: Buffer.from(stderr).toString().trimEnd(), notFound: false}
        const failed = failureOfProgram(program, end, accepted)
        return failed === undefined ? ok(useOutput(Buffer.from(stdout).toString(), use)) : err(failed)
      })
    }

    const {connections} = this.options
    const loginFailure = program.host && connections && (await this.#connect(program, program.host, connections))
    if (loginFailure !== undefined) return err(loginFailure)

    const {ended, process: child, stop} = await this.start({...program, discardsOutput: use.discardsOutput}, true)
    const output = receiveOutput(child.stdout, use, stop)
    child.stdin.end(input)
    const failed = failureOfProgram(program, await ended, accepted)
    return output(program.command).andThen((text) => (failed === undefined ? ok(text) : err(failed)))
  }

  /** Waits for the shared connection of a remote program, so that programs that start together log in only once. */
  async #connect(program: Program, host: RemoteHost, connections: SshConnections): Promise<Failure | undefined> {
    const {signal, timeoutMs = DEFAULT_TIMEOUT_MS} = this.options
    if (signal?.aborted) return undefined

    const wait = (limit: AbortSignal) =>
      Promise.race([connections.connect(loginArguments(host)), once(limit, 'abort').then(() => undefined)])
    const stderr = await withTimeLimit(Math.min(timeoutMs, MAX_LOGIN_MS), wait, signal)
    return stderr === undefined ? undefined : failureOfProgram(program, {code: SSH_FAILED, stderr, notFound: false})
  }
}

function withViewPrefix(program: Program, prefix: readonly string[]): Program {
  const {cwd = '', wrapper = []} = program
  return {...program, wrapper: [...prefix, 'sh', '-c', START_IN_VIEW, cwd, ...wrapper]}
}

/**
 * Describes what a program needs SSH for, such as `use an SFTP repository`, for an error message. Returns undefined if
 * it does not need SSH.
 */
function sshAction({args, command, env = {}, host}: Program): string | undefined {
  if (host !== undefined) return `transfer data from or to ${host.destination} over SSH`
  if (/(?:^|\/)(?:ssh|scp|sftp)$/.test(command)) return `run ${command}`
  // An SFTP repository counts as using SSH, because restic runs ssh to reach it.
  return [...args, ...Object.values(env)].some((word) => word.startsWith('sftp:'))
    ? 'use an SFTP repository'
    : undefined
}

/**
 * Shell snippet that kills the program "$@" after $0 seconds. A remote program would otherwise keep running after the
 * connection closes.
 */
export const LIMITED = 'command -v timeout >/dev/null && exec timeout "$0" "$@"; exec "$@"'

/** Returns the arguments for ssh up to the destination. With them, ssh does not wait forever for an offline host. */
function loginArguments(host: RemoteHost): string[] {
  // The timeout includes the login at a jump host.
  const seconds = host.jump === undefined ? 10 : 20
  const options = [...UNATTENDED_SSH, `-oConnectTimeout=${seconds}`, '-oServerAliveInterval=15']
  return [...options, ...sshOptions(host, {batch: true}), '--', host.destination]
}

/**
 * Returns the command line for the remote shell.
 * @param limitMs time limit for the program
 */
function remoteLine({sudo}: RemoteHost, words: readonly string[], limitMs: number | undefined): string {
  const limited = limitMs === undefined ? [] : ['sh', '-c', LIMITED, String(Math.ceil(limitMs / 1000))]
  return `echo ${shellWord(MARK)}; ${sudo ? SUDO_PREFIX : ''}${shellLine([...limited, ...words])}`
}

/** Reports the start and the end of a command to its shared connection. */
function watchSession(ssh: ChildProcessWithoutNullStreams, session: SshSession): void {
  ssh.stdout.prependOnceListener('data', () => session.started())
  ssh.once('error', () => session.started()).once('close', () => session.end())
  ssh.once('exit', (code) => {
    if (code !== null && code !== SSH_FAILED) return

    // The connection holds the pipes of a killed ssh for as long as the remote program runs.
    const timer = setTimeout(abandon, LAST_OUTPUT_MS, ssh)
    ssh.once('close', () => clearTimeout(timer))
  })
}

/**
 * Returns the failure of a program; undefined if it succeeded. Its details have `program`, `exitCode` and `stderr`.
 * @param accepted exit codes that count as success
 */
export function failureOfProgram(program: Program, end: Ended, accepted: readonly number[] = [0]): Failure | undefined {
  const {code, killedBy, refusal} = end
  if (refusal !== undefined) return refusal
  if (code !== undefined && accepted.includes(code)) return undefined

  const stderr = explainingLines(end)
  const details = defined({program: program.name ?? program.command, exitCode: code, signal: killedBy, stderr})
  return withDetails(describeEnd(program, end, stderr), details)
}

/** Returns the part of a program's error output that says why it has failed. */
function explainingLines({cause, hasStalled, killedBy, stderr}: Ended): string {
  if (killedBy === undefined && cause !== undefined) return cause.slice(0, MAX_STDERR_LENGTH)
  if (killedBy === undefined && hasStalled === true) return lastRetryCause(stderr) ?? ''
  return lastErrorLines(stderr)
}

/** @param last the result of `explainingLines` */
function describeEnd(
  {command, host, name = command}: Program,
  {cause, code, hasTimedOut, hasStalled, killedBy, loginText, notFound, stderr}: Ended,
  last: string,
): Failure {
  const refusedBySudo = host?.sudo && sudoFailure(host, stderr)
  if (refusedBySudo) return refusedBySudo

  const where = host === undefined ? '' : ` on ${host.destination}`
  const onHost = host === undefined ? runOn('this-computer') : runOnHost(host)
  if (notFound || (host !== undefined && code === 127)) {
    return failure(
      'not-supported',
      `program ${host === undefined || code === 127 ? command : 'ssh'} not found${where}`,
      {
        hint: prose`Install it, e.g. ${onHost`apt install ${command}`}`,
      },
    )
  }

  const lastWords = last === '' ? '' : `: ${last}`
  if (killedBy !== undefined) {
    // Without an exit code, the signal has hit the local ssh, and not the program on its host.
    const victim = host !== undefined && code === undefined ? `ssh to ${host.destination}` : `${name}${where}`
    return failure('task-failed', `${victim} ${killedText(killedBy)}${lastWords}`)
  }

  if (cause !== undefined) return failure('task-failed', `${name}${where} failed${lastWords}`)
  if (hasStalled === true) return failure('unreachable', `${name} made no progress${lastWords}`)

  if (host !== undefined && code === SSH_FAILED) {
    return failure('unreachable', `cannot connect to ${host.destination}: ${last || 'the connection was lost'}`, {
      hint: prose`This command must work without a password: ${runOn('this-computer')`ssh ${sshOptions(host)} ${host.destination} true`}`,
    })
  }

  const refusedByGate = gateRefusal(code, last)
  if (host !== undefined && refusedByGate !== undefined) {
    return failure('permission', `${host.destination}: ${refusedByGate}`)
  }

  if (host !== undefined && isGateMissing(last)) {
    return failure(
      'permission',
      `the autopilot's SSH access to ${host.destination} was not set up by the last deployment`,
      {hint: prose`Run: ${homelab`autopilot deploy`}`},
    )
  }

  if (loginText !== undefined && code !== undefined) {
    return failure(
      'permission',
      `${host?.destination} refused the login: ${trimmedLines(`${loginText}\n${last}`).join(' ')}`,
      {
        hint: 'If root cannot log in, use a user with sudo, and write the host as sudo://USER@HOST',
      },
    )
  }

  if (isDockerDenied(last)) {
    return failure('permission', `Docker${where} refuses this user: permission denied`, {hint: rootAdvice(host)})
  }

  if (isDockerDown(last)) {
    return failure('unreachable', `${name}${where} failed: ${last}`, {
      hint: prose`Start Docker${where}, e.g. ${onHost`systemctl start docker`}`,
      details: {dockerHost: addressOf(host)},
    })
  }

  const stopped = hasTimedOut === true ? 'timed out' : 'was stopped'
  const how = code === undefined ? stopped : `failed with exit code ${code}`
  return failure('task-failed', `${name}${where} ${how}${lastWords}`)
}
