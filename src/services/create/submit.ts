import {err, ok, type Result} from 'neverthrow'
import {fail, failure, hasReason, hasTaskEnded, withDetails, type Failure} from '../../domain/failure.js'
import {guestLabel, commandTopic} from '../../domain/guest.js'
import {hasFilledPool} from '../../domain/storage/pool-watch.js'
import {hasBegunDisks} from '../../domain/task/clone-log.js'
import {pollDelay, type TaskReport} from '../../domain/task/task.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {until} from '../../domain/time/until.js'
import {
  isDiskLock,
  isLockTimeout,
  isLockTimeoutOf,
  isNotStarted,
  isVmidRetired,
  isVmidTaken,
} from '../../repositories/failure.js'
import type {ApplyOptions} from '../operation/plan.js'
import {recoverTask} from '../operation/repeat.js'
import {checkDeadline, pollingOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {PoolGuard} from '../storage/pool-guard.js'
import {TaskService} from '../task/tasks.js'
import type {CreationTask} from './creation-task.js'
import {VmidPicker} from './free-vmid.js'
import {LostReplies} from './lost-reply.js'

/**
 * Maximum number of attempts if other clients take the VMID. The number of VMIDs to choose from doubles each time, so even with
 * 25 clients about five attempts are enough.
 */
const MAX_RACES = 40
/** How often a request is sent if it is lost on its way. */
const MAX_SENDS = 6
/** Retry interval in ms while another clone locks the container. */
const BUSY_POLL_MS = 1000

/** The VMID conflicts of one guest so far. */
interface Races {
  count: number
  /** Attempts that could not lock the source of a clone. */
  lockTimeouts?: number
  /** VMIDs that other clients took first. */
  readonly lost: Set<number>
  /** The requests for the current VMID whose replies were lost. Each of them may still create the guest. */
  unanswered?: {readonly sentAt: Date; count: number} | undefined
}

/** A creation task that has started. */
export interface RunningCreation {
  readonly creation: CreationTask
  readonly vmid: number
  /** Absent if the reply was lost, and the guest is complete. */
  readonly upid?: string | undefined
  /** True if the task was found in the task list, and may be another client's. */
  readonly isUnproved?: boolean
  readonly races: Races
}

type Attempt = Pick<RunningCreation, 'creation' | 'races' | 'vmid'>

interface SubmittedGuest {
  readonly vmid: number
  /** Contains only the UPID if the command did not wait. Absent like `RunningCreation.upid`. */
  readonly task?: TaskReport
}

/**
 * Runs creation tasks, and picks another VMID if a different client takes one first. VMIDs cannot be reserved, and the
 * conflict may show in the response or only in the task.
 */
export class NewGuestService extends Service {
  private readonly vmids = this.pve.service(VmidPicker)

  /** Starts the task and, unless `options.detach` is set, waits for it. */
  async submit(creation: CreationTask, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const started = await this.start(creation, options)
    if (started.isErr()) return err(started.error)
    if (options.detach !== true) return this.wait(started.value, options)

    const {upid, vmid} = started.value
    return ok({vmid, ...(upid !== undefined && {task: {upid, outcome: 'ok', exitStatus: '', durationSeconds: 0}})})
  }

  /**
   * Sends the request until the server accepts a VMID. With `options.detach`, that VMID is proved ours. A failure has
   * the last VMID in its `details`.
   */
  async start(creation: CreationTask, options: ApplyOptions): Promise<Result<RunningCreation, Failure>> {
    const races: Races = {count: 0, lost: new Set()}
    const vmid = creation.vmid ?? creation.firstVmid
    const started = await (vmid === undefined
      ? this.sendWithFreeVmid(creation, races, options)
      : this.send({creation, vmid, races}, options))

    if (started.isOk() && options.detach) await new PoolGuard(this.pve, creation.writes, options).leaveUnwatched()
    return started
  }

  /** Waits for the task. After a conflict, the result is that of another task, with another VMID. */
  async wait(running: RunningCreation, options: ApplyOptions): Promise<Result<SubmittedGuest, Failure>> {
    const {upid, vmid} = running
    if (upid === undefined) return ok({vmid})

    const ended = await this.taskResult(running, upid, options)
    if (ended.isOk()) return ok({vmid, task: ended.value})

    const again = await this.recover(running, ended.error, options)
    return again.isErr() ? err(again.error) : this.wait(again.value, options)
  }

  private async sendWithFreeVmid(
    creation: CreationTask,
    races: Races,
    options: ApplyOptions,
  ): Promise<Result<RunningCreation, Failure>> {
    const {isUnsafeVmid, node, ownVmid, vmidsOn} = creation
    const unsafe = new Set<number>()
    for (;;) {
      const picked = await this.vmids.pick(races.lost, vmidsOn?.(node), ownVmid)
      if (picked.isErr()) return err(picked.error)

      const {vmid, warnings} = picked.value
      // The picker repeats itself if it knows no other VMID.
      if (unsafe.has(vmid)) {
        return fail('vmid-conflict', `the free VMID ${vmid} may own volumes of a lost guest`, {
          hint: 'Choose another one with --vmid',
        })
      }

      if ((await isUnsafeVmid?.(vmid)) !== true) {
        for (const warning of warnings) options.onWarning?.(warning)
        return this.send({creation, vmid, races}, options)
      }

      unsafe.add(vmid)
    }
  }

  private async send(attempt: Attempt, options: ApplyOptions): Promise<Result<RunningCreation, Failure>> {
    const {creation, races, vmid} = attempt
    const sinceMs = this.clock.now()
    const sentAt = new Date(this.pve.serverClock.now())
    let sent = await creation.send(vmid)

    // A VMID can be taken only once, so repeating the request is harmless.
    let isUnproved = false
    if (sent.isErr() && sent.error.kind === 'outcome-unknown') {
      if (creation.mark === undefined) {
        isUnproved = true
        const repeat = () => creation.send(vmid).andTee(() => (isUnproved = false))
        sent = await recoverTask(this.pve, creation.task(vmid), repeat, {failed: sent.error, sinceMs}, options)
      } else {
        races.unanswered ??= {sentAt, count: 0}
        races.unanswered.count++
      }
    }

    if (sent.isErr()) return this.recover(attempt, withGuestDetails(sent.error, creation, vmid), options)

    const running = {creation, vmid, races, upid: sent.value, isUnproved}
    const mustProve = options.detach === true && creation.takesVmidLate
    const taken = mustProve ? await this.waitForVmid(running, sent.value, options) : ok()
    return taken.isOk() ? ok(running) : this.recover(attempt, taken.error, options)
  }

  /** Waits until a VM's clone task has taken its VMID, which is a matter of a second. Fails like the task. */
  private waitForVmid(
    running: RunningCreation,
    upid: string,
    options: ApplyOptions,
  ): Promise<Result<unknown, Failure>> {
    const tasks = this.pve.service(TaskService)
    const poll = async (): Promise<Result<unknown, Failure> | undefined> => {
      if (hasBegunDisks(await tasks.log(upid).unwrapOr([]))) return ok()

      const {state} = await tasks.show(upid).unwrapOr({state: 'running'})
      return state === 'running' ? undefined : this.taskResult(running, upid, options)
    }

    return until(poll, pollingOptions(options, this.clock, pollDelay, running.creation.describe(running.vmid), upid))
  }

  private async taskResult(
    {creation, isUnproved, vmid}: RunningCreation,
    upid: string,
    options: ApplyOptions,
  ): Promise<Result<TaskReport, Failure>> {
    const what = creation.describe(vmid)
    options.onStep?.({text: what})
    const ended = await new PoolGuard(this.pve, creation.writes, options).waitOk(upid, what, vmid)
    if (ended.isErr()) return err(withGuestDetails(ended.error, creation, vmid))
    if (isUnproved !== true || creation.isOurs === undefined) return ended
    return (await creation.isOurs(vmid)).andThen((ours) => (ours ? ended : err(takenByOther(creation, vmid))))
  }

  /** Finds out what a failed request or task means, and then adopts our guest, tries again or gives up. */
  private async recover(
    attempt: Attempt,
    failed: Failure,
    options: ApplyOptions,
  ): Promise<Result<RunningCreation, Failure>> {
    const {creation, races, vmid} = attempt
    const {mark, node} = creation
    const {unanswered} = races
    // After a lost reply, the rival that makes a request or task fail may be our own earlier request.
    const mayHaveRival = failed.upid === undefined || isVmidTaken(failed) || isLockTimeout(failed)
    if (mark === undefined || unanswered === undefined || !mayHaveRival) {
      return this.retry(attempt, await this.withHiddenConflict(attempt, failed), options)
    }

    const request = {...mark, vmid, node, task: creation.task(vmid), sentAt: unanswered.sentAt}
    const holder = await this.pve.service(LostReplies).holderOf(request, creation.describe(vmid), options)
    if (holder.isErr()) return err(withGuestDetails(holder.error, creation, vmid))

    if (holder.value.is === 'nobody') {
      const maySendAgain = failed.kind === 'outcome-unknown' && unanswered.count < MAX_SENDS
      return maySendAgain ? this.send(attempt, options) : this.retry(attempt, failed, options)
    }

    races.unanswered = undefined
    if (holder.value.is === 'ours') return ok({creation, vmid, races, upid: holder.value.upid})
    return this.retry(attempt, takenByOther(creation, vmid), options)
  }

  /** A login that may only create guests in a pool gets a bare 403 for a VMID that is taken. */
  private async withHiddenConflict({creation, vmid}: Attempt, failed: Failure): Promise<Failure> {
    if (failed.kind !== 'permission' || failed.upid !== undefined || hasReason(failed, ['privilege-missing'])) {
      return failed
    }

    return (await this.cluster.isFree(vmid).unwrapOr(true)) ? failed : takenByOther(creation, vmid)
  }

  /** Starts the task again if another attempt can succeed, and otherwise returns the failure. */
  private async retry(
    attempt: Attempt,
    failed: Failure,
    options: ApplyOptions,
  ): Promise<Result<RunningCreation, Failure>> {
    const {creation, races, vmid} = attempt
    let isContested = false
    if (creation.clonedContainer !== undefined && isDiskLock(failed)) {
      options.onStep?.({text: `waiting for another clone or disk change of ${guestLabel(creation.clonedContainer)}`})
      await this.clock.sleep(BUSY_POLL_MS * (0.5 + this.clock.random()), options.signal)
    } else if (isSourceLocked(creation, vmid, failed)) {
      races.lockTimeouts = (races.lockTimeouts ?? 0) + 1
      if (races.lockTimeouts >= MAX_RACES) return err(failed)
    } else if (races.count < MAX_RACES && creation.vmid === undefined && isVmidRetired(failed)) {
      isContested = true
      races.count++
      await this.vmids.skipRetired(vmid, creation.vmidsOn?.(creation.node))
    } else if (races.count < MAX_RACES && canRetry(creation, failed)) {
      isContested = creation.vmid === undefined
      races.lost.add(vmid)
      if (isNotStarted(failed) && failed.hint !== undefined) options.onWarning?.(failed.hint)

      await this.vmids.pause(++races.count, options)
    } else {
      return err(failed)
    }

    const late = checkDeadline(options, this.clock, creation.describe(vmid))
    if (late !== undefined) return err(late)
    if (!isContested) return this.send(attempt, options)

    races.unanswered = undefined
    return this.sendWithFreeVmid(creation, races, options)
  }
}

function takenByOther(creation: CreationTask, vmid: number): Failure {
  const hint = creation.vmid === undefined ? {} : {hint: 'Choose another one, or omit --vmid'}
  return withGuestDetails(failure('vmid-conflict', `another guest has VMID ${vmid}`, hint), creation, vmid)
}

function withGuestDetails(failed: Failure, {leavesRemains, name, node, writes}: CreationTask, vmid: number): Failure {
  const detailed = withDetails(failed, {vmid, name, node})
  // A restore reports its remains itself, and other tasks remove the guest if they fail.
  if (!hasFilledPool(failed) || leavesRemains || hasTaskEnded(failed)) return detailed

  const remove = homelab`proxmox ${commandTopic(writes.type)} delete ${vmid}`
  return {...detailed, hint: prose`${failed.hint}. Do not start ${name}. To delete it: ${remove}`}
}

function isSourceLocked(creation: CreationTask, vmid: number, failed: Failure): boolean {
  const source = creation.task(vmid).vmid
  return source !== vmid && source !== undefined && isLockTimeoutOf(failed, source)
}

function canRetry({leavesRemains, vmid}: CreationTask, failed: Failure): boolean {
  return isVmidTaken(failed)
    ? vmid === undefined
    : isLockTimeout(failed) && !(leavesRemains === true && failed.upid !== undefined)
}
