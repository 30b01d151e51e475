import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, failAsync, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {startTimeout} from '../../domain/time/time-limit.js'
import type {WaitingConsole} from '../../repositories/guest/console.js'
import {Service} from '../service.js'
import {ConsoleService, type ConsoleStreams} from './console.js'
import {TypedScript, type ScriptResult} from './typed-script.js'

interface ScriptOptions {
  /** Real time from the opening of the console to the end of the script. */
  readonly timeoutMs: number
  readonly signal: AbortSignal
}

const CTRL_C = '\u0003'
const GREETING_PAUSE_MS = 1000
/** Ctrl-C is not pressed at once, because it would kill a console that is still starting. */
const GREETINGS_PER_INTERRUPT = 5

/**
 * Runs scripts as root in containers with `cmode=shell`, through their console. All clients of a console share one shell, which
 * outlives their connections. Use this only on containers that nobody else works in, and pass no secrets.
 */
export class ContainerShellService extends Service {
  private readonly consoles = this.pve.service(ConsoleService)
  private readonly lastRuns = new Map<number, Promise<unknown>>()

  /**
   * Runs a POSIX script of less than 128 KiB with empty input. Scripts for the same container run one after the other.
   * @returns `not-supported` if the console is no shell, does not connect in time, or rejects the login, as older nodes do with tokens; `permission` without
   *   `VM.Console`; `timeout`; `interrupted`; `unreachable` if the console ends early
   */
  run(guest: Guest, script: string, options: ScriptOptions): ResultAsync<ScriptResult, Failure> {
    const previous = this.lastRuns.get(guest.vmid) ?? Promise.resolve()
    const result = previous.then(() =>
      this.open(guest).andThen((waiting) => new ResultAsync(this.runSession(waiting, script, options))),
    )
    this.lastRuns.set(guest.vmid, result)
    return new ResultAsync(result)
  }

  private open(guest: Guest): ResultAsync<WaitingConsole, Failure> {
    return this.guests.config(guest, {current: true}).andThen((config) =>
      config['cmode'] === 'shell'
        ? this.consoles.openGuest(guest)
        : failAsync('not-supported', `the console of ${guestLabel(guest)} is not a shell`, {
            hint: 'Set cmode=shell and restart the container, or use SSH',
          }),
    )
  }

  private async runSession(
    waiting: WaitingConsole,
    script: string,
    {signal, timeoutMs}: ScriptOptions,
  ): Promise<Result<ScriptResult, Failure>> {
    const dialogue = new TypedScript(script)
    const end = new AbortController()
    const cancel = startTimeout(timeoutMs, () => end.abort())
    const connection = {isOpen: false}
    const streams = streamsFor(dialogue, connection, () => end.abort())
    const request = {escape: undefined, lingerMs: 0, signal: AbortSignal.any([signal, end.signal])}
    const session = await this.consoles.attach(waiting, streams, request)
    cancel()

    const {what} = waiting
    if (dialogue.result) return ok(dialogue.result)
    if (signal.aborted) return fail('interrupted', `the command in ${what} was interrupted`)
    if (end.signal.aborted && !connection.isOpen) {
      return fail('not-supported', `cannot connect to ${what}`, {
        hint: 'If there is a reverse proxy in front of Proxmox VE, let it pass WebSocket connections',
      })
    }

    if (end.signal.aborted) {
      const problem = dialogue.hasAnswered ? `the command in ${what} did not end` : `no shell answered in ${what}`
      return fail('timeout', `${problem} within ${Math.ceil(timeoutMs / 1000)} s`)
    }

    if (session.isOk()) return fail('unreachable', `${what} closed before the command ended`)

    const {error} = session
    return err(error.details?.reason === 'ticket-refused' ? {...error, kind: 'not-supported'} : error)
  }
}

/** Connects a dialogue to a console in the place of the user's terminal. */
function streamsFor(dialogue: TypedScript, connection: {isOpen: boolean}, onResult: () => void): ConsoleStreams {
  const nothing = (): void => {}
  let type: (keys: string) => void = nothing
  return {
    begin() {
      connection.isOpen = true
      return nothing
    },
    onResize: () => nothing,
    size: () => undefined,
    onInput(take) {
      // The session itself reports a lost connection.
      type = (keys) => void take(Buffer.from(keys)).catch(nothing)
      // A starting console discards input, and an earlier script may still occupy the shell.
      let attempts = 0
      const greet = (): void => {
        if (!dialogue.hasAnswered) type(++attempts % GREETINGS_PER_INTERRUPT === 0 ? CTRL_C : dialogue.greeting)
      }

      const timer = setInterval(greet, GREETING_PAUSE_MS)
      greet()
      return () => {
        clearInterval(timer)
        if (dialogue.hasAnswered && !dialogue.result) type(CTRL_C)

        type = nothing
      }
    },
    write(bytes) {
      const line = dialogue.receive(bytes)
      if (line !== undefined) type(line)
      if (dialogue.result) onResult()
      return undefined
    },
  }
}
