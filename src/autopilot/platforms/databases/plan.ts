import {ok, okAsync, safeTry, type Err, type Result, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {DatabasePlan} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {readActivity, type Activity} from './activity.js'
import {withSession} from './connect.js'
import {writersOf} from './containers.js'
import type {Database} from './engine.js'
import {checkClosed} from './in-use.js'
import {interruptionOf} from './interruption.js'
import {engineOf, titleOf} from './list.js'
import {needsConsistency, remedyFor} from './outcome.js'
import type {Shell} from './shell.js'

/**
 * Predicts the method (dump, copy, pause and so on) that a backup would use for each database. Logs in to database
 * servers, but changes nothing. Passes on the failures of `Shell.run`.
 */
export function planDatabases(
  databases: readonly Database[],
  service: ServiceSettings,
  host: Shell,
): ResultAsync<DatabasePlan[], Failure> {
  return safeTry(async function* () {
    const activityOf = yield* readActivity(databases, host)
    const plans: DatabasePlan[] = []
    for (const database of databases) plans.push(yield* planOf(database, activityOf(database), service, host))
    return ok(plans)
  })
}

function planOf(
  database: Database,
  {isIdle}: Activity,
  service: ServiceSettings,
  host: Shell,
): ResultAsync<DatabasePlan, Failure> {
  const {engine, path} = database
  const named = {name: titleOf(database), engine}
  const dumper = engineOf(engine)?.dumper
  if (dumper === undefined) return okAsync({...named, method: 'copy'})
  return safeTry(async function* (): AsyncGenerator<Err<never, Failure>, Result<DatabasePlan, Failure>> {
    const writers = path === undefined ? [] : yield* writersOf(path, host)
    const login = await withSession(database, dumper, {host, writers}, ({containerName}) => okAsync(containerName))
    if (login.isOk()) return ok({...named, method: 'dump', ...defined({container: login.value})})
    if (path !== undefined && isIdle) return ok({...named, method: 'files'})

    const interruption = path === undefined ? undefined : interruptionOf(service, writers)
    if (interruption !== undefined) return ok({...named, method: interruption.consistency})

    // If no database server uses this data directory, it belongs to a stopped server or is an old copy. Its files can
    // then be backed up as they are, unless another process has them open.
    const isStopped = path !== undefined && writers.length === 0
    if (isStopped && (await checkClosed([database], host)).isOk()) return ok({...named, method: 'files'})
    return ok({
      ...named,
      method: 'files',
      problem: `the database cannot be dumped: ${login.error.message}`,
      remedy: remedyFor(service, writers, login.error),
      ...(path !== undefined && needsConsistency(service, writers) && {needsConsistency: true}),
    })
  })
}
