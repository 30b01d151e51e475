import type {Writable} from 'node:stream'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {failAsync, failure, type Failure} from '../../../domain/failure.js'
import type {Clock} from '../../../domain/time/clock.js'
import type {Sink} from '../../core/drivers/payload.js'
import {receiveOutput} from '../../core/programs/output.js'
import {failureOfProgram, type Ended, type Program, type Programs, type View} from '../../core/programs/program.js'
import {metered} from '../../core/programs/progress.js'
import {CAUSE_PATTERNS, lockText, resticReports, withoutStackTrace} from '../../core/programs/restic-messages.js'
import {codeOf} from '../shared-folder.js'
import {guardInput, type GuardedProgram} from './immutable/input-guard.js'
import {brokenLock, FIRST_PAUSE_MS, lockRetries} from './lock-wait.js'
import {packBytes, type ResticLogin} from './login.js'
import {Queue} from './queue.js'
import {isSftp, SFTP_ARGS_SINCE, sftpOptions} from './sftp.js'
import {followStatus, statusVariables} from './status-lines.js'

/** How long to wait for another process to unlock the repository. restic itself does not wait. */
const LOCK_WAIT_MS = 2 * 3_600_000
/** After this time without progress, a server counts as unreachable. restic would wait for 15 minutes, or forever. */
const STALL_MS = 120_000
const MAX_STDERR_LENGTH = 2 ** 23

/**
 * Environment for every restic process. A low `GOGC` saves memory and costs little time. `TZ` makes `--time`
 * unambiguous when daylight saving time changes.
 */
const ENVIRONMENT = {GOGC: '20', TZ: 'UTC'}
/** The restic commands that write nothing but a lock. */
const READ_ONLY_COMMANDS: ReadonlySet<string | undefined> = new Set([
  'check',
  'diff',
  'dump',
  'find',
  'ls',
  'restore',
  'stats',
])
/** The restic commands that delete files other than locks. */
const DELETING_COMMANDS: ReadonlySet<string | undefined> = new Set([
  'forget',
  'prune',
  'rebuild-index',
  'repair',
  'tag',
])
/**
 * Matches repositories that restic accesses through ssh or rclone. restic must run without a terminal for these,
 * because those programs would swallow Ctrl-C or wait at a password prompt.
 */
const TAKES_TERMINAL = /^(?:rclone|sftp):/

export interface RunOptions {
  readonly variables?: ResticLogin
  readonly cwd?: string
  readonly stallMs?: number
  readonly view?: View
  /**
   * If true, the restic command fails instead of waiting for a locked repository. Set this when a user is waiting for
   * the result.
   */
  readonly isUrgent?: boolean
  /** Called with each line of restic's output. If this is set, the output is not collected in the result. */
  readonly onLine?: (line: string) => void
  /**
   * Writes restic's stdin, and returns true if all input was written. Called again if the command is retried because
   * the repository was locked.
   */
  readonly feed?: (stdin: Writable) => Promise<boolean>
  /** Returns more arguments. Called when it is the command's turn, so it can serve those who came while it waited. */
  readonly lateArgs?: () => Promise<readonly string[]>
}

export interface ResticExit {
  readonly stdout: string
  readonly stderr: string
  readonly code?: number | undefined
  readonly failure?: Failure | undefined
  /** Set if the failure came from the code that consumes restic's output, and not from restic. */
  readonly isSinkFailure?: true
}

interface ResticContext {
  /** The repository's address without credentials. */
  readonly name: string
  readonly login: ResticLogin
  readonly programs: Programs
  readonly clock: Clock
  /** True if nothing may be deleted from the repository. restic commands that delete files then fail with `refused`. */
  readonly isImmutable: boolean
  /** False if restic cannot create a lock file, for example on a read-only disk. */
  canLock(): Promise<boolean>
  /**
   * Converts a restic failure to a more specific one where possible, for example to say that the disk is disconnected.
   */
  explain(failed: Failure, command: string | undefined, stderr: string): Failure
  /** Called once for a command that keeps waiting for a lock, with a description that is safe to print. */
  onLocked(lock: string): void
}

/** Runs the restic program on one repository. */
export class Restic {
  /** Serializes the restic commands of this process, so that they do not lock each other out. */
  private readonly queue = new Queue()
  private version: Promise<string> | undefined
  /** Remembered, because restic needs 35 seconds to give up on a broken lock file. */
  private hasBrokenLock = false

  constructor(private readonly context: ResticContext) {}

  get login(): ResticLogin {
    return this.context.login
  }

