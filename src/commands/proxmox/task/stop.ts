import {Args} from '@oclif/core'
import {BaseCommand} from '../../../cli/base-command.js'
import {runChanges} from '../../../cli/change.js'
import {dryRunFlag, waitFlags} from '../../../cli/flags.js'
import {readUpid} from '../../../domain/task/upid.js'
import {TaskService} from '../../../services/task/tasks.js'

export default class TaskStop extends BaseCommand {
  static override summary = 'Stop running tasks.'
  static override description =
    'Stopping a task does not undo its work, although some tasks clean up after themselves. When you stop a task, Proxmox VE gives it five seconds to exit before killing it. Stopping a task that has already finished does nothing.'

  static override strict = false
  static override args = {
    upid: Args.string({description: 'Task IDs (UPIDs), as shown by "task list".', required: true}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> "$UPID"',
    '<%= config.bin %> <%= command.id %> "$UPID1" "$UPID2" --json',
  ]

  static override flags = {...waitFlags, ...dryRunFlag}

  async run(): Promise<object> {
    const {argv, flags} = await this.parse(TaskStop)
    const targets = [...new Set(argv as string[])]
    for (const upid of targets) this.unwrap(readUpid(upid))
    const tasks = await this.use(TaskService)
    return runChanges(
      this,
      {targets, several: targets.length > 1, nameOf: String, plan: (upid) => tasks.planStop(upid)},
      {...flags, parallel: targets.length},
      {
        planned: ({changed, exitStatus, upid}) =>
          changed ? `would stop ${upid}` : `${upid} has already ended with ${exitStatus}`,
        done: ({changed, exitStatus, upid}) =>
          exitStatus === undefined
            ? `stop requested for ${upid}`
            : `${upid} ${changed ? 'ended' : 'had already ended'} with ${exitStatus}`,
        progress: 'stop tasks',
      },
    )
  }
}
