import {ok} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {counted} from '../../../domain/text/lines.js'
import {LAST_JOB} from '../../backup/catalog/audited.js'
import type {Autopilot} from '../../core/autopilot.js'
import {nameList} from '../../core/settings/notification.js'
import {isInCluster, primaryTarget} from '../../core/settings/target.js'
import {needsOwnBackup, type AutopilotDraft} from '../../platforms/proxmox/discovery.js'

const namesOf = (services: AutopilotDraft['services']): string => nameList(services.map(({name}) => name))
const whenText = (schedule: string): string =>
  /^\d+:\d+$/.test(schedule) ? `at ${schedule}` : `on the schedule "${schedule}"`

/**
 * Says when backups are made. The autopilot's schedule applies only to the services that no Proxmox job backs up.
 * @param total the number of services with backups
 */
export function scheduleText(
  total: number,
  ownSchedule: string | undefined,
  draft: AutopilotDraft | undefined,
): string {
  const own = `every night at ${ownSchedule}`
  const jobs = compact(draft?.services.map(({job}) => job) ?? [])
  if (jobs.length === 0) return own

  const byJobs = new Set(jobs.map(({id, schedule}) => `job ${id} ${whenText(schedule)}`))
  return [...byJobs, ...(total > jobs.length ? [`everything else ${own}`] : [])].join(', ')
}

/** Describes the existing backup jobs, and what the autopilot will do with their backups. Empty without jobs. */
export function jobLines({coverage, services}: AutopilotDraft): string[] {
  const jobs = compact(services.map(({job}) => job))
  const lines = [...Map.groupBy(jobs, ({id, storage}) => `${id} ${storage}`).values()].map((group) => {
    const {id, schedule, storage} = group[0]!
    return `Job ${id} backs up ${counted(group.length, 'guest')} to ${storage} ${whenText(schedule)}.`
  })
  const plan = coverage?.isReadOnly
    ? 'The autopilot will watch these backups. It cannot test them with this read-only login.'
    : 'The autopilot will watch and test these backups.'
  const excluded = services.filter(({isExcluded}) => isExcluded)
  return [
    ...(lines.length === 0 ? [] : [[...lines, plan].join(lines.length === 1 ? ' ' : '\n')]),
    ...(excluded.length === 0 ? [] : [`Excluded from a job, and therefore not backed up: ${namesOf(excluded)}.`]),
  ]
}

/** Says what happens to the guests that the existing jobs miss. Empty if there are no such guests, or no jobs. */
export function missedGuestLines({coverage, services, storage}: AutopilotDraft): Prose[] {
  const missed = services.filter((service) => needsOwnBackup(service))
  if (coverage === undefined || missed.length === 0) return []

  const plan =
    storage === undefined
      ? prose`The autopilot will report that as a problem. To see the fix: ${homelab`proxmox backup audit`}`
      : `The autopilot will back ${missed.length === 1 ? 'it' : 'them'} up.`
  return [prose`No job backs up ${namesOf(missed)}. ${plan}`]
}

/**
 * Returns the arguments with which `autopilot backup run` repeats no job's backups: service names, or none for all
 * services. Returns undefined if there is nothing to back up. Also records each guest's job, so that the first audit
 * notices a change.
 */
export async function firstBackupArgs({drivers, settings, state}: Autopilot): Promise<string[] | undefined> {
  const batch = {}
  const own: string[] = []
  let hasJobs = false
  for (const service of settings.services.filter(({backup}) => backup)) {
    const job = isInCluster(service)
      ? await drivers
          .destination(primaryTarget(settings, service))
          .andThen((destination) => destination.owningJob?.(batch) ?? ok(undefined))
      : ok(undefined)
    const id = job.unwrapOr(undefined)?.id
    if (id !== undefined) {
      hasJobs = true
      LAST_JOB.set(state, service.name, id)
    }
    // A guest without a job has no storage if the autopilot only watches.
    else if (job.isOk() || job.error.kind !== 'config-invalid') {
      own.push(service.name)
    }
  }

  if (hasJobs) return own.length > 0 ? own : undefined
  return settings.guests !== undefined || own.length > 0 ? [] : undefined
}