  /** True if restic has at least this minor version, such as 15 for 0.15. */
  async isAtLeast(wanted: number): Promise<boolean> {
    this.version ??= this.run(['version']).unwrapOr('')
    const [major = 0, minor = 0] = [...(await this.version).matchAll(/\d+/g)].map(Number)
    return major > 0 || minor >= wanted
  }

  /**
   * Runs a restic command, and returns its output. Fails with `refused` if the command would delete from an immutable
   * repository, with `not-supported` if restic is not installed, and otherwise usually with `task-failed`,
   * `no-capacity` or `unreachable`.
   */
  run(args: readonly string[], options: RunOptions = {}): ResultAsync<string, Failure> {
    return this.attempt(args, options).andThen(({failure: failed, stdout}) => (failed ? err(failed) : ok(stdout)))
  }

  /**
   * Runs a restic command like the `run` method, but a restic error is returned as part of the result. The caller can
   * then inspect all of restic's output. Still fails with `refused` if the command would delete from an immutable
   * repository.
   */
  attempt(args: readonly string[], options: RunOptions = {}): ResultAsync<ResticExit, Failure> {
    const {isImmutable} = this.context
    const programs = options.view === undefined ? this.context.programs : this.context.programs.inView(options.view)
    if (isImmutable && DELETING_COMMANDS.has(args[0])) {
      return failAsync('refused', `cannot run restic ${args[0]}: it deletes files, and the repository is immutable`)
    }

    const start = (program: Program): ResultAsync<ResticExit, Failure> => {
      const guarded = isImmutable && options.feed !== undefined ? guardInput(program) : ok(undefined)
      return guarded.asyncMap((guard) => collect(programs, program, options, guard))
    }

    const completed = async (program: Program): Promise<Program> => ({
      ...program,
      args: [...program.args, ...((await options.lateArgs?.()) ?? [])],
    })
    const execute = (program: Program): ResultAsync<ResticExit, Failure> =>
      this.queue.add(() => ResultAsync.fromSafePromise(completed(program)).andThen(start))
    return new ResultAsync(this.retryWhileLocked(args, options, execute))
  }

  /**
   * Streams the output of a restic command to `sink`. It runs outside the command queue, so that a slow consumer does
   * not block other commands.
   */
  pipe(args: readonly string[], sink: Sink): ResultAsync<ResticExit, Failure> {
    const execute = (program: Program): ResultAsync<ResticExit, Failure> =>
      ResultAsync.fromSafePromise(pipeOutput(this.context.programs, program, sink))
    return new ResultAsync(this.retryWhileLocked(args, {}, execute))
  }

  private async retryWhileLocked(
    args: readonly string[],
    options: RunOptions,
    execute: (program: Program) => ResultAsync<ResticExit, Failure>,
  ): Promise<Result<ResticExit, Failure>> {
    const program = await this.program(args, options)
    const retries = lockRetries(options.isUrgent === true ? FIRST_PAUSE_MS : LOCK_WAIT_MS)
    for (let tries = 1; ; tries++) {
      const result = await execute(program)
      if (result.isErr() || result.value.failure === undefined || result.value.isSinkFailure) return result

      const {failure: failed, stderr} = result.value
      if (resticReports(stderr, 'broken-lock')) {
        this.hasBrokenLock = true
        const canSkipLock = READ_ONLY_COMMANDS.has(args[0]) && !program.args.includes('--no-lock')
        // Callers would take restic's own message for damaged data.
        if (!canSkipLock) return ok({...result.value, failure: brokenLock(this.context.name)})

        return this.retryWhileLocked(args, options, execute)
      }

      const retry = retries.next().value
      if (retry === undefined || !resticReports(failed, 'locked')) {
        return ok({...result.value, failure: this.context.explain(failed, args[0], stderr)})
      }

      // A lock that is gone by the second try is not worth a message.
      if (tries === 2) this.context.onLocked(lockText(stderr))

      // Running `restic unlock` is safe, because it removes only stale locks.
      const unlocked = retry.unlocks ? await this.run(['unlock']) : ok()
      if (unlocked.isErr()) return err(unlocked.error)

      await this.context.clock.sleep(retry.pauseMs)
    }
  }

