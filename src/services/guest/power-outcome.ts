import {err, ok, type Result} from 'neverthrow'
import {isOutcomeUnknown, withDetails, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {isHaRequest} from '../../domain/task/hand-off.js'
import {pollDelay} from '../../domain/task/task.js'
import {parseUpid} from '../../domain/task/upid.js'
import {awakeTime} from '../../domain/time/clock.js'
import {until} from '../../domain/time/until.js'
import {isAlreadyRunning} from '../../repositories/failure.js'
import {locateGuest} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {pollingOptions, reportAnswer, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {readHandedWork} from '../task/handed-work.js'
import {TaskService} from '../task/tasks.js'
import {haErrorFailure, wrongStatus} from './power-failures.js'

const HA_POLL_MS = 2000
/** How long a guest may have another status after its task. */
const GRACE_MS = 5000
/** The same after a VM's reboot, whose start task is hidden from a login without Sys.Audit. */
const REBOOT_GRACE_MS = 60_000

/** A power action whose task has succeeded. */
interface PowerAction {
  readonly guest: Guest
  /** The statuses that count as success. */
  readonly goals: readonly string[]
  readonly what: string
  readonly upid: string
  readonly haManaged: boolean
}

/** Reads what became of a guest after a power task. */
export class PowerOutcome extends Service {
  private readonly tasks = this.pve.service(TaskService)

  /**
   * Waits until the guest has a requested status. HA may start it on another node. Fails with `task-failed` if it keeps
   * another status or HA gives up, and with the failure of the start that follows a VM's reboot.
   */
  wait(action: PowerAction, options: WaitOptions): Promise<Result<GuestChange, Failure>> {
    const {goals, upid, what} = action
    const type = parseUpid(upid)?.type ?? ''
    const isVmReboot = type === 'qmreboot'
    const awaitsHa = isHaRequest(type) || (isVmReboot && action.haManaged)
    const giveUpAt = awakeTime(this.clock) + (isVmReboot ? REBOOT_GRACE_MS : GRACE_MS)
    // A timeout names the task only if `task wait` continues this wait.
    const polling = awaitsHa
      ? pollingOptions(options, this.clock, HA_POLL_MS, `the HA manager's ${what}`, upid)
      : pollingOptions(options, this.clock, pollDelay, `the ${what}`, isVmReboot ? upid : undefined)
    let {guest} = action
    let hasStarted = false
    return until<Result<GuestChange, Failure>>(async () => {
      if (isVmReboot && !hasStarted) {
        const started = await this.waitForStart(action, options)
        if (started.isErr()) return err(started.error)

        hasStarted = started.value
      }

      const status = await this.guests.current(guest).map((current) => current.status)
      reportAnswer(options, upid, status)
      if (status.isOk() && goals.includes(status.value)) return ok(guestChange(guest, status.value, true))

      const found = await locateGuest(this.cluster, guest)
      if (found.isOk()) guest = found.value
      else if (found.error.kind === 'not-found') return err(found.error)
      if (awaitsHa) return guest.haState === 'error' ? err(haErrorFailure(guest, what, upid)) : undefined
      if (awakeTime(this.clock) < giveUpAt) return undefined
      if (status.isOk()) return err(wrongStatus(guest, status.value, what, upid))
      return isOutcomeUnknown(status.error) ? undefined : err(status.error)
    }, polling)
  }

  /** Waits for the second task of a reboot (docs/proxmox/tasks.md, "Reboots"). Returns false if none is listed yet. */
  private async waitForStart({guest, upid}: PowerAction, options: WaitOptions): Promise<Result<boolean, Failure>> {
    const start = await readHandedWork(this.pve, upid)
      .map(({attempt}) => attempt)
      .unwrapOr(undefined)
    if (start === undefined) return ok(false)

    const ended = await this.tasks.waitOk(start.upid, `start of ${guestLabel(guest)} after its shutdown`, options)
    if (ended.isOk() || isAlreadyRunning(ended.error)) return ok(true)
    // The VM was shut down, so the reboot must not be repeated.
    return err(withDetails(ended.error, {done: true}))
  }
}
