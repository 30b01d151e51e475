import {Args} from '@oclif/core'
import {runChanges} from '../../../cli/change.js'
import {dryRunFlag, waitFlags} from '../../../cli/flags.js'
import {TaskCommand} from '../../../cli/task/task-command.js'
import {joinProse} from '../../../domain/text/advice.js'
import {TaskStopService} from '../../../services/storage/stop-task.js'

export default class TaskStop extends TaskCommand {
  static override summary = 'Stop running tasks.'
  static override description =
    'Stopping a task does not undo its work, although some tasks clean up after themselves. When you stop a task, Proxmox VE gives it five seconds to exit before killing it. If that kills a restore, clone or disk move, the command deletes the incomplete volumes, and prints the steps that remove the rest. Stopping a task that has already finished does nothing.'

  static override strict = false
  static override args = {
    upid: Args.string({description: 'Short IDs or UPIDs of the tasks, as shown by "task list".', required: true}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> "$UPID"',
    '<%= config.bin %> <%= command.id %> "$UPID1" "$UPID2" --json',
  ]

  static override flags = {...waitFlags, ...dryRunFlag}

  async run() {
    const {argv, flags} = await this.parse(TaskStop)
    const targets = await this.upids(argv as string[])
    const tasks = await this.use(TaskStopService)
    const describe = await this.describer(targets)
    return runChanges(
      this,
      {targets, several: targets.length > 1, nameOf: String, plan: (upid) => tasks.plan(upid)},
      {...flags, parallel: targets.length},
      {
        planned: ({changed, exitStatus, upid}) =>
          changed ? `would stop ${describe(upid)}` : `${describe(upid)} has already ended with ${exitStatus}`,
        done: ({changed, exitStatus, notes = [], upid}) => {
          if (exitStatus === undefined) return `stop requested for ${describe(upid)}`

          const ending = `${describe(upid)} ${changed ? 'ended' : 'had already ended'} with ${exitStatus}`
          return joinProse([ending, ...notes], '\n')
        },
        progress: 'stop tasks',
      },
    )
  }
}
