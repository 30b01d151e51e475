import fs from 'node:fs'
import path from 'node:path'
import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {fail, type Failure} from '../domain/failure.js'
import {awakeTime, systemClock} from '../domain/time/clock.js'
import {until} from '../domain/time/until.js'

/** Age in ms after which a lock counts as abandoned by a dead process. Writing takes only milliseconds. */
const STALE_MS = 10_000
const RETRY_MS = 15
const GIVE_UP_MS = 20_000

/**
 * Runs a function while holding a lock file. Waits until the lock is free, and replaces locks of dead processes. Fails
 * with `locked` if the wait times out, with `config-invalid` if the lock cannot be created, or with the function's
 * failure.
 */
export function withFileLock<T>(lock: string, work: () => Promise<Result<T, Failure>>): ResultAsync<T, Failure> {
  return new ResultAsync(
    (async () => {
      const acquired = await until(
        async () => {
          const acquired = acquire(lock)
          if (acquired.isErr() || acquired.value) return acquired

          breakStale(lock)
          return undefined
        },
        {
          clock: systemClock,
          deadline: awakeTime(systemClock) + GIVE_UP_MS,
          pauseMs: () => RETRY_MS + Math.random() * RETRY_MS,
          late: () =>
            fail('locked', `${lock} is locked by another process`, {
              hint: `if no other process is running, delete ${lock}`,
            }),
        },
      )
      if (acquired.isErr()) return err(acquired.error)

      try {
        return await work()
      } finally {
        fs.rmSync(lock, {force: true})
      }
    })(),
  )
}

/** Tries to create the lock file. Returns false if another process holds the lock. */
function acquire(lock: string): Result<boolean, Failure> {
  try {
    fs.closeSync(fs.openSync(lock, 'wx', 0o600))
    return ok(true)
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code ?? 'unknown error'
    if (code === 'EEXIST') return ok(false)
    return fail('config-invalid', `cannot create ${lock} (${code})`, {
      hint: `check the permissions of ${path.dirname(lock)}`,
    })
  }
}

/** Renames a stale lock, so that only one process removes it and new locks are not affected. */
function breakStale(lock: string): void {
  const stats = fs.statSync(lock, {throwIfNoEntry: false})
  if (stats === undefined || Date.now() - stats.mtimeMs < STALE_MS) return

  const aside = `${lock}.${stats.ino}.stale`
  try {
    fs.renameSync(lock, aside)
    // Another process may have replaced the lock after it was checked. In this case, the new lock is put back.
    if (fs.statSync(aside).ino !== stats.ino) fs.linkSync(aside, lock)

    fs.rmSync(aside, {force: true})
  } catch {
    // Another process has already removed the stale lock.
  }
}
