import {okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {jobsOnNode} from '../../domain/job/job.js'
import {lastRun, type BackupTask, type JobRun} from '../../domain/job/last-run.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {Service} from '../service.js'
import {JobHistoryService} from './history.js'
import {BackupJobService, type JobView} from './jobs.js'

export interface ListedJob extends JobView {
  /** Absent if no task of the job is known. */
  readonly lastRun?: JobRun
}

/** Backup jobs with their last runs. */
export class JobLastRunService extends Service {
  private readonly history = this.pve.service(JobHistoryService)

  /** Lists the jobs with their last runs. Nodes whose tasks cannot be read are left out. */
  list(): ResultAsync<ListedJob[], Failure> {
    return this.pve
      .service(BackupJobService)
      .list()
      .andThen((jobs) => {
        if (jobs.length === 0) return okAsync([])
        return this.runsByNode().map((nodes) =>
          jobs.map((job) => ({
            ...job,
            ...defined({lastRun: lastRun(nodes.flatMap((runs) => runs.get(job.id)?.[0] ?? []))}),
          })),
        )
      })
  }

  private runsByNode(): ResultAsync<ReadonlyMap<string, readonly BackupTask[]>[], Failure> {
    return this.pve
      .repository(JobRepository)
      .list()
      .andThen((jobs) =>
        this.cluster.resources().map(async ({guests, nodes}) => {
          const online = nodes.filter(({status}) => status !== 'offline')
          const histories = await Promise.all(
            online.map(({node}) => this.history.read(node, jobsOnNode(jobs, node, guests))),
          )
          return histories.flatMap((history) => (history.isOk() ? [history.value.runs] : []))
        }),
      )
  }
}
