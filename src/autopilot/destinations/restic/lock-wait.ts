import {failure, type Failure} from '../../../domain/failure.js'

export const FIRST_PAUSE_MS = 2000
/** Each try is a login, and a server on the internet may ban an address that logs in too often. */
const MAX_PAUSE_MS = 60_000
/** `restic unlock` is a login too. It can remove the lock of another machine only after 30 minutes anyway. */
const UNLOCK_INTERVAL_MS = 5 * 60_000

/** What to do between two tries on a locked repository. */
interface LockRetry {
  /** True if stale locks are to be removed before the pause. */
  readonly unlocks: boolean
  readonly pauseMs: number
}

/** Yields the retries for a locked repository. The pauses double up to a minute, and add up to `maxWaitMs`. */
export function* lockRetries(maxWaitMs: number): Generator<LockRetry, undefined> {
  let waitedMs = 0
  let nextUnlockMs = 0
  for (let pauseMs = FIRST_PAUSE_MS; waitedMs < maxWaitMs; pauseMs = Math.min(2 * pauseMs, MAX_PAUSE_MS)) {
    const unlocks = waitedMs >= nextUnlockMs
    if (unlocks) nextUnlockMs = waitedMs + UNLOCK_INTERVAL_MS

    yield {unlocks, pauseMs: Math.min(pauseMs, maxWaitMs - waitedMs)}
    waitedMs += pauseMs
  }
}

/** Returns the failure of a write to a repository with an unreadable lock file, which plain `restic unlock` keeps. */
export function brokenLock(repository: string): Failure {
  const remedy = 'run `restic unlock --remove-all` on it'
  return failure('task-failed', `${repository} has a broken lock file, so nothing can be written until you ${remedy}`, {
    hint: 'Make sure first that no other restic uses the repository. Its backups can still be restored',
  })
}
