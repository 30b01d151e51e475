import {ok, type Result} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import {fail, type Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {shortBackupId} from '../../backup/catalog/selection.js'
import {removedService, type OwnBackups} from '../../backup/removed.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isInCluster} from '../../core/settings/target.js'
import type {Entry} from './find.js'

/** Returns the service whose backups `--delete-backups` deletes. Fails with `usage` or `not-supported`. */
export function serviceToDelete({name, service}: Entry, isDeployed: boolean): Result<ServiceSettings, Failure> {
  if (service === undefined) return fail('usage', '--delete-backups works only with a folder or another service')
  if (isInCluster(service)) {
    return fail('not-supported', `cannot delete the backups of ${name}, because it is a Proxmox guest`, {
      hint: prose`Omit --delete-backups, and use ${homelab`proxmox backup delete`}`,
    })
  }

  if (isDeployed) {
    return fail('not-supported', 'cannot delete the backups of a deployed autopilot', {
      hint: 'Omit --delete-backups, or add --local to delete those that this machine can reach',
    })
  }

  return ok({...removedService(name), ...defined({storedAs: service.storedAs})})
}

/**
 * Forgets a service if all its backups are deleted, and otherwise returns sentences about the remaining ones.
 * @param name the name under which the backups are stored
 */
export function finishDeletion({catalog}: Autopilot, name: string, done: readonly OwnBackups[]): Prose[] {
  if (done.some(({obstacle}) => obstacle !== undefined)) {
    return [prose`To try again: ${homelab`autopilot remove ${name} --delete-backups`}`]
  }

  if (catalog.hasReplicas(name)) {
    return ['More backups may remain on a disk that you swapped, or at a destination that you removed.']
  }

  catalog.forgetService(name)
  return done.length === 0 ? [`Found no backups of ${name} that this autopilot has made.`] : []
}

export function deletionText(
  verb: string,
  {obstacle, protectedIds, receipts, target: {destination}}: OwnBackups,
): string {
  const where = destination.isPrimary ? 'the backup folder' : destination.name
  if (obstacle !== undefined) return `cannot delete the backups in ${where}: ${obstacle}`

  const ids = protectedIds.map((id) => shortBackupId(id)).join(', ')
  const including = ids === '' ? '' : `, including the protected ${ids}`
  return `${verb} ${counted(receipts.length, 'backup')} in ${where}${including}`
}

export function deletionJson({obstacle, protectedIds, receipts, target}: OwnBackups) {
  const {name} = target.destination
  return {
    destination: name,
    count: receipts.length,
    ok: obstacle === undefined,
    ...defined({reason: obstacle}),
    ...(protectedIds.length > 0 && {protected: protectedIds}),
  }
}
