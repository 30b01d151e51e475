import type {Clock, Timer, Wait} from './clock.js'
import {errorText, PveError} from './pve-error.js'
import type {TaskRecord} from './state.js'
import type {Store} from './store.js'
import {formatUpid} from './upid.js'

/** The interface for the body of a task. Log lines are written to disk one by one. */
export interface Task {
  readonly upid: string
  readonly node: string
  /** Aborted when the task is stopped; all waits then reject. */
  readonly signal: AbortSignal
  /** Aborted when the task is killed. Its body never continues, not even with a `finally` block. */
  readonly killed: AbortSignal
  log(line: string): void
  /** Logs `WARN: text`, and sets the exit status to `WARNINGS: n`. */
  warn(text: string): void
  /** Simulates work that takes the given time. */
  sleep(seconds: number): Promise<void>
  /** Waits for another request. Unlike `sleep`, this takes a moment even at instant speed. */
  patience(seconds: number): Promise<void>
  /** Resolves when a network client has had the given time: real seconds at any speed, virtual ones on a stepped clock. */
  clientTimeout(seconds: number): Promise<void>
}

export interface TaskStart {
  /** The executing node. */
  readonly node: string
  readonly type: string
  readonly id: number | string
  /** `user@realm` or `user@realm!token`. */
  readonly user: string
}

export type TaskBody = (task: Task) => Promise<void> | void

/**
 * A fault of a task. `fail` and `hang` occur when the body first takes time, so that it cleans up as usual; without any wait,
 * they occur at its end. `unstarted`: the task's process does not start, and the request fails.
 */
export type TaskFault =
  | {readonly kind: 'fail'; readonly text: string}
  | {readonly kind: 'hang'}
  /** Like `fail`, but the body cannot clean up. */
  | {readonly kind: 'kill'}
  | {readonly kind: 'unstarted'; readonly text: string}
  | {readonly kind: 'warn'; readonly text: string}

/** A task takes a guest's migration lock before it does anything, so a fault with such a text leaves no trace. */
const MIGRATION_LOCK = /\/pve-migrate-\d+'|guest migration lock/

interface Running {
  readonly abort: AbortController
  readonly done: Promise<void>
  /** Ends the task like SIGKILL. */
  readonly kill: () => void
  readonly killed: AbortSignal
  /** Timers that the body waits for. */
  readonly timers: Set<Timer>
  readonly fault: TaskFault | undefined
  /** Number of waits of the body so far. */
  waits: number
  /** True if the task's node has lost its power. The body never continues, so it cannot even clean up. */
  dead: boolean
}

/** The tasks of all nodes: starts and stops them, and keeps their results. */
export class Tasks {
  /** Decides for each new task whether it gets a fault. */
  fault: (start: TaskStart) => TaskFault | undefined = () => undefined
  private readonly running = new Map<string, Running>()

  constructor(
    private readonly store: Store,
    private readonly clock: Clock,
  ) {}

  /**
   * Starts a task and returns its UPID. The body starts after the current turn. The exit status is OK, `WARNINGS: n`, or the
   * message that the body throws. The body should leave a valid state at each wait, because it ends there if the node loses its
   * power.
   */
  start(start: TaskStart, body: TaskBody): string {
    const meta = this.store.of('meta').get('world')
    const node = this.store.of('nodes').get(start.node)
    // the node has lost its power while the call was waiting
    if (node?.power === 'off') throw new PveError(596, 'Broken pipe')

    const fault = this.fault(start)
    if (fault?.kind === 'unstarted') throw new PveError(500, fault.text)

    const pid = (meta?.lastPid ?? 1000) + 1
    if (meta) this.store.of('meta').put('world', {...meta, lastPid: pid})

    const starttime = this.clock.now()
    const pstart = Math.max(1, Math.floor((this.clock.nowMs() - (node?.bootedAt ?? 0)) / 10) % 0xf_ff_ff_ff_ff)
    const identity = {
      node: start.node,
      type: start.type,
      id: String(start.id),
      user: start.user,
      pid,
      pstart,
      starttime,
    }
    const upid = formatUpid(identity)
    this.store.of('tasks').put(upid, {...identity, upid})
    this.store.of('taskLogs').put(upid, [])

    const abort = new AbortController()
    const killing = new AbortController()
    let ended!: () => void
    const done = new Promise<void>((resolve) => {
      ended = resolve
    })
    const kill = (): void => {
      this.cutOff(upid, running)
      killing.abort()
      this.recover(start.node)
      ended()
    }

    const running: Running = {
      abort,
      done,
      kill,
      killed: killing.signal,
      timers: new Set(),
      fault,
      dead: false,
      waits: 0,
    }
    this.running.set(upid, running)
    setImmediate(() => {
      if (!running.dead) void this.run(upid, start.node, running, body).finally(ended)
    })
    return upid
  }

