import {okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import {jobsOnNode} from '../../domain/job/job.js'
import {lastRun, nextDue, type JobRun, type JobTask, type NodeHistory} from '../../domain/job/last-run.js'
import {JobRepository} from '../../repositories/cluster/jobs.js'
import {Visibility} from '../access/visibility.js'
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
        return this.histories().map((nodes) =>
          jobs.map((job) => ({
            ...job,
            ...defined({lastRun: lastRun(newestTasks(job, nodes))}),
          })),
        )
      })
  }

  private histories(): ResultAsync<NodeHistory[], Failure> {
    return this.pve
      .repository(JobRepository)
      .list()
      .map((jobs) => this.pve.service(Visibility).withHiddenPools(jobs))
      .andThen((jobs) =>
        this.cluster.resources().map(async ({guests, nodes}) => {
          const online = nodes.filter(({status}) => status !== 'offline')
          const histories = await Promise.all(
            online.map(({node}) => this.history.read(node, jobsOnNode(jobs, node, guests))),
          )
          return histories.filter((history) => history.isOk()).map(({value}) => value)
        }),
      )
  }
}

function newestTasks(job: JobView, nodes: readonly NodeHistory[]): JobTask[] {
  const tasks: JobTask[] = []
  for (const {runs, timeZone} of nodes) {
    const task = runs.get(job.id)?.[0]
    if (task !== undefined) tasks.push({...task, nextDueMs: nextDue(job, Date.parse(task.startedAt), timeZone)})
  }

  return tasks
}
