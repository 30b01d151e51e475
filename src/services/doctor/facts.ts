import {err, ok, ResultAsync, type Result} from 'neverthrow'
import type {Permissions} from '../../domain/access/permissions.js'
import type {IgnoreRule} from '../../domain/audit/ignore.js'
import type {AuditReport} from '../../domain/audit/report.js'
import type {RecordedHa} from '../../domain/cluster-power/record.js'
import type {ClusterResources, ClusterStatus} from '../../domain/cluster/resources.js'
import type {OnNode} from '../../domain/doctor/node-rules.js'
import type {StorageOnNode} from '../../domain/doctor/storage-rules.js'
import {fullPools, type FullPool} from '../../domain/doctor/zfs-rules.js'
import {fail, type Failure} from '../../domain/failure.js'
import {byVmid, type Guest} from '../../domain/guest.js'
import type {NodeDetails} from '../../domain/node/info.js'
import type {StoragePool} from '../../domain/node/physical-disk.js'
import type {RecordedTest} from '../../domain/restore-test/recorded.js'
import type {SshSettings} from '../../domain/shell/ssh-command.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {runOn} from '../../domain/text/advice.js'
import {shellWord} from '../../domain/text/shell-words.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {isUnanswered} from '../../repositories/failure.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import {PhysicalDiskRepository} from '../../repositories/node/disks.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import type {Pve} from '../../repositories/pve.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {StorageRepository} from '../../repositories/storage/storages.js'
import {BackupAuditService, type Waivers} from '../audit/audit.js'
import {Inventory} from '../lookup/inventory.js'
import {successfulValues, fanOut, type TargetResult} from '../operation/fan-out.js'
import {within} from '../operation/within.js'

/** Maximum number of parallel requests per fact (docs/proxmox/api.md, "Load"). */
const PARALLEL = 8
/** After this number of consecutive timeouts, no further requests are sent for a fact. */
const MAX_TIMEOUTS = 2 * PARALLEL
/** Factor for the timeout of a step that consists of several requests. */
export const SEVERAL_REQUESTS = 4

export interface DoctorSettings {
  /** How long to wait for a response. */
  readonly timeoutMs: number
  /** The user or API token: `root@pam`, `automation@pve!homelab`. */
  readonly login: string
  readonly ssh?: SshSettings
  readonly auditIgnore?: readonly IgnoreRule[]
  readonly auditWaivers?: Waivers
  readonly backupTests?: readonly RecordedTest[]
  /** Set if a `cluster shutdown` on this machine has not been undone. */
  readonly haBeforeShutdown?: RecordedHa | undefined
}

/** The data that the checks need. Each fact is read once, when a check first needs it. */
export class Facts {
  readonly #read = new Map<string, ResultAsync<unknown, Failure>>()

  constructor(
    readonly pve: Pve,
    readonly settings: DoctorSettings,
  ) {}

  status(): ResultAsync<ClusterStatus, Failure> {
    return this.once('status', () => this.within(this.pve.repository(Inventory).status(), SEVERAL_REQUESTS))
  }

  resources(): ResultAsync<ClusterResources, Failure> {
    return this.once('resources', () => this.within(this.pve.repository(Inventory).resources(), SEVERAL_REQUESTS))
  }

  permissions(): ResultAsync<Permissions, Failure> {
    return this.once('permissions', () =>
      this.within(this.pve.repository(AccessRepository).permissions(), SEVERAL_REQUESTS),
    )
  }

  /** The nodes that are online, with an error for those that do not respond. */
  nodeReachability(): ResultAsync<readonly TargetResult<unknown>[], Failure> {
    return this.once('reached', () =>
      this.resources().andThen((resources) =>
        this.ofEach(
          resources.nodes.flatMap(({node, status}) => (status === 'offline' ? [] : [node])),
          (node) => this.reach(node),
          String,
          3,
        ),
      ),
    )
  }

  /** Nodes that respond, so that further requests make sense. */
  respondingNodes(): ResultAsync<ReadonlySet<string>, Failure> {
    return this.nodeReachability().map(
      (nodes) => new Set(nodes.flatMap(({ok: answers, target}) => (answers ? [target] : []))),
    )
  }

  /** The backup audit, without the guests on nodes that do not respond. */
  audit(): ResultAsync<AuditReport, Failure> {
    const {pve, settings} = this
    return this.once('audit', () =>
      this.respondingNodes().andThen((nodes) =>
        pve.service(BackupAuditService).audit({
          ignore: settings.auditIgnore ?? [],
          waivers: settings.auditWaivers,
          tests: settings.backupTests ?? [],
          timeoutMs: settings.timeoutMs,
          skip: (guest) => !nodes.has(guest.node),
        }),
      ),
    )
  }

  /** Details of all nodes that respond. */
  nodes(): ResultAsync<readonly TargetResult<NodeDetails>[], Failure> {
    return this.once('nodes', () => this.ofNodes((node) => this.pve.repository(NodeRepository).details(node)))
  }

  /** The ZFS pools and thin pools of all nodes that respond. */
  pools(): ResultAsync<readonly TargetResult<StoragePool[]>[], Failure> {
    return this.once('pools', () => this.ofNodes((node) => this.pve.repository(PhysicalDiskRepository).pools(node), 2))
  }

  /** The ZFS pools that are almost full, with their storages if those can be read. */
  fullPools(): ResultAsync<FullPool[], Failure> {
    return this.once('fullPools', () =>
      this.pools().map(async (nodes) => {
        const pools = successfulValues(nodes).flat()
        if (pools.every(({sizeBytes}) => sizeBytes === undefined)) return []
        return fullPools(pools, await this.within(this.pve.repository(StorageRepository).list()).unwrapOr([]))
      }),
    )
  }

