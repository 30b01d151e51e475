import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import type {DatabasePlan} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {findDatabases} from '../../platforms/databases/detect.js'
import {planDatabases} from '../../platforms/databases/plan.js'
import {Shell} from '../../platforms/databases/shell.js'
import {kindOf} from '../../platforms/service-kinds.js'

interface DatabaseProposal {
  readonly plans: readonly DatabasePlan[]
  readonly isPaused: boolean
  /** The data folders of the database servers. */
  readonly folders: readonly string[]
}

/**
 * Returns how the databases of a new service would be backed up. `isPaused` is true if a database cannot be dumped, so
 * that the service must be paused during backups. Fails if the service's paths cannot be listed or searched, for
 * example with `not-found` or `unreachable`.
 */
export function proposeDatabases(service: ServiceSettings, programs: Programs): ResultAsync<DatabaseProposal, Failure> {
  const {layout} = kindOf(service)
  const {exclude, host} = service
  if (layout === undefined || layout.hasDiskImages === true) return okAsync({plans: [], isPaused: false, folders: []})
  return safeTry(async function* () {
    const paths = yield* await layout.paths(service, programs)
    const databases = yield* findDatabases({paths, exclude, excludedPaths: [], host}, programs)
    const plans = yield* planDatabases(databases, service, new Shell(programs, host, undefined))
    return ok<DatabaseProposal>({
      plans: plans.map((plan) =>
        plan.needsConsistency ? {name: plan.name, engine: plan.engine, method: 'pause'} : plan,
      ),
      isPaused: plans.some(({needsConsistency}) => needsConsistency),
      folders: compact(databases.filter(({engine}) => engine !== 'sqlite').map(({path}) => path)),
    })
  })
}
