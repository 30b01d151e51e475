import {okAsync, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import {switchToNoSubscription} from '../../domain/node/package-sources.js'
import {NodeInfoRepository} from '../../repositories/node/info.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import {Service} from '../service.js'
import {NodeInfoService} from './info.js'

export interface SwitchedRepositories extends TaskResult {
  readonly node: string
  /** Handles of the repositories that are enabled, such as `no-subscription`. */
  readonly enabled: readonly string[]
  /** URLs of the enterprise repositories that are disabled. */
  readonly disabled: readonly string[]
  /** False if the node already used the no-subscription repositories. */
  readonly changed: boolean
}

/** Changes the APT repositories of a node. */
export class NodeRepositoriesService extends Service {
  private readonly info = this.pve.repository(NodeInfoRepository)

  /**
   * Plans the switch from the enterprise repositories to the no-subscription repositories.
   * Fails with `not-found` for an unknown node, and with `node-offline` for an offline node.
   */
  planNoSubscription(node: string): ResultAsync<Plan<SwitchedRepositories, SwitchedRepositories>, Failure> {
    return this.pve
      .service(NodeInfoService)
      .subscription(node)
      .andThen((subscription) => this.info.packageSources(node).map((sources) => ({subscription, sources})))
      .map(({sources, subscription}) => {
        const {disable, enable, unreplaced} = switchToNoSubscription(sources)
        const changed = enable.length + disable.length > 0
        const result: SwitchedRepositories = {
          node,
          enabled: enable,
          disabled: disable.flatMap(({urls}) => urls),
          changed,
        }
        const warnings = unreplaced.map(
          (url) => `${node} will get no updates from ${url}: Proxmox VE offers no replacement`,
        )
        if (changed && subscription.status === 'active') {
          warnings.push(`${node} has an active subscription, so it could keep using the enterprise repository`)
        }

        // Enable first, so that an interrupted switch never leaves the node without a repository. Proxmox VE appends new entries,
        // so the indexes of the enterprise entries stay valid.
        const steps = [
          ...enable.map((handle) => () => this.info.enableRepository(node, handle)),
          ...disable.map((source) => () => this.info.disableRepository(node, source)),
        ]
        const apply = () => {
          let done: ResultAsync<unknown, Failure> = okAsync()
          for (const step of steps) done = done.andThen(step)
          return done.map(() => result)
        }

        return makePlan({preview: result, changes: changed, warnings, apply})
      })
  }
}
