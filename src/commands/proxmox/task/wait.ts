import {Args, Flags} from '@oclif/core'
import {TaskCommand} from '../../../cli/task/task-command.js'
import {alwaysWaitFlags, warningsFlag} from '../../../cli/flags.js'
import {notify, NOTIFY_HELP, notifyFlag} from '../../../cli/task/notify.js'
import {exitCodeOfResults, failedText, showResults, type Results} from '../../../cli/output/results.js'
import type {TaskReport} from '../../../domain/task/task.js'
import {joinProse} from '../../../domain/text/advice.js'
import {fanOut, type TargetResult} from '../../../services/operation/fan-out.js'
import {TaskService} from '../../../services/task/tasks.js'

type TaskWaitOutput = Results<TaskReport> | TaskReport

export default class TaskWait extends TaskCommand<TaskWaitOutput> {
  static override summary = 'Wait for tasks to finish.'
  static override description = `By default, the command waits until all the tasks that you name have finished. With --any, it returns when the first one succeeds or fails, and reports the rest as skipped.

${NOTIFY_HELP}`

  static override strict = false
  static override args = {
    upid: Args.string({description: 'Short IDs or UPIDs of the tasks, as shown by "task list".', required: true}),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> "$UPID"',
    '<%= config.bin %> <%= command.id %> "$UPID1" "$UPID2" --any --timeout 10m',
    `<%= config.bin %> <%= command.id %> "$UPID" --notify-cmd 'notify-send "homelab: $HOMELAB_TASK_MESSAGE"'`,
  ]

  static override flags = {
    any: Flags.boolean({description: 'Stop waiting as soon as any task finishes.', exclusive: ['fail-fast']}),
    ...notifyFlag,
    ...alwaysWaitFlags,
    ...warningsFlag,
    'fail-fast': Flags.boolean({description: 'Stop waiting as soon as any task fails.'}),
  }

  async run(): Promise<TaskWaitOutput> {
    const {argv, flags} = await this.parse(TaskWait)
    const upids = await this.upids(argv as string[])
    const tasks = await this.use(TaskService)
    this.progress.start(upids.length === 1 ? `wait for ${upids[0]}` : `wait for ${upids.length} tasks`)
    // Waits for all tasks at the same time. With `--any` or `--fail-fast`, one result ends the wait for the others.
    const enough = new AbortController()
    const waitOptions = () => ({
      ...this.waitOptions(flags),
      signal: AbortSignal.any([this.signal, enough.signal]),
    })
    const done = await fanOut(
      upids,
      (upid) => upid,
      async (upid) => {
        const result = await tasks.waitOk(upid, 'the task', waitOptions())
        if (flags.any || (flags['fail-fast'] && result.isErr())) enough.abort()
        return result
      },
      {parallel: upids.length, failFast: flags['fail-fast'], signal: this.signal},
    )
    const endedEarly = enough.signal.aborted && !this.signal.aborted
    const finished = endedEarly ? done.filter((outcome) => !isGivenUp(outcome)) : done
    const command = flags['notify-cmd']
    if (command !== undefined && !this.signal.aborted) {
      const problem = await notify(this.runtime, command, finished, this.signal)
      if (problem !== undefined) await this.warning(problem)
    }

    const [only] = finished
    if (upids.length === 1 && only !== undefined) {
      if (!only.ok) this.fail(only.error)
      this.checkWarnings(flags, [only.value], only.value)
      return this.present(only.value, {text: sentence(only.value)})
    }

    const lines = finished.map((result) =>
      result.ok ? sentence(result.value) : failedText(this.hints.inFields(result)),
    )
    const results = showResults(
      this,
      finished,
      upids.length,
      {text: joinProse(lines, '\n')},
      {exitCode: exitCodeOfResults(finished, finished.length)},
    )
    const reports = finished.flatMap((outcome) => (outcome.ok ? [outcome.value] : []))
    this.checkWarnings(flags, reports, results)
    return results
  }
}

function isGivenUp(result: TargetResult<TaskReport>): boolean {
  return !result.ok && result.error.kind === 'interrupted'
}

function sentence({upid, exitStatus, durationSeconds}: TaskReport): string {
  return `${upid} ended with ${exitStatus} (waited ${durationSeconds}s)`
}
