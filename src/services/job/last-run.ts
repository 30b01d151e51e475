import {okAsync, type ResultAsync} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {failure, type Failure} from '../../domain/failure.js'
import {lastRuns, type JobRun} from '../../domain/job/last-run.js'
import {TaskListService, type TaskOverview} from '../task/list.js'
import {BackupJobService, type JobView} from './jobs.js'
import {Service} from '../service.js'
import {NodeRepository} from '../../repositories/node/nodes.js'

/** The number of tasks to read from each node. */
const TASKS = 200

export interface ListedJob extends JobView {
  /** Absent if no task of the job is known. */
  readonly lastRun?: JobRun
}

export interface JobReport {
  readonly jobs: ListedJob[]
  /** Why some last runs may be missing. */
  readonly unread?: Failure
}

/** Backup jobs with their last runs. */
export class JobLastRunService extends Service {
  private readonly jobs = this.pve.service(BackupJobService)
  private readonly tasks = this.pve.service(TaskListService)
  private readonly nodes = this.pve.repository(NodeRepository)

  /** Lists the jobs with their last runs, which are omitted if the tasks cannot be read. */
  list(): ResultAsync<ListedJob[], Failure> {
    return this.report().map(({jobs}) => jobs)
  }

  /** Like `list`, but also reports why last runs may be missing. */
  report(): ResultAsync<JobReport, Failure> {
    return this.jobs.list().andThen((jobs) => {
      if (jobs.length === 0) return okAsync<JobReport, Failure>({jobs: []})
      return this.tasks
        .list({nodes: [], states: [], type: 'vzdump', user: 'root@pam', limit: TASKS})
        .andThen((overview) =>
          this.runsOf(jobs, overview).map((runs): JobReport => ({
            jobs: jobs.map((job) => ({...job, ...defined({lastRun: runs.get(job.id)})})),
            ...defined({unread: unreadTasks(overview)}),
          })),
        )
        .orElse((unread) => okAsync<JobReport, Failure>({jobs, unread}))
    })
  }

  private runsOf(jobs: readonly JobView[], {tasks}: TaskOverview): ResultAsync<ReadonlyMap<string, JobRun>, Failure> {
    const scheduled = jobs.map(({guests, ...job}) => ({
      ...job,
      ...(guests !== undefined && {vmids: guests.map(({vmid}) => vmid)}),
    }))
    const [newest] = tasks
    if (newest === undefined) return okAsync(new Map())
    return this.nodes.timeZone(newest.node).map((zone) => lastRuns(scheduled, tasks, zone ?? 'UTC'))
  }
}

function unreadTasks({missing, ownOnly}: TaskOverview): Failure | undefined {
  const [first] = missing
  if (first !== undefined) return failure('unreachable', `cannot list the tasks of ${first.node}: ${first.reason}`)
  if (ownOnly.length === 0) return undefined
  return failure('permission', `Sys.Audit is required to see the tasks of ${ownOnly.join(', ')}`)
}
