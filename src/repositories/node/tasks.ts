import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {defined} from '../../domain/defined.js'
import {hasReason, type Failure} from '../../domain/failure.js'
import {parseOutcome, type TaskSummary} from '../../domain/task/task.js'
import {vmidOfTask, type Upid} from '../../domain/task/upid.js'
import {maskVariableLines} from '../../domain/text/mask.js'
import {momentAt, type Moment} from '../../domain/time/moment.js'
import {AccessRepository} from '../access/access.js'
import {
  asNumber,
  asText,
  record,
  records,
  requestAndParse,
  requestChange,
  requestRecord,
  requestRows,
  type Fields,
} from '../reply.js'
import {Repository} from '../repository.js'
import {listNodeRows} from './node-rows.js'

/** The response to `GET /nodes/{node}/tasks/{upid}/status`. `exitStatus` is set when the task has ended. */
interface TaskStatus {
  readonly running: boolean
  readonly exitStatus?: string
  readonly startedAt: Date
}

export interface TaskFilter {
  readonly vmid?: number
  readonly type?: string
  readonly user?: string
  /** Only tasks that started at or after this time, by the server's clock. */
  readonly since?: Moment
  readonly until?: Moment
  readonly source?: 'active' | 'all' | 'archive'
  readonly limit?: number
  /** Filters finished tasks by result. */
  readonly endings?: readonly TaskEnding[]
}

/** The values of `statusfilter`; `unknown` is a task without an exit status. */
export type TaskEnding = 'error' | 'ok' | 'unknown' | 'warning'

/** Tasks of all nodes. Requests for one task go to the node in its UPID, because no other node knows it. */
export class TaskRepository extends Repository<'serverTime' | 'session'> {
  status(upid: Upid): ResultAsync<TaskStatus, Failure> {
    return requestRecord(`read task ${upid.upid}`, () => this.task(upid).status.$get()).map((row) => {
      const running = row.status !== 'stopped'
      return {
        running,
        ...(!running && {exitStatus: asText(row.exitstatus) ?? 'unexpected status'}),
        startedAt: upid.startTime,
      }
    })
  }

  /**
   * Lines of the log, starting at line `start` (0-based). An unknown task, or one without a log, has no lines.
   * @param limit maximum number of lines; 0 for all
   */
  log(upid: Upid, start = 0, limit = 0): ResultAsync<string[], Failure> {
    return requestAndParse(
      `read the log of task ${upid.upid}`,
      () => this.task(upid).log.$get({start, limit}),
      z.union([records, record]),
    ).map((reply) => {
      const rows = Array.isArray(reply) ? reply : [reply]
      // A restore logs the raw LXC lines that it skips.
      const lines = rows.map((row) => maskVariableLines(asText(row.t) ?? ''))
      // For an empty log, Proxmox VE returns a single placeholder line.
      return lines.length === 1 && /^(?:no content$|unable to open file - )/.test(lines[0] ?? '') ? [] : lines
    })
  }

  /**
   * Sends SIGTERM to a task, and SIGKILL after five seconds. Succeeds if the task has already ended.
   * `DELETE /nodes/{node}/tasks/{upid}`
   */
  stop(upid: Upid): ResultAsync<void, Failure> {
    return requestChange(`stop task ${upid.upid}`, () => this.task(upid).$delete())
  }

  /** `GET /nodes/{node}/tasks`: newest first. Without Sys.Audit on the node, only the login's own tasks. */
  list(node: string, filter: TaskFilter = {}): ResultAsync<TaskSummary[], Failure> {
    const seconds = (moment: Moment | undefined) =>
      moment === undefined ? undefined : Math.floor(momentAt(moment, this.connection.serverTime()).getTime() / 1000)
    const query = defined({
      source: filter.source ?? 'all',
      limit: filter.limit ?? 50,
      vmid: filter.vmid,
      typefilter: filter.type,
      userfilter: filter.user,
      since: seconds(filter.since),
      until: seconds(filter.until),
      statusfilter: filter.endings === undefined ? undefined : filter.endings.join(','),
    })
    return requestRows(`list the tasks of node ${node}`, () => this.api.nodes.$(node).tasks.$get(query)).map(summaries)
  }

  /**
   * The recent tasks of all nodes; `GET /cluster/tasks`. Tasks of a node that has failed may stay listed as running.
   * Without Sys.Audit on `/`, that list hides even a token's own tasks, so each node is asked (docs/proxmox/tasks.md).
   */
  recent(): ResultAsync<TaskSummary[], Failure> {
    return requestRows('list the tasks of the cluster', () => this.api.cluster.tasks.$get())
      .map(summaries)
      .map(async (tasks) => ((await this.#isComplete(tasks)) ? tasks : undefined))
      .andThen((tasks) => (tasks === undefined ? this.#ofAllNodes() : ok(tasks)))
  }

  async #isComplete(tasks: readonly TaskSummary[]): Promise<boolean> {
    // A task that is listed under another name proves the privilege, which saves a request.
    const {login} = await this.connection.session()
    if (tasks.some(({user}) => user !== login?.name)) return true

    const permissions = await new AccessRepository(this.connection).permissions('/').unwrapOr({})
    return hasPrivilege(permissions, '/', 'Sys.Audit')
  }

  /** Newest first. Leaves out the nodes that are down. */
  #ofAllNodes(): ResultAsync<TaskSummary[], Failure> {
    const nodes = listNodeRows(this.api)
    const list = (node: string) => this.list(node)
    return safeTry(async function* () {
      const online = (yield* nodes).filter(({status}) => status !== 'offline')
      const tasks: TaskSummary[] = []
      for (const listed of await Promise.all(online.map(({node}) => list(asText(node) ?? '')))) {
        if (listed.isOk()) tasks.push(...listed.value)
        else if (!hasReason(listed.error, ['node-unreachable'])) return err(listed.error)
      }

      return ok(tasks.sort((a, b) => Date.parse(b.startedAt) - Date.parse(a.startedAt)))
    })
  }

  private task(upid: Upid) {
    return this.api.nodes.$(upid.node).tasks.$(upid.upid)
  }
}

function summaries(rows: readonly Fields[]): TaskSummary[] {
  return rows.map((row) => summaryFrom(row))
}

/**
 * Parses a row of a task list. `status` holds the exit status of a finished task, and is missing or `RUNNING`
 * otherwise.
 */
function summaryFrom(row: Fields): TaskSummary {
  const started = asNumber(row.starttime) ?? 0
  const ended = asNumber(row.endtime)
  const status = asText(row.status)
  const running = ended === undefined || status === 'RUNNING'
  return defined({
    upid: asText(row.upid) ?? '',
    node: asText(row.node) ?? '',
    type: asText(row.type) ?? '',
    id: asText(row.id),
    vmid: vmidOfTask(asText(row.type) ?? '', asText(row.id) ?? ''),
    user: asText(row.user) ?? '',
    state: running ? ('running' as const) : parseOutcome(status ?? 'unexpected status'),
    outcome: running ? undefined : parseOutcome(status ?? 'unexpected status'),
    exitStatus: running ? undefined : (status ?? 'unexpected status'),
    startedAt: new Date(started * 1000).toISOString(),
    endedAt: running ? undefined : new Date(ended * 1000).toISOString(),
    durationSeconds: running ? undefined : ended - started,
  })
}
