import {Args} from '@oclif/core'
import {taskColumns} from '../../../cli/task/table.js'
import {TaskCommand} from '../../../cli/task/task-command.js'
import type {DescribedTask} from '../../../domain/task/describe.js'
import {shortTaskId} from '../../../domain/task/short-id.js'
import {TaskService} from '../../../services/task/tasks.js'

export default class TaskShow extends TaskCommand<DescribedTask> {
  static override summary = "Show a task's status."
  static override args = {
    upid: Args.string({description: 'Short ID or UPID of the task, as shown by "task list".', required: true}),
  }
  static override examples = ['<%= config.bin %> <%= command.id %> "$UPID"']

  protected override readonly queryKind = 'details'

  async run(): Promise<DescribedTask> {
    const {args} = await this.parse(TaskShow)
    const tasks = await this.use(TaskService)
    const upid = await this.upid(args.upid)
    const task = await this.unwrap(tasks.show(upid))

    const describe = await this.describer([upid])
    const described = {...task, shortId: shortTaskId(upid), description: describe(upid)}
    return this.present(described, {
      columns: taskColumns.map((column) => ({...column, default: true})),
    })
  }
}
