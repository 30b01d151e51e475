import type {Result} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {Autopilot} from '../../../core/autopilot.js'
import type {AutopilotSettings} from '../../../core/settings/settings.js'
import {isInCluster} from '../../../core/settings/target.js'
import {ClusterWatch, type ClusterHealthFacts} from '../../../monitoring/cluster-health.js'

const MIN_INTERVAL_MS = 60_000
/** While the cluster is being read again, pages show the cached state only if it is younger than this. */
const MAX_AGE_MS = 3 * MIN_INTERVAL_MS
/** A page waits at most this long for the cluster, and then shows a placeholder. */
const MAX_WAIT_MS = 300
const NO_CLUSTER: ClusterHealthFacts = {quorate: true, nodes: [], guests: [], storages: [], unavailable: []}

/** The cached state of the cluster. Both `facts` and `problem` are absent until the cluster has responded. */
export interface ClusterSnapshot {
  readonly facts?: ClusterHealthFacts
  /** Why the cluster could not be read. */
  readonly problem?: string
  /** When the cluster was read, in ms since 1970. */
  readonly readAt?: number
}

/** Caches the state of the cluster. Page requests refresh the cache, at most once a minute. */
export class ClusterCache {
  private request: {readonly at: number; readonly finished: Promise<void>} | undefined
  private snapshot: ClusterSnapshot = {}
  /**
   * The settings at the time the cache was filled. If they change, the cache is cleared, because they may name a
   * different cluster.
   */
  #settings: AutopilotSettings | undefined

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns the cached state of the cluster. If nothing is cached, waits up to `maxWaitMs` for the cluster. */
  async latest(maxWaitMs = MAX_WAIT_MS): Promise<ClusterSnapshot> {
    const {settings, timing} = this.autopilot
    const now = timing.now()
    if (settings !== this.#settings) {
      this.#settings = settings
      this.request = undefined
      this.snapshot = {}
    }

    if (this.snapshot.facts !== undefined && now - (this.request?.at ?? now) >= MAX_AGE_MS) this.snapshot = {}
    if (this.request === undefined || now - this.request.at >= MIN_INTERVAL_MS) {
      const read = Promise.resolve(this.autopilot.part(ClusterWatch).read(0))
      this.request = {at: now, finished: read.then((result) => this.store(result, now, settings))}
    }

    if (this.snapshot.readAt === undefined) {
      let timer: NodeJS.Timeout | undefined
      const timeout = new Promise<void>((resolve) => (timer = setTimeout(resolve, maxWaitMs)))
      await Promise.race([this.request.finished, timeout])
      clearTimeout(timer)
    }

    return this.snapshot
  }

  private store(result: Result<ClusterHealthFacts, Failure>, readAt: number, settings: AutopilotSettings): void {
    if (settings !== this.#settings) return

    const {guests, services} = settings
    const needsCluster = guests !== undefined || services.some((service) => isInCluster(service))
    if (result.isOk()) this.snapshot = {facts: result.value, readAt}
    else if (result.error.kind === 'config-invalid' && !needsCluster) this.snapshot = {facts: NO_CLUSTER, readAt}
    else this.snapshot = {problem: result.error.message, readAt}
  }
}
