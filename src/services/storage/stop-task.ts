import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {KILLED} from '../../domain/task/killed.js'
import type {Prose} from '../../domain/text/advice.js'
import type {ApplyOptions, Plan} from '../operation/plan.js'
import {Service} from '../service.js'
import {TaskService, type StopPreview} from '../task/tasks.js'
import {KilledTaskCleanup} from './killed-task.js'

interface CleanedTask extends StopPreview {
  /** What a killed task has left, and how to remove it. */
  readonly notes?: readonly Prose[]
}

/** Stops tasks that another process has started. */
export class TaskStopService extends Service {
  /** Like `TaskService.planStop`, but also cleans up if the stop kills the task. */
  plan(upid: string): ResultAsync<Plan<StopPreview, CleanedTask>, Failure> {
    const planned = this.pve.service(TaskService).planStop(upid)
    return planned.map((plan) => ({
      ...plan,
      apply: (options: ApplyOptions) => plan.apply(options).map((stopped) => this.#cleanUp(stopped)),
    }))
  }

  async #cleanUp(stopped: StopPreview): Promise<CleanedTask> {
    if (!stopped.changed || stopped.exitStatus !== KILLED) return stopped
    return {...stopped, notes: await this.pve.service(KilledTaskCleanup).afterStop(stopped.upid)}
  }
}
