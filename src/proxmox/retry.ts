import {LOCK_ATTEMPTS} from '../domain/task/locks.js'
import {isRejectedByProxy, LOCK_TIMEOUT, TASK_NOT_STARTED, type Method, type RequestProblem} from './request-error.js'

const NO_RETRY = 0
const ATTEMPTS = 3
/** Maximum number of attempts if a task's worker process does not start. On a busy node, one in ten starts fails. */
const START_ATTEMPTS = 6
const FIRST_PAUSE_MS = 250
/**
 * Maximum number of attempts while a server restarts. For a few seconds it refuses connections, or its reverse proxy
 * responds with 502.
 */
const RESTART_ATTEMPTS = 6
/** Longest `Retry-After` delay to honor. A longer delay is reported as a failure. */
const MAX_RETRY_AFTER_SECONDS = 30

/**
 * Statuses for a failed forward to another node. A retry is worthwhile if the error came quickly (docs/proxmox/api.md,
 * "Status codes").
 */
const PROXY_STATUSES = new Set([595, 596, 599])
const QUICK_MS = 5000

interface RetryFacts {
  readonly repeatable: boolean
  readonly resendable: boolean
  readonly restartable: boolean
  readonly seen: boolean
  readonly attempt: number
  readonly tookMs: number
  readonly random: number
}

/**
 * Returns how long to wait before a request is repeated. Repeatable requests are sent again after all temporary problems, such as
 * a lost connection or an error of a proxy. Other requests are repeated only if the server has certainly done nothing: no
 * connection was established, a proxy refused the request, its task did not start, or it did not get a lock.
 * @param repeatable a GET request, or another one that can be sent twice without harm
 * @param resendable the body of the request can be read twice
 * @param restartable the request leaves nothing behind if its task does not start or it does not get a lock
 * @param seen the server has answered before
 * @param attempt number of attempts so far
 * @param tookMs duration of the last attempt
 * @param random 0..1, so that many clients do not repeat their requests at the same time
 * @returns milliseconds to wait, or undefined to give up
 */
export function retryPause(problem: RequestProblem, facts: RetryFacts): number | undefined {
  if (facts.attempt >= maxAttempts(problem, facts)) return undefined

  const pause = FIRST_PAUSE_MS * 2 ** (facts.attempt - 1) * (0.5 + facts.random / 2)
  return problem.kind === 'proxy' ? Math.max(pause, (problem.retryAfterSeconds ?? 0) * 1000) : pause
}

function maxAttempts(problem: RequestProblem, facts: RetryFacts): number {
  if (problem.kind === 'proxy') return mayRetryProxy(problem, facts) ? RESTART_ATTEMPTS : NO_RETRY

  const refusal = problem.kind === 'status' && problem.status === 500 ? problem.text : ''
  const mayRestart = facts.restartable && facts.resendable
  if (TASK_NOT_STARTED.test(refusal)) return mayRestart ? START_ATTEMPTS : NO_RETRY
  if (LOCK_TIMEOUT.test(refusal)) return mayRestart ? LOCK_ATTEMPTS : NO_RETRY

  if (!isTemporary(problem, facts)) return NO_RETRY
  return facts.seen && problem.kind === 'not-connected' ? RESTART_ATTEMPTS : ATTEMPTS
}

function mayRetryProxy(problem: Extract<RequestProblem, {kind: 'proxy'}>, facts: RetryFacts): boolean {
  const {retryAfterSeconds = 0, status} = problem
  const isSafe = facts.repeatable || (facts.resendable && isRejectedByProxy(problem))
  return isSafe && status !== 413 && facts.tookMs < QUICK_MS && retryAfterSeconds <= MAX_RETRY_AFTER_SECONDS
}

/**
 * True if a request locks guests before its task starts. Creating or restoring a guest locks its VMID, and cloning a container
 * also locks the source. If the task does not start, the locks remain, so that repeating the request would fail.
 */
export function locksFirst(method: Method, path: string): boolean {
  return method === 'post' && /^\/nodes\/[^/]+\/(?:qemu|lxc|lxc\/\d+\/clone)$/.test(path)
}

/** True if a request to a storage timed out. If a share hangs, each repetition blocks another API worker of the node. */
export function mayHaveBlocked(path: string, problem: RequestProblem): boolean {
  const isTimeout =
    (problem.kind === 'lost' && problem.reason === 'timeout') ||
    (problem.kind === 'status' && problem.status === 596 && problem.text.includes('timed out'))
  return isTimeout && /^\/nodes\/[^/]+\/(?:storage(?:\/|$)|vzdump\/extractconfig$)/.test(path)
}

function isTemporary(problem: RequestProblem, {attempt, repeatable, resendable, tookMs}: RetryFacts): boolean {
  switch (problem.kind) {
    case 'not-connected':
      return (
        problem.reason === 'refused' ||
        problem.reason === 'reset' ||
        problem.reason === 'closed' ||
        problem.code === 'EAI_AGAIN' ||
        // This is how HTTPS_PROXY reports a refused connection.
        (/^HTTP_50[023]$/.test(problem.code ?? '') && tookMs < QUICK_MS)
      )

    case 'lost':
      // Retry a timeout only once: that shows whether the endpoint is still up.
      return repeatable && (problem.reason === 'reset' || attempt === 1)

    case 'status':
      // A busy node drops a request after about ten seconds. A timeout differs: its worker may still be blocked.
      if (repeatable && problem.status === 596 && problem.text === 'Broken pipe' && attempt === 1) return true
      // 595 means that the other node accepted no connection, so it did not get the request.
      return (
        (repeatable || (resendable && problem.status === 595)) &&
        PROXY_STATUSES.has(problem.status) &&
        tookMs < QUICK_MS
      )
    default:
      return false
  }
}
