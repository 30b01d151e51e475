import {errAsync, ok, okAsync, ResultAsync, safeTry} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {HistorySpan} from '../../domain/guest/current-status.js'
import {
  clockOffset,
  isDown,
  type NodeCertificate,
  type NodeDetails,
  type NodeService,
  type NodeTime,
  type NodeUpdate,
  type NodeUsagePoint,
  type Subscription,
} from '../../domain/node/info.js'
import type {TaskReport} from '../../domain/task/task.js'
import {naturalOrder} from '../../domain/text/natural-order.js'
import {NodeInfoRepository, type SyslogFilter} from '../../repositories/node/info.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {checkNode} from '../lookup/node.js'
import {fanOut, type TargetResult} from '../operation/fan-out.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

const DAY_MS = 24 * 60 * 60 * 1000
/** Number of nodes to query at the same time. */
const PARALLEL = 8

/** Current and recent resource usage of a node. */
export interface NodeStats extends NodeDetails {
  readonly historySpan?: HistorySpan
  /** Oldest first. Points without measurements only have their time. */
  readonly history?: readonly NodeUsagePoint[]
}

/** Reads information about nodes. Checks first that the node exists and is online, because the server's errors would be less clear. */
export class NodeInfoService extends Service {
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly info = this.pve.repository(NodeInfoRepository)
  private readonly tasks = this.pve.service(TaskService)

  /** The CPU usage is that of node lists, and the I/O wait that of the last measured minute. */
  details(node: string): ResultAsync<NodeDetails, Failure> {
    const {cluster, info, nodes} = this
    return safeTry(async function* () {
      const resources = yield* cluster.resources('node')
      yield* checkNode(node, undefined, resources)
      const details = yield* nodes.details(node)
      const history = await info.history(node, 'hour').unwrapOr([])
      const cpuUsage = resources.nodes.find((listed) => listed.node === node)?.cpuUsage
      const ioWait = history.findLast((point) => point.ioWait !== undefined)?.ioWait
      return ok({...details, ...defined({cpuUsage, ioWait})})
    })
  }

  services(node: string): ResultAsync<NodeService[], Failure> {
    return this.requireOnline(node).andThen(() => this.info.services(node))
  }

  servicesDown(node: string): ResultAsync<NodeService[], Failure> {
    return ResultAsync.combine([this.services(node), this.cluster.status()] as const).map(([services, {cluster}]) =>
      services.filter((service) => isDown(service, cluster === undefined)),
    )
  }

  /** The last lines of the system log; with a filter, the first matching ones. */
  syslog(node: string, filter: Omit<SyslogFilter, 'start'>): ResultAsync<string[], Failure> {
    const {limit, service, since, until} = filter
    const isFiltered = since !== undefined || until !== undefined || service !== undefined
    return this.requireOnline(node).andThen(() =>
      isFiltered ? this.info.syslog(node, {...filter, start: 0}) : this.info.lastLog(node, limit),
    )
  }

  /** @param refresh check for updates first */
  updates(node: string, refresh: boolean, waitOptions: WaitOptions): ResultAsync<NodeUpdate[], Failure> {
    return this.requireOnline(node)
      .andThen((): ResultAsync<unknown, Failure> =>
        refresh ? this.checkForUpdates(node, waitOptions) : okAsync(undefined),
      )
      .andThen(() => this.info.updates(node))
      .map((updates) => [...updates].sort((a, b) => naturalOrder(a.package, b.package)))
  }

  certificates(node: string): ResultAsync<NodeCertificate[], Failure> {
    return this.requireOnline(node)
      .andThen(() => this.info.certificates(node))
      .map((certificates) =>
        certificates.map((certificate) => ({
          ...certificate,
          ...(certificate.notAfter !== undefined && {
            daysLeft: Math.floor(
              (Date.parse(certificate.notAfter) - Math.max(this.clock.now(), this.pve.serverClock.now())) / DAY_MS,
            ),
          }),
        })),
      )
  }

  subscription(node: string): ResultAsync<Subscription, Failure> {
    return this.requireOnline(node).andThen(() => this.info.subscription(node))
  }

  /** The time of a node, and its offset from this machine's clock. */
  time(node: string): ResultAsync<NodeTime, Failure> {
    return this.requireOnline(node).andThen(() => this.measuredTime(node))
  }

  /** Reads the time of several online nodes at the same time. */
  async times(nodes: readonly string[]): Promise<readonly TargetResult<NodeTime>[]> {
    return fanOut(
      nodes,
      (node) => node,
      (node) => this.measuredTime(node),
      {parallel: PARALLEL, failFast: false},
    )
  }

  stats(node: string, span?: HistorySpan): ResultAsync<NodeStats, Failure> {
    return this.details(node).andThen((details) =>
      span === undefined
        ? okAsync<NodeStats, Failure>(details)
        : this.info.history(node, span).map((history): NodeStats => ({...details, historySpan: span, history})),
    )
  }

  /** The named nodes, or all that are online. */
  select(names: readonly string[]): ResultAsync<string[], Failure> {
    return this.cluster.resources('node').andThen((resources) => {
      const known = resources.nodes.map(({node}) => node).sort(naturalOrder)
      if (names.length === 0) {
        return okAsync(
          known.filter((name) =>
            resources.nodes.some((nodeEntry) => nodeEntry.node === name && nodeEntry.status === 'online'),
          ),
        )
      }

      for (const name of names) {
        const checked = checkNode(name, undefined, resources)
        if (checked.isErr()) return errAsync(checked.error)
      }

      return okAsync([...new Set(names)])
    })
  }

  /** Like `time`, without checking first that the node is online. */
  measuredTime(node: string): ResultAsync<NodeTime, Failure> {
    const requested = this.clock.now()
    return this.nodes
      .time(node)
      .map((reported) => ({...reported, ...clockOffset(reported.time, requested, this.clock.now())}))
  }

  private checkForUpdates(node: string, waitOptions: WaitOptions): ResultAsync<TaskReport, Failure> {
    return this.info
      .refreshUpdates(node)
      .andThen((upid) => this.tasks.waitOk(upid, `the update check on ${node}`, waitOptions))
  }

  private requireOnline(node: string): ResultAsync<void, Failure> {
    return this.select([node]).map(() => undefined)
  }
}
