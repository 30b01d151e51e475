import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {failure, type Failure} from '../../domain/failure.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {isApplicationContainer, trialHint} from '../../domain/guest/application.js'
import {pollDelay} from '../../domain/task/task.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import type {GuestChange} from '../lookup/guests.js'
import type {ApplyOptions, Plan} from '../operation/plan.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'

/** How long a program must run to count as started. */
const SETTLE_SECONDS = 5

/** True if a start, or the wait after it, failed because the guest stopped by itself. */
export function hasStoppedAgain({details}: Failure): boolean {
  const {reason, status} = details ?? {}
  if (reason === 'program-exited') return true
  return status === 'stopped' && (reason === 'wrong-status' || reason === 'impossible')
}

/** The `task-failed` failure for an application container that has stopped by itself. */
export function programExited(guest: GuestOnNode): Failure {
  return failure('task-failed', `the image's program exited, so ${guestLabel(guest)} has stopped again`, {
    hint: trialHint(guest.vmid),
    details: {reason: 'program-exited', vmid: guest.vmid, node: guest.node},
  })
}

/** Notices that the program of an application container exits. Its start task may succeed all the same. */
export class ProgramWatch extends Service {
  /** Extends a plan that starts a guest with `confirm`, unless the guest already runs or nobody waits for it. */
  afterStart<P extends object, C extends GuestChange>(start: Plan<P, C>, guest: GuestOnNode): Plan<P, C> {
    if (!start.changes) return start

    const apply = async (options: ApplyOptions): Promise<Result<C, Failure>> => {
      const started = await start.apply(options)
      if (options.detach === true) return started

      // HA may have started the guest on another node.
      return this.confirm(started.unwrapOr(guest), started, options)
    }

    return {...start, apply: (options) => new ResultAsync(apply(options))}
  }

  /** Returns the result of a start, or `programExited` if the container stops within its first seconds. */
  async confirm<T>(guest: GuestOnNode, started: Result<T, Failure>, options: WaitOptions): Promise<Result<T, Failure>> {
    if (guest.type !== 'lxc' || (started.isErr() && !hasStoppedAgain(started.error))) return started

    const config = await this.guests.config(guest).unwrapOr({})
    if (!isApplicationContainer(config)) return started
    if (started.isErr()) return err({...started.error, ...programExited(guest)})
    return (await this.watch(guest, options)).map(() => started.value)
  }

  private watch(guest: GuestOnNode, options: WaitOptions): Promise<Result<void, Failure>> {
    const settledAt = awakeTime(this.clock) + SETTLE_SECONDS * 1000
    const polling = pollingOptions(options, this.clock, pollDelay, `the program of ${guestLabel(guest)}`)
    return until<Result<void, Failure>>(async () => {
      const current = await this.guests.current(guest)
      const isSettled = awakeTime(this.clock) >= settledAt
      if (current.isErr()) return isSettled ? err(current.error) : undefined

      const {status, uptimeSeconds = 0} = current.value
      if (status === 'stopped') return err(programExited(guest))
      return isSettled || uptimeSeconds >= SETTLE_SECONDS ? ok() : undefined
    }, polling)
  }
}
