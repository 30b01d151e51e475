import {Args, Flags} from '@oclif/core'
import {alwaysWaitFlags, warningsFlag} from '../../../cli/flags.js'
import {TaskCommand} from '../../../cli/task/task-command.js'
import {EXIT_CODES, type FailureKind} from '../../../domain/failure.js'
import type {TaskOutcome} from '../../../domain/task/task.js'
import {homelab, prose} from '../../../domain/text/advice.js'
import {kindOfTaskExit} from '../../../services/task/causes.js'
import {TaskService} from '../../../services/task/tasks.js'

export default class TaskLog extends TaskCommand {
  static override summary = "Print a task's log."
  static override description = `Use --follow to stream the task log until the task ends. With --follow, the exit code reflects the task's result: 0 for success, and usually 7 for failure.

To find out why a task failed, use "task why".`

  static override args = {
    upid: Args.string({description: 'Short ID or UPID of the task, as shown by "task list".', required: true}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> "$UPID"',
    '<%= config.bin %> <%= command.id %> "$UPID" --follow',
  ]

  static override flags = {
    follow: Flags.boolean({char: 'f', description: 'Stream the log until the task ends.'}),
    ...alwaysWaitFlags,
    ...warningsFlag,
  }

  async run() {
    const {args, flags} = await this.parse(TaskLog)
    const tasks = await this.use(TaskService)
    const upid = await this.upid(args.upid)
    const lines: string[] = []
    for await (const more of flags.follow ? tasks.follow(upid, this.waitOptions(flags)) : tasks.logPages(upid)) {
      const page = this.unwrap(more)
      // Text is printed as it arrives. Only a document needs all lines at once.
      if (this.format === 'table') this.line(page.join('\n'))
      else for (const line of page) lines.push(line)
    }

    if (!flags.follow) return this.present({upid, lines}, {text: ''})

    const {state, exitStatus = ''} = await this.unwrap(tasks.show(upid))
    const outcome = state === 'running' ? 'failed' : state
    const kind = this.failureKind(outcome, exitStatus, flags['warnings-as-errors'])
    if (kind !== undefined) {
      this.endWith(EXIT_CODES[kind])
      this.note(prose`the task ended with ${exitStatus}; for an explanation: ${homelab`proxmox task why ${upid}`}`)
    }

    return this.present({upid, lines, outcome, exitStatus}, {text: ''})
  }

  private failureKind(outcome: TaskOutcome, exitStatus: string, strict: boolean): FailureKind | undefined {
    if (outcome === 'failed') return kindOfTaskExit(exitStatus)
    return outcome === 'warnings' && strict ? 'warnings-as-errors' : undefined
  }
}
