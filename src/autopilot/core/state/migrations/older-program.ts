import path from 'node:path'
import {ok, type Result} from 'neverthrow'
import {bootId, isAlive} from '../../../../config/process/identity.js'
import {defined} from '../../../../domain/defined.js'
import {fail, type Failure} from '../../../../domain/failure.js'
import {takeDaemonLock} from '../daemon-lock.js'
import type {Row, Sqlite} from '../sqlite.js'

interface Source {
  readonly file: string
  readonly isDaemon?: boolean | undefined
}

/** The processes that run a job or send an alert. They would record their results in tables that are gone. */
const WORKING = 'select holder from locks union select holder from outbox where holder is not null'

/**
 * Checks that no older program works with a database that is not migrated yet. Fails with `locked`, and with the reason
 * `older-daemon` if that program is a daemon. Call it inside the migration's transaction, so that none can begin.
 */
export function checkUnused(sqlite: Sqlite, source: Source): Result<void, Failure> {
  const holders = (sql: string): string[] => (sqlite.prepare(sql).all() as Row[]).map((row) => String(row['holder']))
  const problem = `cannot migrate ${source.file} while an older version of homelab uses it`

  const daemons = holders('select holder from daemons')
  const daemon = processIdOf(daemons)
  if (daemon !== undefined || runsInOtherContainer(daemons, source)) {
    const where = daemon === undefined ? 'in another container' : `process ${daemon}`
    return fail('locked', `${problem} (the daemon, ${where})`, {
      details: {reason: 'older-daemon', ...defined({processId: daemon})},
    })
  }

  const processId = processIdOf(holders(WORKING))
  if (processId === undefined) return ok()
  return fail('locked', `${problem} (a running job, process ${processId})`, {
    hint: 'Try again when that job has finished',
    details: {processId},
  })
}

/** Returns the PID of the first holder that is still running. */
function processIdOf(holders: readonly string[]): number | undefined {
  const alive = holders.find((holder) => isAlive(holder))
  return alive === undefined ? undefined : Number.parseInt(alive, 10)
}

/**
 * The processes of another container look dead, but its lock on the state folder holds. The lock alone proves nothing,
 * because the daemon of another config file may have it.
 */
function runsInOtherContainer(daemons: readonly string[], {file, isDaemon}: Source): boolean {
  if (isDaemon === true || !daemons.some((holder) => holder.endsWith(bootId()))) return false

  const lock = takeDaemonLock(path.dirname(file))
  if (lock === 'held') return true

  lock?.close()
  return false
}
