import type {Clock, Timer} from './clock.js'
import {PveError} from './pve-error.js'
import type {Task} from './tasks.js'

interface Waiter {
  readonly shared: boolean
  readonly grant: () => void
}

interface LockState {
  /** Number of holders; more than one only for a shared lock. */
  holders: number
  shared: boolean
  readonly queue: Waiter[]
}

export interface FileLockOptions {
  /** True for a shared lock, which only excludes exclusive ones. */
  readonly shared?: boolean
  /** Maximum time to wait for the lock, in seconds; default 10. */
  readonly timeout?: number
  /** The task that waits for the lock: the wait is logged, and ends if the task is stopped. Absent for synchronous requests. */
  readonly task?: Task
}

const DEFAULT_SECONDS = 10

/**
 * Locks that processes hold on files of their node, e.g. on a guest's configuration (docs/proxmox/tasks.md, "File locks"). They
 * end with the processes, so they are not stored.
 */
export class FileLocks {
  private readonly locks = new Map<string, LockState>()

  constructor(private readonly clock: Clock) {}

  /** Releases all locks, because all processes have ended. */
  clear(): void {
    this.locks.clear()
  }

  isHeld(machine: string, path: string): boolean {
    return this.locks.has(`${machine} ${path}`)
  }

  /**
   * Runs `body` while holding the lock of a file. Waiting callers get the lock in their order.
   * @param machine the node and its boot time, because file locks do not survive a reboot
   * @throws PveError 500 `can't lock file '/var/lock/…' - got timeout`
   */
  async hold<T>(machine: string, path: string, options: FileLockOptions, body: () => Promise<T> | T): Promise<T> {
    const {shared = false, task} = options
    const key = `${machine} ${path}`
    let state = this.locks.get(key)
    if (!state) this.locks.set(key, (state = {holders: 0, shared: false, queue: []}))
    if (mayEnter(state, shared, state.queue.length > 0)) {
      enter(state, shared)
    } else {
      task?.log('trying to acquire lock...')
      await this.wait(state, path, options)
      task?.log(' OK')
    }

    const release = (): void => {
      state.holders--
      for (let next = state.queue[0]; next && mayEnter(state, next.shared, false); next = state.queue[0]) {
        enter(state, next.shared)
        next.grant()
      }

      if (state.holders === 0 && this.locks.get(key) === state) this.locks.delete(key)
    }

    task?.killed.addEventListener('abort', release)
    try {
      return await body()
    } finally {
      task?.killed.removeEventListener('abort', release)
      release()
    }
  }

  private wait(
    state: LockState,
    path: string,
    {shared = false, timeout = DEFAULT_SECONDS, task}: FileLockOptions,
  ): Promise<void> {
    return new Promise((resolve, reject) => {
      const leave = (): void => {
        timer.cancel()
        task?.signal.removeEventListener('abort', abort)
        const index = state.queue.indexOf(waiter)
        if (index !== -1) state.queue.splice(index, 1)
      }

      const waiter: Waiter = {
        shared,
        grant() {
          leave()
          resolve()
        },
      }
      const giveUp = (reason: unknown): void => {
        leave()
        reject(reason as Error)
      }

      const abort = (): void => giveUp(task!.signal.reason)
      const timer: Timer = this.clock.after(
        timeout,
        () => giveUp(new PveError(500, `can't lock file '${path}' - got timeout`)),
        {wait: 'patience'},
      )
      if (task?.signal.aborted) {
        abort()
      } else {
        task?.signal.addEventListener('abort', abort, {once: true})
        state.queue.push(waiter)
      }
    })
  }
}

function mayEnter(state: LockState, shared: boolean, othersWait: boolean): boolean {
  return state.holders === 0 || (shared && state.shared && !othersWait)
}

function enter(state: LockState, shared: boolean): void {
  state.holders++
  state.shared = shared
}
