import {setTimeout as sleep} from 'node:timers/promises'
import {err, ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {withSession} from './connect.js'
import {writersOf} from './containers.js'
import {isNotAccepting} from './database-messages.js'
import type {Database} from './engine.js'
import {checkClosed} from './in-use.js'
import {engineOf, titleOf} from './list.js'
import type {StoredDump} from './manifest.js'
import type {Shell} from './shell.js'

const POLL_MS = 1000
const MAX_POLLS = 120

/**
 * Waits until the server of a restored data directory accepts connections. Returns at once if the service has not
 * started a server there. Fails with `task-failed`, and not with `check-failed`, which would mark the backup as damaged.
 * @param container the container in which the dump was made
 */
export function waitForServer(
  database: Database & {readonly path: string},
  container: StoredDump['container'],
  host: Shell,
  maxPolls = MAX_POLLS,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const dumper = engineOf(database.engine)?.dumper
    const mounting = container === undefined ? [] : yield* writersOf(database.path, host)
    const writers = mounting.filter(({path}) => path === container?.path)
    const isStarted = container === undefined ? (await checkClosed([database], host)).isErr() : writers.length > 0
    if (dumper === undefined || !isStarted) return ok()

    for (let poll = 1; ; poll++) {
      const connected = await withSession(database, dumper, {host, writers}, () => okAsync())
      if (connected.isOk()) return ok()

      const {kind, message} = connected.error
      if (kind === 'interrupted' || kind === 'terminated' || kind === 'unreachable') return err(connected.error)
      if (!isNotAccepting(connected.error)) return ok()
      if (poll >= maxPolls) {
        return fail('task-failed', `${titleOf(database)} is restored, but accepts no connections: ${message}`, {
          hint: "Check the server's log. To restore an earlier backup, use --before",
        })
      }

      await sleep(POLL_MS)
    }
  })
}
