import type {Interfaces} from '@oclif/core'
import type {Failure} from '../../domain/failure.js'
import type {Prose} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import type {WaitOptions} from '../../services/operation/wait-options.js'
import type {alwaysWaitFlags} from '../flags.js'
import type {Hints} from '../output/hints.js'
import type {Runtime} from '../process/runtime.js'
import type {Interruption} from './interruption.js'
import type {Progress} from './progress.js'

/** Default for `--timeout`. */
export const DEFAULT_TIMEOUT_MS = 30 * 60 * 1000

export type WaitFlagValues = Partial<Interfaces.InferredFlags<typeof alwaysWaitFlags>>

export function waitOptionsFrom(
  flags: WaitFlagValues,
  {
    runtime,
    interruption,
    progress,
    connection,
    hints,
    onWarning,
  }: {
    readonly runtime: Runtime
    readonly interruption: Interruption
    readonly progress: Progress
    readonly connection: ConnectionNotes
    readonly hints: Hints
    readonly onWarning: (text: Prose) => void
  },
): WaitOptions {
  let running: string | undefined
  return {
    deadline: awakeTime(runtime) + (flags.timeout ?? DEFAULT_TIMEOUT_MS),
    ...(flags['poll-interval'] !== undefined && {pollIntervalMs: flags['poll-interval']}),
    signal: interruption.signal,
    onCritical: (left) => interruption.enterCritical(hints.adapt(left)),
    onStep: ({text, fraction, detail}) => progress.update(text, fraction, detail),
    stepsOnly: !runtime.stderr.isTTY,
    onWarning,
    onNote: (text) => progress.note(hints.adapt(text)),
    onAnswer: (wait, lost) => connection.notify(wait, lost),
    onTask(upid) {
      if (upid !== undefined) interruption.started(upid)
      else if (running !== undefined) interruption.ended(running)

      running = upid
    },
  }
}

/** Reports a lost connection and its recovery once, however many requests are affected. */
export class ConnectionNotes {
  private readonly unanswered = new Set<string | symbol>()
  /** The message for the next reply; set while the connection is reported as lost. */
  private recovery: string | undefined

  constructor(private readonly say: (text: string) => void) {}

  /**
   * Reports a change of the connection state.
   * @param lost the failure, or undefined after a reply
   */
  notify(wait: string, lost: Failure | undefined): void {
    if (lost === undefined) this.answered(wait)
    else this.missing(wait, `connection lost, reconnecting: ${lost.message}`, 'connection restored')
  }

  /**
   * Reports a slow request.
   * @returns a function to call when the request ends
   */
  slow(seconds: number): (answered: boolean) => void {
    const request = Symbol('request')
    this.missing(
      request,
      `no response from the server for ${seconds} seconds, still waiting`,
      'the server is responding again',
    )
    return (answered) => {
      if (answered) this.answered(request)
      else this.unanswered.delete(request)
    }
  }

  private missing(what: string | symbol, text: string, recovery: string): void {
    this.unanswered.add(what)
    if (this.recovery !== undefined) return

    this.recovery = recovery
    this.say(text)
  }

  private answered(what: string | symbol): void {
    this.unanswered.delete(what)
    if (this.recovery === undefined || this.unanswered.size > 0) return

    this.say(this.recovery)
    this.recovery = undefined
  }
}
