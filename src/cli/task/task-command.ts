import {TaskListService} from '../../services/task/list.js'
import type {Typed} from '../ask-missing.js'
import {BaseCommand} from '../base-command.js'
import {asTime} from '../output/human.js'
import type {Choice, Question} from '../terminal/questions.js'

const MAX_CHOICES = 50

/** Base of commands that take tasks by their short ID or UPID. On a terminal, they offer the recent tasks. */
export abstract class TaskCommand<R extends object = object> extends BaseCommand<R> {
  protected async upids(ids: readonly string[]): Promise<string[]> {
    const service = await this.use(TaskListService)
    return this.unwrap(service.resolve(ids))
  }

  protected async upid(id: string): Promise<string> {
    const [upid] = await this.upids([id])
    return upid!
  }

  /** Returns a function that describes each of these tasks as `task list` does. */
  protected async describer(upids: readonly string[]): Promise<(upid: string) => string> {
    const service = await this.use(TaskListService)
    const descriptions = await service.describe(upids)
    return (upid) => descriptions.get(upid) ?? upid
  }

  protected override async questions({argv}: Typed): Promise<readonly Question[]> {
    if (argv.length > 0) return []
    return [{key: 'upid', ask: 'Which task?', choices: () => this.recentTasks(), none: () => 'no tasks found'}]
  }

  /** Asks the server, because the cache of shell completion lacks a task that has just started. */
  private async recentTasks(): Promise<Choice[]> {
    const service = await this.use(TaskListService)
    const {tasks} = await this.unwrap(service.listDescribed({nodes: [], states: [], limit: MAX_CHOICES}))
    return tasks.map(({description, node, shortId, startedAt, state, user}) => ({
      value: shortId,
      text: `${shortId}  ${asTime(startedAt)}  ${description} (${state})`,
      details: `on ${node}, by ${user}`,
    }))
  }
}
