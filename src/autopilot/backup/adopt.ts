import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Autopilot} from '../core/autopilot.js'
import {targetsOf, withExport, type BackupTarget} from '../core/settings/target.js'
import {refreshTargets} from './verify.js'

/**
 * Confirms that a destination's disk or repository was replaced on purpose, so that the new one can be used. Returns
 * how many backups the new one already has. Fails with `not-supported` for a Proxmox storage, which needs no such
 * confirmation.
 * @param name a destination in `backup.copies`; undefined for the primary one
 */
export function adoptDestination(
  autopilot: Autopilot,
  name: string | undefined,
): ResultAsync<{readonly replicas: number}, Failure> {
  const {catalog, drivers, settings} = autopilot
  const isNamed = ({destination}: BackupTarget): boolean =>
    name === (destination.isPrimary ? undefined : destination.name)
  const targets = withExport(settings)
    .filter(({backup}) => backup)
    .flatMap((service) => targetsOf(settings, service))
  return safeTry(async function* () {
    const adoptable: BackupTarget[] = []
    for (const target of targets.filter((candidate) => isNamed(candidate))) {
      const destination = yield* drivers.destination(target)
      if (destination.adopt === undefined) continue
      if (adoptable.length === 0) yield* destination.adopt()

      adoptable.push(target)
    }

    if (adoptable.length === 0) {
      const destinationName = name ?? 'the primary destination'
      const message = `cannot adopt (start using) ${destinationName}: it is not a backup folder or restic repository`
      return fail('not-supported', message, {
        hint: 'To use a Proxmox storage, select it with backup.storage in the config file',
      })
    }

    await refreshTargets(autopilot.fresh(), adoptable, 0)
    return ok({replicas: adoptable.flatMap((target) => catalog.replicas(target)).length})
  })
}
