import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {exemptionOf} from '../../../domain/audit/coverage.js'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {AccessRepository} from '../../../repositories/access/access.js'
import {JobRepository} from '../../../repositories/cluster/jobs.js'
import type {Pve} from '../../../repositories/pve.js'
import {Visibility} from '../../../services/access/visibility.js'
import type {OwningJob} from '../../core/drivers/destination.js'
import {jobsOfGuest} from './owning-job.js'
import {ClusterReads} from './reads.js'

/** What the existing Proxmox backup jobs do for the guests of a cluster. */
export interface JobCoverage {
  /** The jobs of each guest by VMID, most frequent first. */
  readonly jobs: ReadonlyMap<number, readonly OwningJob[]>
  /** The VMIDs that the jobs leave out on purpose. */
  readonly excluded: ReadonlySet<number>
  /** True if the login may not back up any guest. */
  readonly isReadOnly: boolean
}

/** Returns undefined if the login sees no scheduled job. Fails if the cluster does not answer. */
export function readJobCoverage(pve: Pve, guests: readonly Guest[]): ResultAsync<JobCoverage | undefined, Failure> {
  const reads = ClusterReads.of(pve)
  return safeTry(async function* () {
    if ((yield* reads.scheduledJobs()).length === 0) return ok(undefined)

    const jobs = new Map<number, OwningJob[]>()
    for (const guest of guests) if (!guest.template) jobs.set(guest.vmid, yield* jobsOfGuest(reads, guest))

    const allJobs = await pve.service(Visibility).withHiddenPools(yield* pve.repository(JobRepository).list())
    const excluded = guests.filter((guest) => exemptionOf(guest, {jobs: allJobs}) === 'excluded')
    const permissions = yield* pve.repository(AccessRepository).permissions()
    const privileges = Object.values(permissions).flatMap((onPath) => Object.keys(onPath ?? {}))
    return ok({jobs, excluded: new Set(excluded.map(({vmid}) => vmid)), isReadOnly: !privileges.includes('VM.Backup')})
  })
}
