import {Args} from '@oclif/core'
import {taskColumns} from '../../../cli/task/table.js'
import {TaskCommand} from '../../../cli/task/task-command.js'
import type {TaskSummary} from '../../../domain/task/task.js'
import {TaskService} from '../../../services/task/tasks.js'

export default class TaskShow extends TaskCommand<TaskSummary> {
  static override summary = "Show a task's status."
  static override args = {
    upid: Args.string({description: 'Short ID or UPID of the task, as shown by "task list".', required: true}),
  }
  static override examples = ['<%= config.bin %> <%= command.id %> "$UPID"']

  protected override readonly queryKind = 'details'

  async run(): Promise<TaskSummary> {
    const {args} = await this.parse(TaskShow)
    const tasks = await this.use(TaskService)
    const upid = await this.upid(args.upid)
    return this.present(await this.unwrap(tasks.show(upid)), {
      columns: taskColumns.map((column) => ({...column, default: true})),
    })
  }
}
