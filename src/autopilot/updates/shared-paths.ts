import {ok, okAsync, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import type {SharedPath} from '../core/drivers/restorer.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import type {Backup} from '../core/state/catalog-records.js'

/**
 * Returns the paths that a rollback keeps, because other applications write to them. Fails with `refused` if one holds
 * a database of the service, which would then not match the old version.
 * @param backup the pre-update backup; omit it before the update
 */
export function pathsToKeep(
  {drivers}: Autopilot,
  service: ServiceSettings,
  backup?: Backup,
): ResultAsync<readonly SharedPath[], Failure> {
  const found = drivers.source(service).sharedPaths?.(backup)
  if (found === undefined) return okAsync([])
  return found.andThen((shared) => {
    const blocking = shared.find(({database}) => database !== undefined)
    if (blocking === undefined) return ok(shared)

    const reason = `a rollback cannot restore the database ${blocking.database}, because ${blocking.writers.join(', ')} can also write to ${blocking.path}`
    if (backup !== undefined) return fail('refused', reason, {hint: 'Stop the other containers first'})
    return fail('refused', `cannot update ${service.name}: ${reason}`, {
      hint: `Make the other mounts read-only, remove unused containers, or move the database. If it does not belong to ${service.name}, add it to the exclude setting. To update without a backup, set update.backup to false`,
    })
  })
}

/** Names a kept path with the reason, as in `/media, because sonarr can also write to it`. */
export function keptText({path, writers}: SharedPath): string {
  return `${path}, because ${writers.join(', ')} can also write to it`
}
