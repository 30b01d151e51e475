import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {defined} from '../../../domain/defined.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {guestsOfJob} from '../../../domain/job/job.js'
import type {OwningJob} from '../../core/drivers/destination.js'
import type {ClusterReads} from './reads.js'

/** Returns the scheduled jobs that back up a guest, most frequent first. Fails if the cluster does not answer. */
export function jobsOfGuest(reads: ClusterReads, guest: Guest): ResultAsync<OwningJob[], Failure> {
  return safeTry(async function* () {
    const found: OwningJob[] = []
    for (const job of yield* reads.scheduledJobs()) {
      if (guestsOfJob(job, [guest]).length === 0) continue

      const storage = job.storage ?? (yield* reads.defaultStorage(guest.node))
      found.push({id: job.id, storage, schedule: job.schedule ?? ''})
    }

    return ok(found)
  })
}

/** Returns the job that makes and deletes a guest's backups on a storage, if there is one. Fails like `jobsOfGuest`. */
export function owningJob(
  reads: ClusterReads,
  guest: Guest,
  storage: string,
): ResultAsync<OwningJob | undefined, Failure> {
  return jobsOfGuest(reads, guest).map(async (jobs) => {
    const job = jobs.find((candidate) => candidate.storage === storage)
    if (job === undefined) return undefined

    const [timeZone, tasks] = await Promise.all([
      reads.timeZone(guest.node).unwrapOr(undefined),
      reads.recentTasks().unwrapOr([]),
    ])
    // A task does not name its job. The scheduler runs all jobs as root@pam.
    const isRunning = tasks.some(
      ({node, state, type, user}) =>
        type === 'vzdump' && state === 'running' && node === guest.node && user === 'root@pam',
    )
    return {...job, ...defined({timeZone}), ...(isRunning && {isRunning})}
  })
}
