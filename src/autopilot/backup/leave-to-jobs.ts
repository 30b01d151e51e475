import {ok} from 'neverthrow'
import type {Autopilot} from '../core/autopilot.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {isInCluster, lacksStorage, primaryTarget} from '../core/settings/target.js'

/**
 * Removes the services that a Proxmox job backs up from a planned run. Returns false, and deletes the run, if no
 * service is left. If the cluster does not answer, the last scan decides. Guests without any storage are removed too:
 * the audit reports them once, whereas their backups would fail every night.
 */
export async function leaveToJobs(
  autopilot: Autopilot,
  run: string,
  services: readonly ServiceSettings[],
): Promise<boolean> {
  const {catalog, drivers, settings, state} = autopilot
  const batch = {}
  const owned = await Promise.all(
    services
      .filter((service) => isInCluster(service))
      .map(async (service) => {
        const target = primaryTarget(settings, service)
        const job = await drivers
          .destination(target)
          .andThen((destination) => destination.owningJob?.(batch) ?? ok(undefined))
        if (job.isErr() && (lacksStorage(job.error) || catalog.scan(target)?.isUnscheduled)) return service.name
        return job.unwrapOr(catalog.owningJob(target)) === undefined ? [] : service.name
      }),
  )
  return state.removeSteps(run, owned.flat())
}