  get(upid: string): TaskRecord | undefined {
    return this.store.of('tasks').get(upid)
  }

  log(upid: string): readonly string[] | undefined {
    return this.store.of('taskLogs').get(upid)
  }

  /** True if the task is really running; a task of a failed node only appears to. */
  isRunning(upid: string): boolean {
    return this.running.has(upid)
  }

  /** Stops a running task, like `DELETE …/tasks/{upid}`; does nothing if it has already ended. */
  stop(upid: string): void {
    this.running.get(upid)?.abort.abort(new PveError(500, 'received interrupt'))
  }

  /** Ends a running task without its cleanup, like the SIGKILL that follows five seconds after a stop. */
  kill(upid: string): void {
    this.running.get(upid)?.kill()
  }

  /** Resolves when the task has ended. */
  async ended(upid: string): Promise<void> {
    await this.running.get(upid)?.done
  }

  /** Ends all tasks of a node that has lost its power. They are listed as running until the node is back (`recover`). */
  nodeDied(node: string): void {
    for (const [upid, running] of this.running) if (this.get(upid)?.node === node) this.cutOff(upid, running)
  }

  /**
   * Marks interrupted tasks as ended, of one node or of all: with the status `unexpected status`, without a last line in the log,
   * and with all their locks left behind. This is the state after a power failure.
   */
  recover(node?: string): void {
    for (const task of [...this.store.of('tasks').values()]) {
      if (task.status === undefined && !this.running.has(task.upid) && (node === undefined || task.node === node)) {
        this.store.of('tasks').put(task.upid, {...task, endtime: this.clock.now(), status: 'unexpected status'})
      }
    }
  }

  /** Ends all tasks when the simulator stops. */
  close(): void {
    for (const [upid, running] of this.running) this.cutOff(upid, running)
  }

  private cutOff(upid: string, running: Running): void {
    running.dead = true
    for (const timer of running.timers) timer.cancel()

    this.running.delete(upid)
  }

  private async run(upid: string, node: string, running: Running, body: TaskBody): Promise<void> {
    const {fault} = running
    const {signal} = running.abort
    let warnings = 0
    const log = (text: string): void => {
      if (!running.dead) this.store.append('taskLogs', upid, ...text.split('\n'))
    }

    const task: Task = {
      upid,
      node,
      signal,
      killed: running.killed,
      log,
      warn(text) {
        warnings++
        log(`WARN: ${text}`)
      },
      sleep: (seconds) => this.wait(running, seconds, 'work'),
      patience: (seconds) => this.wait(running, seconds, 'patience'),
      clientTimeout: (seconds) => this.wait(running, seconds, 'client'),
    }
    let status: string
    try {
      signal.throwIfAborted()
      if (fault?.kind === 'warn') task.warn(fault.text)
      if (fault?.kind === 'fail' && MIGRATION_LOCK.test(fault.text)) throw new PveError(500, fault.text)

      await body(task)
      if (fault?.kind === 'kill') running.kill()
      if (fault?.kind === 'hang' && running.waits === 0) await hang(signal)
      if (fault?.kind === 'fail') throw new PveError(500, fault.text)

      status = warnings > 0 ? `WARNINGS: ${warnings}` : 'OK'
      log(warnings > 0 ? `TASK WARNINGS: ${warnings}` : 'TASK OK')
    } catch (error) {
      const text = errorText(error).replace(/\n+$/, '')
      status = text.replaceAll('\n', ' ')
      log(`TASK ERROR: ${text}`)
    }

    if (running.dead) return

    this.running.delete(upid)
    const record = this.get(upid)
    if (record) this.store.of('tasks').put(upid, {...record, endtime: this.clock.now(), status})
  }

  private wait(running: Running, seconds: number, wait: Wait): Promise<void> {
    const {fault, timers} = running
    const {signal} = running.abort
    if (running.waits++ === 0 && fault?.kind === 'fail') return Promise.reject(new PveError(500, fault.text))
    if (running.waits === 1 && fault?.kind === 'hang') return hang(signal)
    if (fault?.kind === 'kill') running.kill()
    return new Promise((resolve, reject) => {
      if (running.dead) return
      if (signal.aborted) {
        reject(signal.reason as Error)
        return
      }

      const abort = (): void => {
        timer.cancel()
        timers.delete(timer)
        reject(signal.reason as Error)
      }

      const timer = this.clock.after(
        seconds,
        () => {
          timers.delete(timer)
          signal.removeEventListener('abort', abort)
          resolve()
        },
        {wait},
      )
      timers.add(timer)
      signal.addEventListener('abort', abort, {once: true})
    })
  }
}

function hang(signal: AbortSignal): Promise<never> {
  return new Promise((_resolve, reject) => {
    if (signal.aborted) reject(signal.reason as Error)

    signal.addEventListener('abort', () => reject(signal.reason as Error), {once: true})
  })
}
