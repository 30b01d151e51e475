import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {lastLines, maskScriptLine, missingProgramLine} from '../../domain/create/script-output.js'
import {
  networkConditions,
  recordedExitCode,
  SCRIPT_EXIT_FILE,
  SCRIPT_LOG,
  scriptLogHint,
  scriptRunId,
  setupCommand,
} from '../../domain/create/setup-script.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import type {UserData} from '../../domain/guest-config/user-data.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {LIMITS} from '../../domain/limits.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {sentences} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {WaitService} from '../guest/wait.js'
import {shellObstacle, withSshHint, type NodeShell} from '../node/node-shell.js'
import {retryIfLocked, retryIfLost} from '../operation/repeat.js'
import {checkDeadline, type WaitOptions} from '../operation/wait-options.js'
import {CANNOT_RESUME, notesWithState, readFirstBootState} from './first-boot.js'

const READ_TIMEOUT_MS = 120_000
const MAX_PROGRESS_LENGTH = 80

interface ScriptEnd {
  readonly exitCode: number
  readonly stdout: Uint8Array
  readonly stderr: Uint8Array
}

interface ScriptStreams {
  readonly signal: AbortSignal
  readonly input?: Uint8Array
  /** Receives stdout in pieces, instead of the result. */
  readonly onOutput?: (bytes: Uint8Array) => Promise<void>
}

/** The script of `lxc create --user-data`, and the route into its container. */
export interface SetupScript {
  readonly userData: UserData
  /** Only tests the connection. The script is never passed to it. */
  readonly ssh: NodeShell
  /** Runs a command in a container, as `lxc exec` does. */
  readonly exec: (
    container: GuestOnNode,
    command: readonly string[],
    streams: ScriptStreams,
  ) => ResultAsync<ScriptEnd, Failure>
  /** Writes a new file on this machine that only the user can read, and returns its path. */
  readonly saveLog: (container: GuestOnNode, log: Uint8Array) => ResultAsync<string, Failure>
}

/** Fails with `refused` if there is a script, and SSH gives no root shell on the node. */
export function checkScriptRoute(script: SetupScript | undefined, node: string): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    if (script === undefined) return ok()

    const obstacle = yield* ResultAsync.fromSafePromise(shellObstacle(node, script.ssh))
    if (obstacle === undefined) return ok()
    return fail('refused', `--user-data needs SSH to the container's node, but ${obstacle.reason}`, {
      hint: withSshHint(obstacle.hint, 'Check the ssh settings of the context, or omit --user-data'),
      details: {reason: 'ssh', field: 'user-data', node},
    })
  })
}

/**
 * Waits for the network of a started container, and runs its script at most once. If another command has started the
 * script, its recorded exit code counts. Fails with `check-failed` if the script does, with `conflict` if it was started
 * and has no exit code, and with `timeout`, `interrupted` or `unreachable`.
 */
export function runSetupScript(
  pve: Pve,
  container: GuestOnNode,
  script: SetupScript,
  options: WaitOptions,
): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(container)
    const state = readFirstBootState(container, config)
    const runId = scriptRunId(container, config['description'])
    if (state === 'started') {
      yield* recordEnd(pve, container, script, readEnd(container, script, runId, options))
    } else if (state !== 'done') {
      const conditions = networkConditions(config)
      if (conditions.length > 0) {
        yield* await pve.service(WaitService).wait(container, {conditions, any: false, startedByUs: true}, options)
      }

      // The container may be on another node than planned.
      yield* checkScriptRoute(script, container.node)
      const late = checkDeadline(options, pve.clock, guestLabel(container))
      if (late !== undefined) return err(late)

      yield* retryIfLocked(() => recordState(pve, container, 'started'))
      yield* recordEnd(pve, container, script, new ResultAsync(execute(pve, container, script, runId, options)))
    }

    await warnOfMissingProgram(container, script, options)
    options.onNote?.(scriptLogHint(container))
    return ok()
  })
}

/** Copies the log of a container that is about to be removed to this machine, and adds the outcome to `cause`. */
export function withSavedLog(container: GuestOnNode, script: SetupScript, cause: Failure): Promise<Failure> {
  return readLog(container, script)
    .andThen((log) => script.saveLog(container, log))
    .match(
      (savedLog) => ({
        ...cause,
        message: `${cause.message}; the script's log is saved in ${savedLog}`,
        details: {...cause.details, savedLog},
      }),
      (failed) => ({...cause, message: `${cause.message}; the script's log could not be saved: ${failed.message}`}),
    )
}

/** Without `curl`, the usual `curl URL | sh` installs nothing and exits with 0. */
async function warnOfMissingProgram(container: GuestOnNode, script: SetupScript, options: WaitOptions): Promise<void> {
  const log = await readLog(container, script).unwrapOr(new Uint8Array())
  const line = missingProgramLine(Buffer.from(log).toString())
  if (line === undefined) return

  const masked = maskScriptLine(line, script.userData)
  options.onWarning?.(`the script in ${guestLabel(container)} exited with 0, but a program was missing: ${masked}`)
}

