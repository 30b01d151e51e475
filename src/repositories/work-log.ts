import {AsyncLocalStorage} from 'node:async_hooks'
import type {Failure} from '../domain/failure.js'

/** What the server has done for one change. Requests and task waits fill it, so no service has to. */
export interface WorkLog {
  /** The successful writes and tasks, in order: `change backup job nightly`. */
  readonly done: string[]
  /** The descriptions of the tasks whose end was not seen, by UPID. */
  readonly running: Map<string, string>
  readonly failedReads: Failure[]
}

// Parallel changes share one connection and its repositories, so only the async context tells them apart.
const current = new AsyncLocalStorage<WorkLog>()

/** Runs a change with a log of its own. */
export function withWorkLog<T>(change: (log: WorkLog) => T): T {
  const log: WorkLog = {done: [], running: new Map(), failedReads: []}
  return current.run(log, change, log)
}

/** The log of the calling change; undefined outside `withWorkLog`. */
export function workLog(): WorkLog | undefined {
  return current.getStore()
}

/** Logs an accepted write. If the response is a UPID, the work has only begun, and the wait for that task logs it. */
export function logWrite(what: string, response: unknown): void {
  const isTask = typeof response === 'string' && response.startsWith('UPID:')
  if (!isTask) workLog()?.done.push(what)
}

/**
 * True if a failure reports one of the failed reads in the log. Many services quote a cause in a new failure, which
 * keeps its message, but would lose a marker.
 */
export function isCausedByRead(failed: Failure, {failedReads}: WorkLog): boolean {
  return failedReads.some((read) => failed.message.includes(read.message))
}
