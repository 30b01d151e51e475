/** A Proxmox job decides when its guests are backed up and what is kept, so they cannot have settings for that. */

import {ok} from 'neverthrow'
import {formatRetention} from '../../domain/backup/retention.js'
import {compact} from '../../domain/compact.js'
import {failure, type Failure} from '../../domain/failure.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {parseCalendarEvent} from '../../domain/time/calendar-event.js'
import type {Autopilot} from '../core/autopilot.js'
import type {OwningJob} from '../core/drivers/destination.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, primaryTarget} from '../core/settings/target.js'
import type {FindingDraft} from '../core/state/catalog-records.js'

/** True for a Proxmox guest with backups that has its own `schedule` or `retention`. */
export function mayConflictWithJob(service: ServiceSettings): boolean {
  return service.backup && isInCluster(service) && (service.schedule ?? service.retention) !== undefined
}

/** Returns the job that makes the backups of a guest. If the cluster does not answer, the last scan decides. */
export function currentJob(
  {catalog, drivers, settings}: Autopilot,
  service: ServiceSettings,
  batch: object = {},
): Promise<OwningJob | undefined> {
  const target = primaryTarget(settings, service)
  return drivers
    .destination(target)
    .andThen((destination) => destination.owningJob?.(batch) ?? ok(undefined))
    .unwrapOr(catalog.owningJob(target))
}

/**
 * Returns a `refused` failure for each of these guests that has its own `schedule` or `retention`, although a job makes
 * its backups.
 */
export async function jobConflicts(
  autopilot: Autopilot,
  services: readonly ServiceSettings[],
  batch: object = {},
): Promise<{readonly target: string; readonly error: Failure}[]> {
  const conflicts = []
  for (const service of services.filter(mayConflictWithJob)) {
    const job = await currentJob(autopilot, service, batch)
    if (job !== undefined) conflicts.push({target: service.name, error: conflict(service, job)})
  }

  return conflicts
}

/** Returns a warning for each such guest, from the last scans. A job may get a guest long after the config file was saved. */
export function jobSettingFindings({catalog, settings}: Autopilot): FindingDraft[] {
  return settings.services.filter(mayConflictWithJob).flatMap((service) => {
    const job = catalog.owningJob(primaryTarget(settings, service))
    if (job === undefined) return []

    const {hint, message} = conflict(service, job)
    return [{code: 'job-setting', subject: service.name, severity: 'warning', message, advice: hint!}]
  })
}

function conflict({name, retention, schedule}: ServiceSettings, {id}: OwningJob): Failure {
  const keys = compact([schedule !== undefined && 'schedule', retention !== undefined && 'retention']).join(' or ')
  const change =
    schedule === undefined
      ? homelab`proxmox job set ${id} --keep ${formatRetention(retention ?? {}) || 'keep-all=1'}`
      : homelab`proxmox job set ${id} --schedule ${parseCalendarEvent(schedule).isOk() ? schedule : 'hourly'}`
  return failure('refused', `${name} cannot have its own ${keys}, because the Proxmox job ${id} makes its backups`, {
    hint: prose`Leave that out of the config file, and change the job for all its guests, e.g.: ${change}`,
  })
}