/** Records how the script has ended. If that is unknown, the state stays `started`. */
function recordEnd(
  pve: Pve,
  container: GuestOnNode,
  script: SetupScript,
  pending: ResultAsync<ScriptEnd, Failure>,
): ResultAsync<unknown, Failure> {
  const record = (state: 'done' | 'failed') =>
    retryIfLocked(() => retryIfLost(() => recordState(pve, container, state)))
  return safeTry(async function* () {
    const end = yield* pending
    if (end.exitCode === 0) return record('done')

    ignoreFailure(await record('failed'), 'the next command reads the exit code in the container')
    const log = await readLog(container, script).unwrapOr(new Uint8Array())
    return err(scriptFailure(end, log, script.userData))
  }).mapErr((failed): Failure => ({
    ...failed,
    hint: sentences(failed.hint, scriptLogHint(container)),
    details: {...failed.details, logFile: SCRIPT_LOG},
  }))
}

/** The digest lets only one of several simultaneous commands start the script. */
function recordState(
  pve: Pve,
  container: GuestOnNode,
  state: 'done' | 'failed' | 'started',
): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(container)
    if (state === 'started' && readFirstBootState(container, config) !== 'pending') {
      return fail('conflict', 'another command has already started the script')
    }

    const notes = notesWithState(container, config, state)
    if (Object.keys(notes).length === 0) return ok()

    const values = {...notes, digest: String(config['digest'])}
    const what = `record the setup of ${guestLabel(container)}`
    return pve.repository(ConfigRepository).change(container, what, values, {inTask: false})
  })
}

async function execute(
  pve: Pve,
  container: GuestOnNode,
  {exec, userData}: SetupScript,
  runId: string,
  {deadline, onStep, signal}: WaitOptions,
): Promise<Result<ScriptEnd, Failure>> {
  const text = `running the script in ${guestLabel(container)}`
  onStep?.({text})
  // The line is not masked, so it must be a `detail`, which only a terminal shows.
  const onOutput = async (bytes: Uint8Array): Promise<void> => {
    const line = lastLines(Buffer.from(bytes).toString()).at(-1)
    if (line !== undefined) onStep?.({text, detail: line.slice(0, MAX_PROGRESS_LENGTH)})
  }

  const input = Buffer.from(userData.content.reveal())
  const command = setupCommand(input.length, runId)
  const run = async (stop: AbortSignal) => {
    const ended = stop.aborted ? undefined : await exec(container, command, {input, onOutput, signal: stop})
    return stop.aborted ? undefined : ended
  }

  const end = await withTimeLimit(Math.max(0, deadline - awakeTime(pve.clock)), run, signal)
  onStep?.({text})
  if (signal?.aborted === true) return fail('interrupted', 'interrupted; the script may still be running')
  return (
    end ?? fail('timeout', 'timed out; the script may still be running', {hint: 'Use a longer --timeout next time'})
  )
}

/** Reads the exit code of a script that another command has started. */
function readEnd(
  container: GuestOnNode,
  script: SetupScript,
  runId: string,
  {signal}: WaitOptions,
): ResultAsync<ScriptEnd, Failure> {
  return read(container, script, ['cat', SCRIPT_EXIT_FILE], signal).andThen((end) => {
    const exitCode = recordedExitCode(Buffer.from(end.stdout).toString(), runId)
    if (exitCode !== undefined) return ok({...end, exitCode})
    return fail('conflict', 'the script has no exit code: it is still running, or it was stopped')
  })
}

/** Also works after an interruption, so that the log can still be saved. */
function readLog(container: GuestOnNode, script: SetupScript): ResultAsync<Uint8Array, Failure> {
  return read(container, script, ['tail', '-c', String(LIMITS.setupLogBytes), SCRIPT_LOG]).andThen(
    ({exitCode, stdout}) => (exitCode === 0 ? ok(stdout) : fail('not-found', `cannot read ${SCRIPT_LOG}`)),
  )
}

function read(
  container: GuestOnNode,
  {exec}: SetupScript,
  command: readonly string[],
  signal?: AbortSignal,
): ResultAsync<ScriptEnd, Failure> {
  return new ResultAsync(withTimeLimit(READ_TIMEOUT_MS, (stop) => exec(container, command, {signal: stop}), signal))
}

function scriptFailure({exitCode, stderr}: ScriptEnd, log: Uint8Array, userData: UserData): Failure {
  const lines = lastLines(`${Buffer.from(stderr).toString()}\n${Buffer.from(log).toString()}`)
  const output = lines.map((line) => maskScriptLine(line, userData))
  const shown = output.length === 0 ? '' : `: ${output.join('; ')}`
  return failure('check-failed', `the script failed with exit code ${exitCode}${shown}`, {
    details: {...CANNOT_RESUME, scriptExitCode: exitCode, output},
  })
}
