import {err, ok, type Result, type ResultAsync} from 'neverthrow'
import {hasPrivilege} from '../../domain/access/permissions.js'
import {fail, isOutcomeUnknown, type Failure} from '../../domain/failure.js'
import {commandTopic, type GuestType} from '../../domain/guest.js'
import {isBeingCreated} from '../../domain/guest/nameless.js'
import {readOrigin} from '../../domain/guest/origin.js'
import {namesNewGuest} from '../../domain/task/clone-log.js'
import {pollDelay, type TaskSummary} from '../../domain/task/task.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {until} from '../../domain/time/until.js'
import {AccessRepository} from '../../repositories/access/access.js'
import {isGuestNotOnNode} from '../../repositories/failure.js'
import {tasksSince, type ExpectedTask} from '../operation/repeat.js'
import {pollingOptions, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'

/** A request may still be on its way, and Proxmox VE takes a VMID a moment before it starts the task. */
const ARRIVAL_MS = 500

/** What tells a new guest from those of other clients. */
export interface GuestMark {
  readonly type: GuestType
  /** The random part of the mark in its notes. */
  readonly nonce: string
  readonly pool?: string | undefined
}

/** A request for a new guest whose reply was lost. */
export interface LostRequest extends GuestMark {
  readonly vmid: number
  /** The node that has the guest when its task has ended. */
  readonly node: string
  readonly task: ExpectedTask
  /** When it was first sent, by the server's clock. */
  readonly sentAt: Date
}

/** Who has the VMID. Our guest has no `upid` if it is complete, and its task cannot be told from similar ones. */
export type VmidHolder = {readonly is: 'nobody' | 'other'} | {readonly is: 'ours'; readonly upid?: string}

/** One reading of the guest. `unmarked` and `unreadable` guests may still turn out to be ours. */
type Sighting =
  | {readonly is: 'nobody' | 'other' | 'unmarked'}
  | {readonly is: 'ours'; readonly isComplete: boolean}
  | {readonly is: 'unreadable'; readonly cause: Failure}

/**
 * Finds out whether a request has created its guest. Other jobs may use the same token, template, name and VMID, so
 * only the mark proves that a guest is ours.
 */
export class LostReplies extends Service {
  /**
   * Waits for the tasks that may be creating the guest, because a clone gets its notes and its pool late. Changes
   * nothing. Fails with `outcome-unknown` if the login cannot read the guest, or with `timeout` or `interrupted`.
   */
  async holderOf(request: LostRequest, what: string, options: WaitOptions): Promise<Result<VmidHolder, Failure>> {
    let awaited: ReadonlySet<string> | undefined

    const poll = async (): Promise<Result<VmidHolder | undefined, Failure>> => {
      if (awaited === undefined) {
        const first = await this.#readGuest(request)
        if (first.isErr()) return err(first.error)
        if (first.value.is === 'nobody' || first.value.is === 'other') return ok({is: first.value.is})

        await this.clock.sleep(ARRIVAL_MS, options.signal)
      }

      // The tasks are read before the guest, so a task that has ended has written everything.
      const tasks = await tasksSince(this.pve, request.task, {at: request.sentAt})
      if (tasks.isErr()) return err(tasks.error)

      // A task that starts after the VMID was taken cannot be creating this guest.
      const known = (awaited ??= new Set(tasks.value.map(({upid}) => upid)))
      return this.#judge(
        request,
        tasks.value.filter(({upid}) => known.has(upid)),
      )
    }

    options.onStep?.({text: `checking the ${what}, because the reply was lost`})
    await this.clock.sleep(ARRIVAL_MS, options.signal)
    return until<Result<VmidHolder, Failure>>(
      async () => {
        const holder = await poll()
        reportAnswer(options, what, holder)
        if (holder.isOk()) return holder.value && ok(holder.value)
        return isOutcomeUnknown(holder.error) ? undefined : unknownOutcome(request, what, holder.error)
      },
      pollingOptions(options, this.clock, pollDelay, `the outcome of the ${what}`),
    )
  }

  /** Returns undefined while a running task may change the answer. */
  #judge(request: LostRequest, tasks: readonly TaskSummary[]): ResultAsync<VmidHolder | undefined, Failure> {
    return this.steps<VmidHolder | undefined>(async function* () {
      const seen = yield* await this.#readGuest(request)
      if (seen.is === 'nobody' || seen.is === 'other') return ok({is: seen.is})

      const isRunning = tasks.some(({state}) => state === 'running')
      if (seen.is === 'ours') {
        const upid = yield* this.#ownTask(request, tasks, seen.isComplete)
        if (upid !== undefined) return ok({is: 'ours', upid})
        if (isRunning) return ok(undefined)
        return seen.isComplete ? ok({is: 'ours'}) : fail('locked', 'its task has ended, but the guest is still locked')
      }

      if (isRunning) return ok(undefined)
      if (seen.is !== 'unreadable' || tasks.every(({state}) => state === 'failed')) return ok({is: 'other'})

      // Our guest would be in its pool by now, and readable there.
      const isHidden = seen.cause.kind === 'permission' && (yield* await this.#seesPool(request.pool))
      return isHidden ? ok({is: 'other'}) : err(seen.cause)
    })
  }

  async #readGuest({node, nonce, task, type, vmid}: LostRequest): Promise<Result<Sighting, Failure>> {
    let cause: Failure | undefined
    // A clone moves from the node of its task to its own, so this order cannot miss it.
    for (const place of new Set([task.node, node])) {
      const config = await this.guests.config({type, vmid, node: place})
      if (config.isOk()) {
        const isComplete = !isBeingCreated(config.value)
        if (readOrigin(config.value['description'], vmid)?.nonce === nonce) return ok({is: 'ours', isComplete})
        return ok({is: isComplete ? 'other' : 'unmarked'})
      }

      if (isOutcomeUnknown(config.error)) return err(config.error)
      if (!isGuestNotOnNode(config.error)) cause = config.error
    }

    return this.cluster.isFree(vmid).map((isFree): Sighting => {
      if (isFree) return {is: 'nobody'}
      return cause === undefined ? {is: 'unmarked'} : {is: 'unreadable', cause}
    })
  }

  /** The task that has created our guest, if it can be told from the others. */
  #ownTask(
    {vmid}: LostRequest,
    tasks: readonly TaskSummary[],
    isComplete: boolean,
  ): ResultAsync<string | undefined, Failure> {
    return this.steps(async function* () {
      // A clone's task is listed under the VMID of its source.
      const named: TaskSummary[] = []
      for (const task of tasks) {
        const isNamed = task.vmid === vmid || namesNewGuest(yield* this.pve.service(TaskService).log(task.upid), vmid)
        if (isNamed) named.push(task)
      }

      const working = named.find(({state}) => state !== 'failed')
      if (working !== undefined || !isComplete) return ok((working ?? named[0])?.upid)

      const [only, another] = tasks.filter(({state}) => state !== 'failed')
      return ok(another === undefined ? only?.upid : undefined)
    })
  }

  async #seesPool(pool: string | undefined): Promise<Result<boolean, Failure>> {
    if (pool === undefined) return ok(false)

    const path = `/pool/${pool}`
    const permissions = await this.pve.repository(AccessRepository).permissions(path)
    return permissions.map((held) => hasPrivilege(held, path, 'VM.Audit'))
  }
}

function unknownOutcome({type}: LostRequest, what: string, cause: Failure): Result<never, Failure> {
  return fail('outcome-unknown', `the reply to the ${what} was lost, and its outcome is unknown: ${cause.message}`, {
    hint: prose`Check whether the guest exists before you try again: ${homelab`proxmox ${commandTopic(type)} list`}`,
  })
}
