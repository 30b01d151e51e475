import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {taskColumns} from '../../../cli/task/table.js'
import {TaskService} from '../../../services/task/tasks.js'
import type {TaskSummary} from '../../../domain/task/task.js'

export default class TaskShow extends BaseCommand<TaskSummary> {
  static override summary = "Show a task's status."
  static override args = {upid: Args.string({description: 'Task ID (UPID), as shown by "task list".', required: true})}
  static override examples = ['<%= config.bin %> <%= command.id %> "$UPID"']

  protected override readonly queryKind = 'details'

  async run(): Promise<TaskSummary> {
    const {args} = await this.parse(TaskShow)
    const tasks = await this.use(TaskService)
    return this.present(await this.unwrap(tasks.show(args.upid)), {
      columns: taskColumns.map((column) => ({...column, default: true})),
    })
  }
}
