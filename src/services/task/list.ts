import {err, errAsync, ok, okAsync, type Result, ResultAsync} from 'neverthrow'
import {hasOnNode, type Permissions} from '../../domain/access/privileges.js'
import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import {vmidIn} from '../../domain/guest.js'
import type {ClusterNode} from '../../domain/node/node.js'
import {describeTask, describeTasks, type DescribedTask} from '../../domain/task/describe.js'
import {isShortTaskId, shortTaskId} from '../../domain/task/short-id.js'
import type {TaskState, TaskSummary} from '../../domain/task/task.js'
import {parseUpid, readUpid, vmidOfTask} from '../../domain/task/upid.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import type {Moment} from '../../domain/time/moment.js'
import {AccessRepository} from '../../repositories/access/access.js'
import type {TaskEnding, TaskFilter} from '../../repositories/node/tasks.js'
import {GuestService} from '../lookup/guests.js'
import {checkNode} from '../lookup/node.js'
import {NodeLimit} from '../operation/node-limit.js'
import {Service} from '../service.js'

export interface TaskQuery {
  /** All nodes if empty. */
  readonly nodes: readonly string[]
  /** Name or VMID; a VMID may belong to a deleted guest. */
  readonly guest?: string
  readonly type?: string
  readonly user?: string
  readonly states: readonly TaskState[]
  readonly since?: Moment
  readonly until?: Moment
  readonly limit: number
}

/** Tasks, newest first. */
interface TaskOverview<Task = TaskSummary> {
  readonly tasks: Task[]
  /** Nodes whose tasks are missing. */
  readonly missing: readonly {readonly node: string; readonly reason: string}[]
  /** Nodes on which the login lacks Sys.Audit, so that only its own tasks are listed. */
  readonly ownOnly: readonly string[]
}

const ENDINGS: Readonly<Record<Exclude<TaskState, 'running'>, readonly TaskEnding[]>> = {
  ok: ['ok'],
  warnings: ['warning'],
  failed: ['error', 'unknown'],
}

/** The API has no value for "no limit". A node rotates its task index long before it reaches this size. */
const ALL_TASKS: TaskQuery = {nodes: [], states: [], limit: 1_000_000}

/** Lists the tasks of all nodes. */
export class TaskListService extends Service {
  private readonly finder = this.pve.service(GuestService)
  private readonly access = this.pve.repository(AccessRepository)
  private readonly limit = new NodeLimit()

  /** Lists tasks. An offline node is only a failure if the query names it. */
  list(query: TaskQuery): ResultAsync<TaskOverview, Failure> {
    return ResultAsync.combine([
      this.resolveNodes(query.nodes),
      this.resolveVmid(query.guest),
      this.access.permissions().orElse(() => okAsync<Permissions>({})),
    ]).andThen(([nodes, vmid, permissions]) => new ResultAsync(this.gather(nodes, {...query, vmid}, permissions)))
  }

  /** Like `list`, with short IDs and descriptions. */
  listDescribed(query: TaskQuery): ResultAsync<TaskOverview<DescribedTask>, Failure> {
    return ResultAsync.combine([this.list(query), this.cluster.resources('vm')]).map(([overview, {guests}]) => ({
      ...overview,
      tasks: describeTasks(overview.tasks, guests),
    }))
  }

  /** Describes tasks like `listDescribed`, by UPID. A guest that cannot be read keeps its VMID. */
  async describe(upids: readonly string[]): Promise<Map<string, string>> {
    const {guests} = await this.cluster.resources('vm').unwrapOr({guests: []})
    const descriptions = new Map<string, string>()
    for (const {id, node, startTime, type, upid} of compact(upids.map((text) => parseUpid(text)))) {
      const vmid = vmidOfTask(type, id)
      const guest = guests.find((candidate) => candidate.vmid === vmid)
      const others = guest === undefined ? [] : await this.taskList.list(node, {vmid: guest.vmid}).unwrapOr([])
      const task = defined({id, type, vmid, startedAt: startTime.toISOString()})
      descriptions.set(upid, describeTask(task, guests, others))
    }

    return descriptions
  }

  /**
   * Turns short IDs and UPIDs into distinct UPIDs. Only short IDs need requests. Fails with `usage`, `not-found` or
   * `ambiguous-name`, or with `node-offline` if the task may be on a node that did not answer.
   */
  resolve(ids: readonly string[]): ResultAsync<string[], Failure> {
    return this.steps(async function* () {
      const upids = new Set<string>()
      let overview: TaskOverview | undefined
      for (const id of ids) {
        if (isShortTaskId(id)) {
          overview ??= yield* this.list(ALL_TASKS)
          upids.add(yield* findUpid(id, overview))
        } else {
          yield* readUpid(id)
          upids.add(id)
        }
      }

      return ok([...upids])
    })
  }