  /**
   * Storages with their contents. A shared storage appears once, plus once for each node that reports it as
   * unavailable. The storages of stalled nodes are skipped.
   */
  storages(): ResultAsync<readonly StorageOnNode[], Failure> {
    const storages = this.pve.repository(NodeStorageRepository)
    return this.once('storages', () =>
      ResultAsync.combine([this.resources(), this.respondingNodes()] as const).andThen(([resources, answering]) => {
        const {stalled = []} = resources
        const known = resources.storages.filter(({node}) => answering.has(node))
        const here = known.filter(({node}) => !stalled.includes(node))
        const isFirst = (nodeStorage: NodeStorage) =>
          here.find((other) => other.available && other.storage === nodeStorage.storage) === nodeStorage
        const places = here.filter(
          (nodeStorage) => !nodeStorage.shared || !nodeStorage.available || isFirst(nodeStorage),
        )
        return this.ofEach(places, ({node, storage}) => storages.volumes(node, storage)).map((listed) =>
          known.map((nodeStorage): StorageOnNode => {
            if (stalled.includes(nodeStorage.node)) return {...nodeStorage, isSkipped: true}

            const result = listed[places.indexOf(nodeStorage)]
            if (result === undefined) return nodeStorage
            return result.ok
              ? {...nodeStorage, available: true, volumes: result.value}
              : {
                  ...nodeStorage,
                  // A backup server can take long to list its backups.
                  available: nodeStorage.available && isUnanswered(result.error),
                  reason: result.error.message,
                }
          }),
        )
      }),
    )
  }

  /**
   * Returns a function that builds an SSH command for a node, using the cluster's own addresses. The default node is
   * the server that responded.
   */
  onNode(): ResultAsync<OnNode, never> {
    const {hosts = {}, identityFile, port, user = 'root'} = this.settings.ssh ?? {}
    const {hostname} = new URL(this.pve.connection.endpoints.current?.url ?? 'https://localhost')
    const options = [
      ...(port === undefined ? [] : ['-p', String(port)]),
      ...(identityFile === undefined ? [] : ['-i', identityFile]),
    ]
    return this.status()
      .map(({members}) => members)
      .orElse(() => ok([]))
      .map((members) => (line, node) => {
        const address = members.find((member) => member.node === node)?.ip
        const host = node === undefined ? hostname : ((Object.hasOwn(hosts, node) ? hosts[node] : address) ?? node)
        const script = user === 'root' ? line : `sudo sh -c ${shellWord(line)}`
        return runOn('this-computer')`ssh -t ${options} ${user}@${host} ${script}`
      })
  }

  /** Guests on nodes that respond. */
  guests(): ResultAsync<Guest[], Failure> {
    return ResultAsync.combine([this.resources(), this.respondingNodes()] as const).map(([{guests}, answering]) =>
      guests.filter(({node}) => answering.has(node)).sort(byVmid),
    )
  }

  /**
   * Sends a request to each node that responds.
   * @param patience factor for the timeout
   */
  ofNodes<T>(
    ask: (node: string) => ResultAsync<T, Failure>,
    patience = 1,
  ): ResultAsync<readonly TargetResult<T>[], Failure> {
    return this.respondingNodes().andThen((nodes) => this.ofEach([...nodes], ask, String, patience))
  }

  /**
   * Sends one request per target; a failure does not stop the others. If the server stops responding, the remaining
   * targets fail with `timeout` without a request.
   */
  ofEach<I, T>(
    targets: readonly I[],
    ask: (target: I) => ResultAsync<T, Failure>,
    nameOf: (target: I) => string = String,
    patience = 1,
  ): ResultAsync<readonly TargetResult<T>[], Failure> {
    let timeouts = 0
    const answer = async (target: I): Promise<Result<T, Failure>> => {
      if (timeouts >= MAX_TIMEOUTS) return fail('timeout', `skipped after ${MAX_TIMEOUTS} requests without an answer`)

      const result = await this.within(ask(target), patience)
      timeouts = result.isErr() && result.error.kind === 'timeout' ? timeouts + 1 : 0
      return result
    }

    return ResultAsync.fromSafePromise(fanOut(targets, nameOf, answer, {parallel: PARALLEL}))
  }

  /**
   * Limits the time for a result; `timeout` if it takes longer. The request itself is not aborted.
   * @param answers number of consecutive requests
   */
  within<T>(answer: ResultAsync<T, Failure>, answers = 1): ResultAsync<T, Failure> {
    return within(answer, this.settings.timeoutMs * answers)
  }

  /**
   * Checks that the node's main API daemon responds; a refusal counts as a response. Reading the version is not enough,
   * because that works even while the daemon is busy.
   */
  private reach(node: string): ResultAsync<unknown, Failure> {
    return this.within(this.pve.repository(GuestRepository).list(node, 'lxc')).orElse((failed) => {
      if (isUnanswered(failed)) return this.within(this.pve.repository(NodeRepository).version(node))
      return failed.kind === 'unreachable' ? err(failed) : ok(undefined)
    })
  }

  private once<T>(name: string, read: () => ResultAsync<T, Failure>): ResultAsync<T, Failure> {
    const known = this.#read.get(name) as ResultAsync<T, Failure> | undefined
    if (known !== undefined) return known

    const first = read()
    this.#read.set(name, first)
    return first
  }
}
