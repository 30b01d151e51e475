import {ResultAsync} from 'neverthrow'
import {readBackupLog} from '../../domain/backup/log.js'
import type {Failure} from '../../domain/failure.js'
import type {BackupJob} from '../../domain/job/job.js'
import {
  failedStorage,
  matchTasks,
  mayBeFailedCatchUp,
  wasDue,
  withoutManualFailures,
  type BackupTask,
  type NodeHistory,
} from '../../domain/job/last-run.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {readUpid} from '../../domain/task/upid.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'

const MAX_TASKS = 2000
/** A job that has never run would otherwise cause a request for every log. */
const MAX_MISSES = 3
/** The logs of this many recent start times are read although no job was due, to find runs that started late. */
const LATE_STARTS = 3

/** Finds the runs of backup jobs in the task history of a node. */
export class JobHistoryService extends Service {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly limit = new NodeLimit()

  /**
   * Usually reads one log per job. Fails if the node does not answer, or with `permission` without Sys.Audit on the node.
   * @param jobs the jobs that can have run on this node
   */
  read(node: string, jobs: readonly BackupJob[]): ResultAsync<NodeHistory, Failure> {
    // Without Sys.Audit, the task list would silently omit the scheduler's tasks. The time zone needs it too, and fails.
    const answers = [this.nodes.timeZone(node), this.taskList.list(node, {limit: MAX_TASKS})] as const
    return ResultAsync.combine(answers).map(async ([timeZone, listed]) => {
      const tasks = listed.toSorted((a, b) => Date.parse(b.startedAt) - Date.parse(a.startedAt))
      return {timeZone, tasks, runs: await this.findRuns(jobs, tasks, timeZone)}
    })
  }

  private async findRuns(
    jobs: readonly BackupJob[],
    tasks: readonly TaskSummary[],
    timeZone: string,
  ): Promise<Map<string, BackupTask[]>> {
    const backups = tasks.filter(({type, user}) => type === 'vzdump' && user === 'root@pam')
    const byMinute = Map.groupBy(backups, ({startedAt}) => Math.floor(Date.parse(startedAt) / 60_000))
    const searches = jobs.map((job) => ({job, found: [] as BackupTask[], misses: 0}))
    for (const [index, together] of [...byMinute.values()].entries()) {
      // Only the run before it tells a failed attempt to catch up from a manual backup.
      const open = searches.filter(
        ({found, job, misses}) =>
          misses < MAX_MISSES &&
          found.every((task) => task.state === 'running' || mayBeFailedCatchUp(job, task, timeZone)),
      )
      if (open.length === 0) break

      const due = open.filter(({job}) => together.some((task) => wasDue(job, task, timeZone)))
      const hasLateFailure = open.some(({job}) => together.some((task) => mayBeFailedCatchUp(job, task, timeZone)))
      if (due.length === 0 && !hasLateFailure && index >= LATE_STARTS) continue

      const matched = matchTasks(jobs, await Promise.all(together.map((task) => this.withLog(task))), timeZone)
      for (const search of open) {
        const task = matched.get(search.job.id)
        if (task !== undefined) search.found.push(task)
        else if (due.includes(search)) search.misses++
      }
    }

    return new Map(searches.map(({found, job}) => [job.id, withoutManualFailures(job, found, timeZone)]))
  }

  /** Adds the parsed log to a backup task. Never fails: `log` is absent if it cannot be read. */
  async withLog(task: TaskSummary): Promise<BackupTask> {
    if (failedStorage(task) !== undefined) return {...task, log: readBackupLog([])}

    const lines = await this.limit.run(task.node, () =>
      readUpid(task.upid).asyncAndThen((upid) => this.taskList.log(upid)),
    )
    return lines.isOk() && lines.value.length > 0 ? {...task, log: readBackupLog(lines.value)} : task
  }
}
