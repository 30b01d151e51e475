import {ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import type {Pending} from '../../domain/entry/kind.js'
import {failure, type Failure} from '../../domain/failure.js'
import type {TaskReport} from '../../domain/task/task.js'
import {homelab, prose, runOn} from '../../domain/text/advice.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {NodeRepository} from '../../repositories/node/nodes.js'
import {PendingRepository} from '../../repositories/pending.js'
import {makePlan, type Plan, type TaskResult} from '../operation/plan.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {checkSdnReloads} from './sdn-reloads.js'

export interface PendingPreview {
  readonly node?: string
  /** Lines of a diff for a node's network. */
  readonly changes: readonly string[]
  readonly changed: boolean
}

export interface PendingResult extends PendingPreview, TaskResult {
  readonly task?: TaskReport
}

/** A node counts as unreachable if it does not respond for this long after a network change. */
const UNRESPONSIVE_MS = 60_000

/** Applies and reverts pending network changes. */
export class PendingService extends Service {
  private readonly pending = this.pve.repository(PendingRepository)
  private readonly nodes = this.pve.repository(NodeRepository)
  private readonly tasks = this.pve.service(TaskService)

  /**
   * The changes that will be applied.
   * @param node empty for the SDN, which belongs to the whole cluster
   */
  list(pending: Pending, node: string): ResultAsync<readonly string[], Failure> {
    return this.pending.list(pending, node)
  }

  /** @param node empty for the SDN, which belongs to the whole cluster */
  planApply(pending: Pending, node: string): ResultAsync<Plan<PendingPreview, PendingResult>, Failure> {
    return this.plan(pending, node, (waitOptions) => this.apply(pending, node, waitOptions))
  }

  planRevert(node: string): ResultAsync<Plan<PendingPreview, PendingResult>, Failure> {
    return this.plan('network', node, () => this.pending.revert(node).map(() => ({})))
  }

  /** Applies the changes, and waits until the node answers again. Fails with `task-failed` if a node's reload fails. */
  apply(pending: Pending, node: string, waitOptions: WaitOptions): ResultAsync<{task: TaskReport}, Failure> {
    const what = pending === 'sdn' ? 'applying the SDN' : `applying the network of ${node}`
    let heard = awakeTime(this.clock)
    return this.steps(async function* () {
      const upid = yield* this.pending.apply(pending, node)
      let task = yield* this.tasks.wait(upid, what, waitOptions, {
        onPoll: async (silent) => {
          if (!silent) heard = awakeTime(this.clock)
          return awakeTime(this.clock) - heard > UNRESPONSIVE_MS ? unreachableAfterReload(node, upid) : undefined
        },
      })
      if (task.outcome === 'failed') {
        task = yield* this.tasks.waitOk(upid, what, waitOptions).mapErr((cause) => withReloadHint(cause, node))
      }

      const reloaded =
        pending === 'sdn' ? checkSdnReloads(this.pve, upid, waitOptions) : this.answers(node, upid, waitOptions)
      yield* reloaded.mapErr((cause) => (cause.kind === 'task-failed' ? withReloadHint(cause, node) : cause))
      return ok({task})
    })
  }

  private plan(
    pending: Pending,
    node: string,
    apply: (waitOptions: WaitOptions) => ResultAsync<Partial<PendingResult>, Failure>,
  ) {
    return this.pending.list(pending, node).map((changes) => {
      const preview = {...(node !== '' && {node}), changes, changed: changes.length > 0}
      return makePlan<PendingPreview, PendingResult>({
        preview,
        changes: preview.changed,
        apply: (options) =>
          preview.changed ? apply(options).map((result) => ({...preview, ...result})) : okAsync(preview),
      })
    })
  }

  private answers(node: string, upid: string, waitOptions: WaitOptions): ResultAsync<void, Failure> {
    let answer: Result<void, Failure> = ok(undefined)
    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      answer = (await this.nodes.status(node)).map(() => undefined)
      return answer.isOk() ? answer : undefined
    }

    const late = (): Result<void, Failure> =>
      answer.mapErr((failed) => (failed.kind === 'interrupted' ? failed : unreachableAfterReload(node, upid)))
    const deadline = awakeTime(this.clock) + UNRESPONSIVE_MS
    return new ResultAsync(until(poll, {clock: this.clock, deadline, late, pauseMs: 1000, signal: waitOptions.signal}))
  }
}

/** After a failed reload nothing is pending, so `network apply` and `sdn apply` would not reload again. */
function withReloadHint(cause: Failure, node: string): Failure {
  const path = node === '' ? '/cluster/sdn' : `/nodes/${node}/network`
  const hint = prose`The new settings are saved, but may not be in effect. Fix the cause, then reload: ${homelab`proxmox api put ${path}`}`
  return {...cause, hint}
}

function unreachableAfterReload(node: string, upid: string): Failure {
  return failure('outcome-unknown', `node ${node} has not responded since its network was changed`, {
    hint: prose`On the node's local console, correct /etc/network/interfaces and run: ${runOn('node')`ifreload -a`}`,
    upid,
    details: {node},
  })
}
