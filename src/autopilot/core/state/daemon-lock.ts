import path from 'node:path'
import {DatabaseSync} from 'node:sqlite'
import {errorText, type Sqlite} from './sqlite.js'

/**
 * Takes the daemon's lock on a state folder, until the returned connection is closed. Returns `held` if a daemon has the
 * lock, and undefined if the lock file cannot be created.
 */
export function takeDaemonLock(folder: string): Sqlite | 'held' | undefined {
  let lock: Sqlite | undefined
  try {
    // Node.js has no file locks. SQLite holds one for as long as a write transaction is open.
    lock = new DatabaseSync(path.join(folder, 'daemon.lock'))
    lock.exec('pragma journal_mode = memory; begin immediate')
    return lock
  } catch (error) {
    lock?.close()
    return errorText(error).includes('database is locked') ? 'held' : undefined
  }
}
