import type {Result} from 'neverthrow'

import type {Failure} from '../../../domain/failure.js'
import {ClusterWatch, type ClusterFacts} from '../../monitoring/cluster-health.js'
import type {Autopilot} from '../../autopilot.js'
import {isInCluster} from '../../settings/target.js'

const FRESH_MS = 60_000
/** Older facts are not shown while new ones are read. */
const MAX_AGE_MS = 3 * FRESH_MS
/** Maximum time that a page waits for the cluster. */
const MAX_WAIT_MS = 300
const NO_CLUSTER: ClusterFacts = {quorate: true, nodes: [], guests: [], storages: [], unavailable: []}

/** Caches the state of the cluster. It is read again at most once a minute, and only when a page is requested. */
export class ClusterCache {
  #asked: {readonly at: number; readonly answer: Promise<void>} | undefined
  #facts: ClusterFacts | undefined
  #problem: string | undefined

  constructor(private readonly autopilot: Autopilot) {}

  /** Returns recent facts, or why the cluster cannot be read. Returns neither if it has not answered within `maxWaitMs`. */
  async latest(maxWaitMs = MAX_WAIT_MS): Promise<{readonly facts?: ClusterFacts; readonly problem?: string}> {
    const now = this.autopilot.timing.now()
    if (this.#asked !== undefined && now - this.#asked.at >= MAX_AGE_MS) this.#facts = undefined
    if (this.#asked === undefined || now - this.#asked.at >= FRESH_MS)
      this.#asked = {
        at: now,
        answer: Promise.resolve(this.autopilot.part(ClusterWatch).read(0)).then((read) => this.take(read)),
      }
    if (this.#facts === undefined && this.#problem === undefined) {
      let timer: NodeJS.Timeout | undefined
      const late = new Promise<void>((resolve) => (timer = setTimeout(resolve, maxWaitMs)))
      await Promise.race([this.#asked.answer, late])
      clearTimeout(timer)
    }

    return {...(this.#facts && {facts: this.#facts}), ...(this.#problem !== undefined && {problem: this.#problem})}
  }

  private take(read: Result<ClusterFacts, Failure>): void {
    const {guests, services} = this.autopilot.settings
    const needsCluster = guests !== undefined || services.some((service) => isInCluster(service))
    const isUnused = read.isErr() && read.error.kind === 'config-invalid' && !needsCluster
    this.#facts = isUnused ? NO_CLUSTER : read.unwrapOr(undefined)
    this.#problem = read.isErr() && !isUnused ? read.error.message : undefined
  }
}