  private resolveNodes(named: readonly string[]): ResultAsync<ClusterNode[], Failure> {
    return this.cluster.resources('node').andThen((resources) => {
      for (const node of named) {
        const known = checkNode(node, 'the list of its tasks', resources)
        if (known.isErr()) return errAsync(offlineNode(known.error, node))
      }

      return okAsync(resources.nodes.filter(({node}) => named.length === 0 || named.includes(node)))
    })
  }

  private resolveVmid(guest: string | undefined): ResultAsync<number | undefined, Failure> {
    if (guest === undefined) return okAsync(undefined)
    return this.finder
      .find(undefined, guest)
      .map(({vmid}): number | undefined => vmid)
      .orElse((failed) => {
        const numericId = vmidIn(guest)
        return failed.kind === 'not-found' && numericId !== undefined ? okAsync(numericId) : errAsync(failed)
      })
  }

  private async gather(
    nodes: readonly ClusterNode[],
    query: TaskQuery & {readonly vmid: number | undefined},
    permissions: Permissions,
  ): Promise<Result<TaskOverview, Failure>> {
    const requested = await Promise.all(
      nodes.map(async ({node, status}) =>
        status === 'offline'
          ? {node, reason: 'the node is offline'}
          : {node, listed: await this.limit.run(node, () => this.ofNode(node, query))},
      ),
    )
    const found = new Map<string, TaskSummary>()
    const missing: {node: string; reason: string}[] = []
    const failures: Failure[] = []
    for (const answer of requested) {
      if (answer.listed === undefined) {
        missing.push({node: answer.node, reason: answer.reason})
      } else if (answer.listed.isOk()) {
        for (const task of answer.listed.value) found.set(task.upid, task)
      } else {
        failures.push(answer.listed.error)
        missing.push({node: answer.node, reason: answer.listed.error.message})
      }
    }

    const [failed] = failures
    if (failed !== undefined && missing.length === nodes.length) return err(failed)

    const states = new Set<TaskState>(query.states)
    return ok({
      tasks: [...found.values()]
        .filter(({state}) => states.size === 0 || states.has(state))
        .sort((a, b) => naturalOrder(b.startedAt, a.startedAt))
        .slice(0, query.limit),
      missing,
      ownOnly: nodes
        .map(({node}) => node)
        .filter((node) => !hasOnNode(permissions, node, 'Sys.Audit') && missing.every((gone) => gone.node !== node)),
    })
  }

  /** Only finished tasks can be filtered by result. */
  private async ofNode(
    node: string,
    {states, nodes: _nodes, guest: _guest, ...query}: TaskQuery & {readonly vmid: number | undefined},
  ): Promise<Result<TaskSummary[], Failure>> {
    const {vmid, type, user, since, until, limit} = query
    const filter: TaskFilter = {limit, ...defined({vmid, type, user, since, until})}
    if (states.length === 0) return this.taskList.list(node, {...filter, source: 'all'})

    const endings = states.flatMap((state) => (state === 'running' ? [] : ENDINGS[state]))
    // Read the running tasks first, so that a task that ends between the two requests is not missed.
    const running = states.includes('running') ? await this.taskList.list(node, {...filter, source: 'active'}) : ok([])
    if (running.isErr() || endings.length === 0) return running

    const ended = await this.taskList.list(node, {...filter, source: 'archive', endings})
    return ended.map((tasks) => [...tasks, ...running.value])
  }
}

function findUpid(shortId: string, {missing, tasks}: TaskOverview): Result<string, Failure> {
  const candidates = tasks.map(({upid}) => upid).filter((upid) => shortTaskId(upid) === shortId)
  if (candidates.length > 1) {
    return fail('ambiguous-name', `${shortId} matches ${candidates.length} tasks`, {
      hint: `Use one of their UPIDs: ${candidates.join(' ')}`,
      details: {candidates},
    })
  }

  const [upid] = candidates
  if (upid !== undefined) return ok(upid)

  if (missing.length > 0) {
    const reasons = missing.map(({node, reason}) => `tasks of ${node} are missing: ${reason}`)
    return fail('node-offline', `cannot find task ${shortId}; ${reasons.join('; ')}`, {
      hint: prose`To list the nodes: ${homelab`proxmox node list`}`,
    })
  }

  return fail('not-found', `task ${shortId} not found`, {
    hint: prose`To list tasks with their IDs: ${homelab`proxmox task list`}`,
  })
}

function offlineNode(failed: Failure, node: string): Failure {
  return failed.kind === 'node-offline'
    ? {
        ...failed,
        message: `node ${node} is offline, so its tasks cannot be listed`,
        hint: prose`To list the nodes: ${homelab`proxmox node list`}`,
      }
    : failed
}
