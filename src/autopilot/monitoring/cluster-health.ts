import {ResultAsync, type Result} from 'neverthrow'
import type {ClusterResources} from '../../domain/cluster/resources.js'
import {asReported} from '../../domain/cluster/stalled.js'
import {defined} from '../../domain/defined.js'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import type {NodeStorage} from '../../domain/storage/storage.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import {NodeStorageRepository} from '../../repositories/storage/node-storages.js'
import {within} from '../../services/operation/within.js'
import {Service} from '../../services/service.js'
import type {Autopilot} from '../core/autopilot.js'
import {daysUntilFull, type StoragePoint} from './forecast.js'

/** The cluster data that health checks need: nodes, guests, storages and quorum. */
export interface ClusterHealthFacts extends Omit<ClusterResources, 'storages'> {
  readonly quorate: boolean
  /** The available storages. A shared storage is listed once, not once per node. */
  readonly storages: readonly GrowingStorage[]
  /** Unavailable storages of nodes that are online. */
  readonly unavailable: readonly NodeStorage[]
  /** The storages of stalled nodes, whose state is unknown. */
  readonly skipped?: readonly NodeStorage[]
  /** The VMIDs of the guests that are off while a backup of them is running, as in stop mode. */
  readonly stoppedForBackup?: readonly number[]
}

export interface GrowingStorage extends NodeStorage {
  /** Days until the storage is full; absent if there is no forecast. */
  readonly daysLeft?: number
  /** The storage's used space over the last month. */
  readonly history?: readonly StoragePoint[]
}

const HOUR_MS = 3_600_000
/** Only storages that are fuller than this fraction get a forecast of when they will be full. */
const MIN_FORECAST_USAGE = 0.5

export class ClusterHealth extends Service {
  private readonly forecasts = new Map<string, Pick<GrowingStorage, 'daysLeft' | 'history'> & {readonly at: number}>()

  /**
   * Reads the nodes, guests, storages and quorum of the cluster. Passes on the failure of any API request, such as
   * `unreachable` or `authentication`.
   * @param minUsage read the usage history only for storages that are fuller than this fraction
   */
  read(minUsage = MIN_FORECAST_USAGE): ResultAsync<ClusterHealthFacts, Failure> {
    return ResultAsync.combine([this.cluster.resources(undefined, 'all'), this.cluster.status()] as const).andThen(
      ([resources, {cluster}]) => {
        const usable = asReported(resources).storages.filter(({available}) => available)
        const online = new Set(resources.nodes.filter(({status}) => status === 'online').map(({node}) => node))
        const unavailable = resources.storages.filter(({available, node}) => !available && online.has(node))
        const skipped = resources.storages.filter(({node}) => resources.stalled?.includes(node))
        const distinct = usable.filter(
          (entry) => !entry.shared || usable.find(({storage}) => storage === entry.storage) === entry,
        )
        return ResultAsync.fromSafePromise(
          Promise.all([
            Promise.all(distinct.map((entry) => this.withForecast(entry, minUsage))),
            this.stoppedForBackup(resources.guests),
          ]),
        ).map(([storages, stoppedForBackup]) => ({
          ...resources,
          storages,
          unavailable,
          skipped,
          stoppedForBackup,
          quorate: cluster?.quorate ?? true,
        }))
      },
    )
  }

  /** The lock alone is no proof: a crash during a backup leaves it behind, and the guest then cannot start. */
  private async stoppedForBackup(guests: readonly Guest[]): Promise<number[]> {
    const locked = guests.filter(({lock, status}) => lock === 'backup' && status !== 'running')
    if (locked.length === 0) return []

    const tasks = await this.pve.repository(TaskRepository).recent().unwrapOr([])
    const busyNodes = tasks.filter(({state, type}) => type === 'vzdump' && state === 'running').map(({node}) => node)
    return locked.filter(({node}) => busyNodes.includes(node)).map(({vmid}) => vmid)
  }

  /**
   * Adds the usage history and a forecast to a storage. If the history cannot be read, the storage gets no forecast.
   */
  private async withForecast(entry: NodeStorage, minUsage: number): Promise<GrowingStorage> {
    const {node, storage, totalBytes = 0, usedBytes = 0} = entry
    if (usedBytes < totalBytes * minUsage || totalBytes === 0) return entry

    const key = `${node}/${storage}`
    const now = this.clock.now()
    let known = this.forecasts.get(key)
    if (known === undefined || now - known.at >= HOUR_MS) {
      const read = await this.pve.repository(NodeStorageRepository).history(node, storage)
      const history = read.unwrapOr([])
      known = {at: now, history, ...defined({daysLeft: daysUntilFull(history, totalBytes)})}
      this.forecasts.set(key, known)
    }

    const {at: _, ...forecast} = known
    return {...entry, ...forecast}
  }
}

const TIMEOUT_MS = 15_000

/** Reads the cluster's state with a time limit, and connects to the cluster on first use. */
export class ClusterWatch {
  constructor(private readonly autopilot: Autopilot) {}

  /**
   * Reads the cluster's state. Fails if the time limit is exceeded. Also returns the failures of `ClusterHealth.read`.
   * @param minUsage read the usage history only for storages that are fuller than this fraction
   */
  read(minUsage?: number): PromiseLike<Result<ClusterHealthFacts, Failure>> {
    const read = async (): Promise<Result<ClusterHealthFacts, Failure>> =>
      (await this.autopilot.cluster()).asyncAndThen((pve) => pve.service(ClusterHealth).read(minUsage))
    return within(read(), TIMEOUT_MS)
  }
}
