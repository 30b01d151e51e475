import {stripVTControlCharacters} from 'node:util'
import {err, ok, ResultAsync, safeTry, type Result} from 'neverthrow'
import {networkConditions, OUTPUT_TAIL_BYTES, setupCommand} from '../../domain/create/setup-script.js'
import {fail, failure, type Failure} from '../../domain/failure.js'
import {redactUserData, type UserData} from '../../domain/guest-config/user-data.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {withTimeLimit} from '../../domain/time/time-limit.js'
import {ConfigRepository} from '../../repositories/guest/config.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {WaitService} from '../guest/wait.js'
import {shellObstacle, withSshHint, type NodeShell} from '../node/node-shell.js'
import {retryIfLocked, retryIfLost} from '../operation/repeat.js'
import {checkDeadline, type WaitOptions} from '../operation/wait-options.js'
import {CANNOT_RESUME, notesWithState, stateOf} from './first-boot.js'

const SHOWN_LINES = 10

interface ScriptEnd {
  readonly exitCode: number
  readonly stdout: Uint8Array
  readonly stderr: Uint8Array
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
    input: Uint8Array,
    signal: AbortSignal,
  ) => ResultAsync<ScriptEnd, Failure>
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
 * Waits for the network of a started container, and runs its script at most once. Fails with `check-failed` if the
 * script does, with `conflict` if another command has started it, and with `timeout`, `interrupted` or `unreachable`.
 */
export function runSetupScript(
  pve: Pve,
  container: GuestOnNode,
  script: SetupScript,
  options: WaitOptions,
): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(container)
    if (stateOf(container, config) === 'done') return ok()
    const conditions = networkConditions(config)
    if (conditions.length > 0)
      yield* await pve.service(WaitService).wait(container, {conditions, any: false, startedByUs: true}, options)
    // The container may be on another node than planned.
    yield* checkScriptRoute(script, container.node)
    const late = checkDeadline(options, pve.clock, guestLabel(container))
    if (late !== undefined) return err(late)

    // The script counts as failed until it has succeeded, because this process may be killed while it runs.
    yield* retryIfLocked(() => recordState(pve, container, 'failed'))
    const outcome = await execute(pve, container, script, options)
    yield* outcome.mapErr((failed) => ({...failed, details: {...failed.details, ...CANNOT_RESUME}}))
    return retryIfLocked(() => retryIfLost(() => recordState(pve, container, 'done')))
  })
}

/** The digest lets only one of several simultaneous commands start the script. */
function recordState(pve: Pve, container: GuestOnNode, state: 'done' | 'failed'): ResultAsync<unknown, Failure> {
  return safeTry(async function* () {
    const config = yield* pve.repository(GuestRepository).config(container)
    if (state === 'failed' && stateOf(container, config) !== 'pending')
      return fail('conflict', 'another command has already started the script')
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
  {deadline, onStep, signal}: WaitOptions,
): Promise<Result<void, Failure>> {
  onStep?.({text: `running the script in ${guestLabel(container)}`})
  const input = Buffer.from(userData.content.reveal())
  const run = async (stop: AbortSignal) => {
    const ended = stop.aborted ? undefined : await exec(container, setupCommand(input.length), input, stop)
    return stop.aborted ? undefined : ended
  }

  const end = await withTimeLimit(Math.max(0, deadline - pve.clock.now()), run, signal)
  if (signal?.aborted === true) return fail('interrupted', 'interrupted; the script may still be running')
  if (end === undefined)
    return fail('timeout', 'timed out; the script may still be running', {hint: 'Use a longer --timeout next time'})
  return end.andThen((ended) => (ended.exitCode === 0 ? ok() : err(scriptFailure(ended, userData))))
}

function scriptFailure({exitCode, stderr, stdout}: ScriptEnd, userData: UserData): Failure {
  const tail = Buffer.from(stdout).toString()
  // A secret that was cut in two would not be recognized.
  const wholeWords = stdout.length < OUTPUT_TAIL_BYTES ? tail : tail.replace(/^\S+/, '')
  const text = stripVTControlCharacters(`${Buffer.from(stderr).toString()}\n${wholeWords}`)
  const lines = trimmedLines(text.replaceAll(/[^\P{Cc}\n]/gu, ' ')).slice(-SHOWN_LINES)
  const output = trimmedLines(redactUserData(lines.join('\n'), userData))
  const shown = output.length === 0 ? '' : `: ${output.join('; ')}`
  return failure('check-failed', `the script failed with exit code ${exitCode}${shown}`, {
    details: {scriptExitCode: exitCode, output},
  })
}
