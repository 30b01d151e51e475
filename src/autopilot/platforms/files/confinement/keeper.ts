/** Makes the mounts of a view once, and keeps them for later programs. */

import type {Socket} from 'node:net'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {NEW_NAMESPACE} from '../../../core/programs/no-follow.js'
import {failureOfProgram, type Programs, type Running} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import enterView from './enter-view.sh'
import keepView from './keep-view.sh'
import {CONFINE, UNPROTECTED, type ViewPlan} from './plan.js'
import viewState from './view-state.sh'

/** An unused view ends after this time. A host may take hours to notice that its connection was cut. */
const IDLE_SECONDS = 60
/** Programs tell the keeper at most this often that its view is in use. */
const HEARTBEAT_MS = 15_000
/** How long to wait for a keeper to end. Its host may have stopped answering. */
const CLOSING_MS = 5000
/** The records of keep-view.sh. The host may be hostile, but they only go back to it as arguments. */
const RECORDS = /^(\d+)\0(\d+)\0([^\0]*)\0/
const MAX_OUTPUT_LENGTH = 2 ** 16

const ENTER_VIEW = shellScript([viewState, enterView], {CONFINE, NEW_NAMESPACE})
const KEEP_VIEW = shellScript([viewState, keepView], {IDLE_SECONDS})

/**
 * Returns the command prefix for a view.
 * @param records those of its keeper. Without them, the program makes the mounts for itself.
 */
export function viewPrefix({automounts, folders}: ViewPlan, records: readonly string[] = ['', '', '']): string[] {
  if (folders.length === 0) return []

  const options = automounts.map((point) => `--automount=${point}`)
  return ['sh', '-c', ENTER_VIEW, 'sh', ...records, ...options, ...folders, '--']
}

/** The process on a host that holds a view. It ends with this process, and never keeps it alive. */
export class Keeper {
  hasEnded = false
  private isHeartbeatDue = true

  private constructor(
    private readonly running: Running,
    readonly records: readonly string[],
  ) {
    const {ended, process: child} = running
    void ended.then(() => (this.hasEnded = true))
    child.unref()
    for (const stream of child.stdio) (stream as Partial<Socket> | null)?.unref?.()
  }

  /**
   * Makes a view. Returns undefined if the host cannot enter one, as without nsenter. Fails with `refused` if a folder
   * cannot be protected, and like `Programs.run`.
   */
  static start(
    plan: ViewPlan,
    host: RemoteHost | undefined,
    programs: Programs,
  ): Promise<Result<Keeper | undefined, Failure>> {
    const program = {command: 'sh', args: ['-c', KEEP_VIEW], host, wrapper: viewPrefix(plan)}
    // Ctrl-C ends the keeper only while it starts, because the cleanup needs the view too.
    return programs.cancellable(async (own) => {
      const running = await own.start(program)
      const records = await readRecords(running)
      if (records !== undefined) return ok(new Keeper(running, records))

      const ended = await running.ended
      if (ended.code === UNPROTECTED) {
        return fail('refused', `cannot protect the folders of the containers from links: ${ended.stderr}`, {
          hint: 'Try again. If it fails again, unmount that filesystem, or mount it with the options nosymfollow,nodev',
        })
      }

      const failed = failureOfProgram(program, ended)
      const wasKilled = ended.code === undefined || ended.killedBy !== undefined
      const isCutOff = failed !== undefined && (wasKilled || failed.kind === 'unreachable')
      return isCutOff ? err(failed) : ok(undefined)
    })
  }

  /** Tells the keeper that a program uses its view. */
  heartbeat(): void {
    if (!this.isHeartbeatDue) return

    this.isHeartbeatDue = false
    setTimeout(() => (this.isHeartbeatDue = true), HEARTBEAT_MS).unref()
    this.running.process.stdin.write('\n')
  }

  /** Ends the keeper. Programs that still run keep the view until they end. */
  async close(): Promise<void> {
    const {ended, process: child, stop} = this.running
    child.stdin.end()
    const timer = setTimeout(stop, CLOSING_MS)
    await ended
    clearTimeout(timer)
  }
}

/** Returns undefined if the keeper ends without its records. */
function readRecords({ended, process: child, stop}: Running): Promise<string[] | undefined> {
  let text = ''
  return new Promise((resolve) => {
    child.stdout.setEncoding('utf8').on('data', (piece: string) => {
      text += piece
      const records = RECORDS.exec(text)?.slice(1)
      if (text.length > MAX_OUTPUT_LENGTH) stop()
      else if (records !== undefined) resolve(records)
    })
    void ended.then(() => resolve(undefined))
  })
}
