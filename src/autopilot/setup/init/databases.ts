import {okAsync, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import type {DatabasePlan} from '../../core/settings/database.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {findDatabases} from '../../platforms/databases/detect.js'
import {planDatabases} from '../../platforms/databases/plan.js'
import {Shell} from '../../platforms/databases/shell.js'
import {kindOf} from '../../platforms/service-kinds.js'

/**
 * Returns how the databases of a new service would be backed up. `isPaused` is true if a database cannot be dumped, so
 * that the service must be paused during backups. Fails if the service's paths cannot be listed or searched, for
 * example with `not-found` or `unreachable`.
 */
export function proposeDatabases(
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<{readonly plans: readonly DatabasePlan[]; readonly isPaused: boolean}, Failure> {
  const {layout} = kindOf(service)
  const {exclude, host} = service
  if (layout === undefined || layout.hasDiskImages === true) return okAsync({plans: [], isPaused: false})
  return new ResultAsync(layout.paths(service, programs))
    .andThen((paths) => findDatabases({paths, exclude, excludedPaths: [], host}, programs))
    .andThen((databases) => planDatabases(databases, service, new Shell(programs, host, undefined)))
    .map((plans) => ({
      plans: plans.map((plan) =>
        plan.needsConsistency ? {name: plan.name, engine: plan.engine, method: 'pause'} : plan,
      ),
      isPaused: plans.some(({needsConsistency}) => needsConsistency),
    }))
}
