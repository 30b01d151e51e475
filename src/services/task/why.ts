import {err, ok, type Result, ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import type {TaskCause} from '../../domain/task/cause.js'
import {LogDigest, type LogLine} from '../../domain/task/log.js'
import {isShortTaskId} from '../../domain/task/short-id.js'
import type {TaskSummary} from '../../domain/task/task.js'
import {homelab, prose, type Advice, type Prose} from '../../domain/text/advice.js'
import {Service} from '../service.js'
import {findCauses, guestAt, type AffectedGuest} from './causes.js'
import {TaskListService} from './list.js'
import {TaskService} from './tasks.js'

export interface TaskExplanation extends TaskSummary {
  /** The current state of the task's guest. */
  readonly guest?: AffectedGuest
  /** Errors and warnings in the log. */
  readonly lines: readonly LogLine[]
  /** Known causes, the most likely first. */
  readonly causes: readonly (TaskCause & {readonly line?: number})[]
  /** The command to run next. */
  readonly next?: Prose
}

const LINES_OF_RUNNING = 5

/** Explains why tasks failed. */
export class TaskWhyService extends Service {
  private readonly tasks = this.pve.service(TaskService)
  private readonly lists = this.pve.service(TaskListService)

  /** @param what a short ID or UPID, or the name or VMID of a guest whose last failed task is explained */
  explain(what: string): ResultAsync<TaskExplanation, Failure> {
    return new ResultAsync(this.findTask(what)).andThen((upid) => this.explainTask(upid))
  }

  private async findTask(what: string): Promise<Result<string, Failure>> {
    if (what.startsWith('UPID')) return ok(what)
    if (!isShortTaskId(what)) return this.lastFailed(what)

    const task = await this.lists.resolve([what]).map(([upid]) => upid!)
    if (task.isOk() || task.error.kind === 'ambiguous-name') return task

    // A guest's name or VMID can look like a short ID.
    return this.lastFailed(what).orElse(() => task)
  }

  private lastFailed(guest: string): ResultAsync<string, Failure> {
    return this.lists.list({nodes: [], guest, states: ['failed'], limit: 1}).andThen(({tasks: [task]}) =>
      task === undefined
        ? fail('not-found', `no failed task of ${guest} found`, {
            hint: prose`To list all of its tasks: ${homelab`proxmox task list --guest ${guest}`}`,
          })
        : ok(task.upid),
    )
  }

  private explainTask(upid: string): ResultAsync<TaskExplanation, Failure> {
    return ResultAsync.combine([
      this.tasks.show(upid),
      new ResultAsync(this.digestOf(upid)),
      this.cluster
        .resources('vm')
        .map(({guests}) => guests)
        .orElse(() => ResultAsync.fromSafePromise(Promise.resolve<Guest[]>([]))),
    ]).map(([task, log, guests]) => buildExplanation(task, log, guests))
  }

  private async digestOf(upid: string): Promise<Result<LogDigest, Failure>> {
    const digest = new LogDigest()
    for await (const page of this.tasks.logPages(upid)) {
      if (page.isErr()) return err(page.error)

      digest.add(page.value)
    }

    return ok(digest)
  }
}

function buildExplanation(task: TaskSummary, log: LogDigest, guests: readonly Guest[]): TaskExplanation {
  const own = guestAt(guests, Number(task.id))
  const known = {...task, ...(own !== undefined && {guest: own})}
  if (task.state === 'running') {
    const lines = log.last(LINES_OF_RUNNING)
    return {
      ...known,
      lines,
      causes: /trying to acquire (?:cfs )?lock/.test(lines.at(-1)?.text ?? '')
        ? [
            {
              reason: 'waits-for-lock',
              cause: 'The task is waiting for a lock that another task holds.',
              next: runningOn(task),
            },
          ]
        : [],
      next: homelab`proxmox task log ${task.upid} --follow`,
    }
  }

  const lines = log.relevant(task.state === 'failed')
  const causes = findCauses(task, lines, guests)
  const next = causes.find((cause) => cause.next !== undefined)?.next
  return {
    ...known,
    lines,
    causes,
    ...(task.state !== 'ok' && {next: next ?? homelab`proxmox task log ${task.upid}`}),
  }
}

function runningOn({node}: TaskSummary): Advice {
  return homelab`proxmox task list --running --node ${node}`
}
