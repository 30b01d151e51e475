import {Flags} from '@oclif/core'
import {choicesFlag, countFlag, momentFlag, textFlag, textsFlag} from '../../../cli/flags.js'
import {ListCommand, type FlagValues} from '../../../cli/list-command.js'
import {taskColumns} from '../../../cli/task/table.js'
import {defined} from '../../../domain/defined.js'
import type {DescribedTask} from '../../../domain/task/describe.js'
import {TASK_STATES, type TaskState} from '../../../domain/task/task.js'
import {momentAt} from '../../../domain/time/moment.js'
import {TaskListService} from '../../../services/task/list.js'

const taskListFlags = {
  node: textsFlag('Filter by node; repeatable.', 'NODE'),
  guest: textFlag('Filter by guest name or VMID. The guest filter also finds the tasks of deleted guests.', 'NAME'),
  type: textFlag('Filter by task type, e.g. vzdump.', 'TYPE'),
  user: textFlag('Show only tasks whose user name contains this text.', 'TEXT'),
  state: choicesFlag<TaskState>({
    choices: TASK_STATES,
    description: `Filter by task state: ${TASK_STATES.join(', ')}.`,
  }),
  since: momentFlag({
    description: 'Show only tasks started after this time, e.g. 2h, 3d, 2026-01-31 or 2026-01-31T10:00.',
  }),
  until: momentFlag({description: 'Show only tasks started before this time, in the same format as --since.'}),
  running: Flags.boolean({description: 'Show only running tasks. --running is the same as --state running.'}),
  errors: Flags.boolean({
    description: 'Show only tasks with errors or warnings. --errors is the same as --state failed,warnings.',
  }),
  limit: countFlag({description: 'Maximum number of tasks to show.', default: 50}),
}

export default class TaskList extends ListCommand<DescribedTask, FlagValues<typeof taskListFlags>> {
  static override summary = 'List running and recent tasks.'
  static override description = `The task list covers all online nodes and shows the newest tasks first. Without the Sys.Audit privilege on a node, you see only your own tasks on that node.

On a terminal, each row starts with a short ID, which the other task commands accept in place of the UPID. Piped output shows the UPID.

The --guest filter does not match backup tasks that cover several guests. Use --type vzdump to find backup tasks that cover several guests.`

  static override hiddenAliases = ['proxmox:task:ls']
  static override examples = [
    '<%= config.bin %> <%= command.id %>',
    '<%= config.bin %> <%= command.id %> --guest web --since 2d',
    '<%= config.bin %> <%= command.id %> --node pve1 --type qmclone --since 2026-01-31 --until 2026-02-01T12:00',
    '<%= config.bin %> <%= command.id %> --state failed,warnings --columns startedAt,type,id,exitStatus',
  ]

  static override flags = taskListFlags

  protected readonly columns = taskColumns
  protected readonly noun = 'tasks'

  protected async fetch(flags: FlagValues<typeof taskListFlags>) {
    const states: TaskState[] = [
      ...(flags.state ?? []),
      ...(flags.running ? (['running'] as const) : []),
      ...(flags.errors ? (['failed', 'warnings'] as const) : []),
    ]
    const now = this.runtime.now()
    const {since, until} = flags
    if (since !== undefined && until !== undefined && momentAt(since, now) > momentAt(until, now)) {
      this.fail('usage', '--since is later than --until', {hint: 'Swap the two values'})
    }

    const service = await this.use(TaskListService)
    const listed = await service.listDescribed({
      nodes: flags.node ?? [],
      states,
      limit: flags.limit,
      ...defined({guest: flags.guest, type: flags.type, user: flags.user, since, until}),
    })
    if (listed.isOk()) {
      const {missing, ownOnly} = listed.value
      for (const {node, reason} of missing) this.note(`tasks of ${node} are missing: ${reason}`)
      if (ownOnly.length > 0) {
        this.note(`only your own tasks on ${ownOnly.join(', ')} are listed; all tasks require Sys.Audit there`)
      }
    }

    return listed.map(({tasks}) => tasks)
  }
}
