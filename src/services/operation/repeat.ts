import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {wasChangeMade, type Failure} from '../../domain/failure.js'
import {LOCK_ATTEMPTS} from '../../domain/task/locks.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import type {Moment} from '../../domain/time/moment.js'
import {isLockTimeout, isVmidTaken} from '../../repositories/failure.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'

const LOST_TASK_POLLS = 3
/** Allowed clock skew between nodes. A task that started more than this before our request is not ours. */
const MAX_CLOCK_SKEW_MS = 5000

/** How to recognize the task that a request starts. */
export interface ExpectedTask {
  /** The node that runs the task. */
  readonly node: string
  /** `qmclone`, `vzdestroy`, …; any type if absent. */
  readonly type?: string
  readonly vmid?: number
  /** UPIDs of older tasks. */
  readonly known?: ReadonlySet<string>
  /** Decides from the log or the summary whether a task is the expected one; if absent, every task matches. */
  readonly isOurs?: (log: readonly string[], task: TaskSummary) => PromiseLike<boolean> | boolean
}

interface StartOptions {
  readonly signal?: AbortSignal | undefined
  /** Returns whether the request may be retried. Default: always. */
  readonly mayRepeat?: () => PromiseLike<boolean>
}

/**
 * Sends a request that starts a task, and returns the UPID. If the response is lost, searches for the task, and retries
 * only if there is none. The server must refuse a duplicate request.
 * Fails with the failure of `send`. That is `outcome-unknown` if the response was lost and no task was found.
 */
export async function startTask<T = string>(
  pve: Pve,
  task: ExpectedTask,
  send: () => PromiseLike<Result<T, Failure>>,
  options: StartOptions = {},
): Promise<Result<T | string, Failure>> {
  const sinceMs = pve.clock.now()
  const first = await send()
  return first.isOk() ? first : recoverTask(pve, task, send, {failed: first.error, sinceMs}, options)
}

/** The second half of `startTask`, for a request that was sent at `sinceMs` and has failed. */
export async function recoverTask<T = string>(
  pve: Pve,
  task: ExpectedTask,
  send: () => PromiseLike<Result<T, Failure>>,
  {failed, sinceMs}: {readonly failed: Failure; readonly sinceMs: number},
  {mayRepeat, signal}: StartOptions,
): Promise<Result<T | string, Failure>> {
  if (failed.kind !== 'outcome-unknown') return err(failed)

  const found = await findLostTask(pve, task, sinceMs, signal)
  if (found !== undefined) return ok(found)
  if (mayRepeat !== undefined && !(await mayRepeat())) return err(failed)

  const second = await send()
  if (second.isOk()) return second

  // The first request may have arrived late and caused the retry to be refused.
  const late = await findLostTask(pve, task, sinceMs, signal)
  if (late !== undefined) return ok(late)
  if (isVmidTaken(second.error)) return second

  const filter = task.type === undefined ? [] : ['--type', task.type]
  return err({
    ...failed,
    hint: prose`To check for the task: ${homelab`proxmox task list --node ${task.node} ${filter}`}`,
  })
}

/**
 * Finds the UPID of a task that may have been started; undefined if there is none. Checks several times, because the lost request
 * may still arrive.
 * @param sinceMs when the request was sent, in ms since 1970 by our clock
 */
export async function findLostTask(
  pve: Pve,
  expected: ExpectedTask,
  sinceMs: number,
  signal?: AbortSignal,
): Promise<string | undefined> {
  const {isOurs, known} = expected
  const tasks = pve.repository(TaskRepository)
  for (let attempt = 0; attempt < LOST_TASK_POLLS; attempt++) {
    await pve.clock.sleep(500 * 2 ** attempt, signal)
    for (const task of await tasksSince(pve, expected, {agoMs: pve.clock.now() - sinceMs}).unwrapOr([])) {
      const upid = parseUpid(task.upid)
      if (upid === undefined || known?.has(task.upid) === true) continue
      if (isOurs === undefined || (await isOurs((await tasks.log(upid)).unwrapOr([]), task))) return task.upid
    }
  }

  return undefined
}

/** The tasks that a request may have started, newest first. Other clients may have started them too. */
export function tasksSince(
  pve: Pve,
  {node, type, vmid}: ExpectedTask,
  sent: Moment,
): ResultAsync<TaskSummary[], Failure> {
  const since =
    'at' in sent ? {at: new Date(sent.at.getTime() - MAX_CLOCK_SKEW_MS)} : {agoMs: sent.agoMs + MAX_CLOCK_SKEW_MS}
  return pve.repository(TaskRepository).list(node, {...defined({type, vmid}), since})
}

/** UPIDs of the guest's earlier tasks of one type, for `ExpectedTask.known`. */
export async function knownTasks(
  pve: Pve,
  {node, type, vmid}: Pick<ExpectedTask, 'node' | 'type' | 'vmid'>,
): Promise<ReadonlySet<string>> {
  const listed = await pve
    .repository(TaskRepository)
    .list(node, {...(type !== undefined && {type}), ...(vmid !== undefined && {vmid})})
  return new Set(listed.unwrapOr([]).map(({upid}) => upid))
}

/**
 * Sends a request again if the response is lost; only for requests that can safely be repeated. If the second one is refused, the
 * first failure is returned, because the first request may have been carried out.
 */
export function retryIfLost<T>(send: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
  return send().orElse((lost) => (lost.kind === 'outcome-unknown' ? send().orElse(() => err(lost)) : err(lost)))
}

/**
 * Repeats a task that got no lock, up to `LOCK_ATTEMPTS` runs in all. Fails with the failure of the last run.
 * @param mayRepeat narrows the rule for a task that can also time out on a lock halfway through its work
 */
export function retryIfLocked<T>(
  run: () => PromiseLike<Result<T, Failure>>,
  mayRepeat: (failed: Failure) => boolean = () => true,
): ResultAsync<T, Failure> {
  const runAll = async (): Promise<Result<T, Failure>> => {
    for (let attempt = 1; ; attempt++) {
      const result = await run()
      const isLocked = result.isErr() && gotNoLock(result.error) && mayRepeat(result.error)
      if (!isLocked || attempt === LOCK_ATTEMPTS) return result
    }
  }

  return new ResultAsync(runAll())
}

/**
 * True if a task could not get a lock. The connection already retries requests that fail on a lock, but tasks lock the
 * guest later.
 */
function gotNoLock(failed: Failure): boolean {
  return isLockTimeout(failed) && failed.upid !== undefined && !wasChangeMade(failed)
}