  private async program(args: readonly string[], options: RunOptions): Promise<Program> {
    const {cwd, stallMs = STALL_MS, variables} = options
    const skipsLock = READ_ONLY_COMMANDS.has(args[0]) && (this.hasBrokenLock || !(await this.context.canLock()))
    const env: ResticLogin = {...ENVIRONMENT, ...this.login, ...statusVariables(args[0]), ...variables}
    const addresses = compact([env['RESTIC_REPOSITORY'], env['RESTIC_FROM_REPOSITORY']])
    const overSsh = args[0] === 'version' ? [] : addresses.filter((address) => isSftp(address))
    const sshOptions = overSsh.length === 0 ? [] : sftpOptions(overSsh, await this.isAtLeast(SFTP_ARGS_SINCE))
    const words = args.toSpliced(1, 0, ...sshOptions)

    return {
      command: 'restic',
      args: skipsLock ? ['--no-lock', ...words] : words,
      env,
      withoutTerminal: addresses.some((address) => TAKES_TERMINAL.test(address)),
      stallMs,
      ...defined({cwd, cause: CAUSE_PATTERNS.get(args[0])}),
    }
  }
}

async function collect(
  programs: Programs,
  program: Program,
  {feed, onLine}: RunOptions,
  guard: GuardedProgram | undefined,
): Promise<ResticExit> {
  const {ended, process: child, stop} = await programs.start(guard?.program ?? program)
  const lines: string[] = []
  let stderr = ''
  child.stderr.on('data', (text: string) => {
    stderr += text
    if (stderr.length > 2 * MAX_STDERR_LENGTH) stderr = stderr.slice(-MAX_STDERR_LENGTH)
  })
  const isStatus = followStatus(
    program.args.find((word) => !word.startsWith('-')),
    child,
    packBytes(program.env ?? {}),
  )
  // Apart from their status lines, the commands that report progress print only a summary and their errors.
  const receive = onLine ?? ((line: string) => void lines.push(`${line}\n`))
  const isWhole = onLine === undefined && isStatus === undefined
  const use = isWhole ? {} : {onLine: (line: string) => void (isStatus?.(line) === true || receive(line))}
  const output = receiveOutput(child.stdout, use, stop)
  if (await feed?.(child.stdin)) guard?.confirm()

  child.stdin.end()
  const end = await ended
  return output('restic').match<ResticExit>(
    (text) => ({stdout: text + lines.join(''), stderr, code: end.code, failure: failureOf(program, end, stderr)}),
    (failed) => ({stdout: '', stderr, code: undefined, failure: failed}),
  )
}

async function pipeOutput(programs: Programs, program: Program, sink: Sink): Promise<ResticExit> {
  const {ended, process: child} = await programs.start(program)
  child.stdin.end()
  const output = child.stdout[Symbol.asyncIterator]() as AsyncIterator<Uint8Array, undefined>
  const read = async (): Promise<Uint8Array | undefined> => (await output.next().catch(() => undefined))?.value
  const outcome = async (): Promise<ResticExit> => {
    const end = await ended
    return {stdout: '', stderr: end.stderr, code: end.code, failure: failureOf(program, end)}
  }

  // Once `sink` has started reading, the command cannot be retried. So wait for restic's first output, in case it fails
  // right away, for example on a locked repository.
  let chunk = await read()
  if (chunk === undefined && (await outcome()).failure !== undefined) return outcome()

  async function* chunks(): AsyncGenerator<Uint8Array> {
    for (; chunk !== undefined; chunk = await read()) yield chunk
  }

  const consumed = await ResultAsync.fromThrowable(sink, failureOfSink)(metered(chunks()))
  const isCutOff = consumed.isErr() && chunk !== undefined
  // Stop restic with SIGINT, because other signals leave its lock behind.
  if (isCutOff) child.kill('SIGINT')

  while ((await read()) !== undefined);
  const result = await outcome()
  const {cause, hasStalled} = await ended
  // If restic failed first, report its error. The receiver would only complain about a truncated archive.
  const failedFirst = result.failure !== undefined && (!isCutOff || cause !== undefined || hasStalled === true)
  return consumed.isOk() || failedFirst ? result : {...result, failure: consumed.error, isSinkFailure: true}
}

/** @param stderr all of it, because a stack trace may push the error out of `Ended.stderr` */
function failureOf(program: Program, end: Ended, stderr = end.stderr): Failure | undefined {
  const messages = withoutStackTrace(stderr)
  if (messages === stderr) return failureOfProgram(program, end)
  return failureOfProgram(program, {...end, stderr: messages.slice(-end.stderr.length)})
}

/** Converts an error of the code that consumes restic's output. */
export function failureOfSink(error: unknown): Failure {
  const kind = codeOf(error) === 'ENOSPC' ? 'no-capacity' : 'task-failed'
  return failure(kind, `cannot read the backup: ${(error as Error).message}`)
}
