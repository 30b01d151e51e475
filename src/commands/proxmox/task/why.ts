import {Args} from '@oclif/core'
import {TaskCommand} from '../../../cli/task/task-command.js'
import {guestLabel} from '../../../domain/guest.js'
import {joinProse, prose, type Prose} from '../../../domain/text/advice.js'
import {TaskWhyService, type TaskExplanation} from '../../../services/task/why.js'

export default class TaskWhy extends TaskCommand<TaskExplanation> {
  static override summary = 'Explain why a task failed and what to do next.'
  static override description = `The output shows the errors and warnings from the task log. For known task errors, the output also names the cause and suggests a command to run next.

"task why" exits with code 0 even if the task that it explains failed. In scripts, use "task wait" to get the task's result as an exit code.`

  static override args = {
    upid: Args.string({
      description:
        'Short ID or UPID of the task, or the name or VMID of a guest to explain its most recent failed task.',
      required: true,
    }),
  }
  static override examples = [
    '<%= config.bin %> <%= command.id %> web',
    '<%= config.bin %> <%= command.id %> "$UPID"',
    `<%= config.bin %> <%= command.id %> "$UPID" --jq '.causes[].reason'`,
  ]

  async run(): Promise<TaskExplanation> {
    const {args} = await this.parse(TaskWhy)
    const service = await this.use(TaskWhyService)
    const explained = await this.unwrap(service.explain(args.upid))
    return this.present(explained, {text: explanationText(explained)})
  }
}

function explanationText(explained: TaskExplanation): Prose {
  const {type, id, node, state, exitStatus, guest, lines, causes, next} = explained
  const subject = guest === undefined ? id : guestLabel(guest)
  const about = subject === undefined ? '' : ` of ${subject}`
  const ended = {
    running: 'is still running',
    ok: 'succeeded',
    warnings: `ended with warnings (${exitStatus ?? ''})`,
    failed: `failed: ${exitStatus ?? ''}`,
  }[state]
  const width = String(lines.at(-1)?.line ?? '').length
  const texts = [
    `${type}${about} on ${node} ${ended}`,
    ...lines.map(({line, text, times}) => {
      const repeated = times === undefined ? '' : ` (${times} times)`
      return `  ${String(line).padStart(width)}  ${text}${repeated}`
    }),
    ...(state === 'ok' && lines.length > 0 ? ['The task succeeded, but see the log above.'] : []),
    ...causes.map(
      ({cause, line}) => prose`Cause: ${cause}${line === undefined || causes.length === 1 ? '' : ` (line ${line})`}`,
    ),
    ...(state === 'failed' && causes.length === 0 ? ['The cause is not known; the messages are from Proxmox VE.'] : []),
    ...(guest?.lock === undefined ? [] : [`${guestLabel(guest)} is locked now (${guest.lock}).`]),
    ...(next === undefined ? [] : [prose`Next:  ${next}`]),
  ]
  return joinProse(texts, '\n')
}
