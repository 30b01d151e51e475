import {err, ok, ResultAsync, type Result} from 'neverthrow'
import {asSavedValues} from '../../domain/backup/root-settings.js'
import {fail, type Failure} from '../../domain/failure.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import {trialCommand} from '../../domain/guest/application.js'
import type {CurrentGuestStatus} from '../../domain/guest/current-status.js'
import {CONSOLE_LOG_KEY, TRIAL_LOG_PREFIX, type ConsoleLogStep} from '../../domain/shell/console-log.js'
import {homelab, prose, runOn, sentences, type Prose} from '../../domain/text/advice.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {makePlan, type Plan} from '../operation/plan.js'
import {uninterruptible, type WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {templateRefusal} from './power-failures.js'
import {PowerService, type PowerPreview} from './power.js'
import {hasStoppedAgain, programExited} from './program-watch.js'

/** Runs a step on the container's node, and shows its output to the user. */
export type ConsoleLog = (step: ConsoleLogStep, signal?: AbortSignal) => ResultAsync<void, Failure>

/** As with `docker stop`, the program has ten seconds to exit. */
const SHUTDOWN = {force: true, timeoutSeconds: 10}

/** Starts a container only to show its output. The log has no size limit, so it must not outlive the trial. */
export class TrialStartService extends Service {
  readonly #power = this.pve.service(PowerService)

  /**
   * Fails with `conflict`, `locked` or `refused` unless the container is stopped and free to start. Applying the plan
   * fails with `task-failed` if the program exits.
   */
  plan(guest: Guest, log: ConsoleLog): ResultAsync<Plan<PowerPreview, GuestChange>, Failure> {
    return this.steps(async function* () {
      if (guest.template) return err(templateRefusal('start', guest))

      const config = yield* this.guests.config(guest)
      yield* checkNoOwnLog(guest, asSavedValues(config)[CONSOLE_LOG_KEY])
      yield* checkIdle(guest, yield* this.guests.current(guest))
      return ok(
        makePlan<PowerPreview, GuestChange>({
          preview: {status: 'stopped', changed: true},
          apply: (options) => new ResultAsync(this.#run(guest, log, options)),
        }),
      )
    })
  }

  async #run(guest: Guest, log: ConsoleLog, options: WaitOptions): Promise<Result<GuestChange, Failure>> {
    const leave = options.onCritical?.(leftoverHint(guest))
    const enabled = await log('enable')
    const shown = enabled.isOk() ? await this.#startAndFollow(guest, log, options) : enabled
    const stopped = enabled.isOk()
      ? await this.#power.power('shutdown', guest, SHUTDOWN, uninterruptible(options, this.clock))
      : ok()
    // A lost connection may have hidden that the option was set, so it is always removed.
    const removed = await log('remove')
    leave?.()

    const cleaned = removed.andThen(() => stopped)
    if (enabled.isOk() && cleaned.isErr()) {
      return err({...cleaned.error, hint: sentences(leftoverHint(guest), cleaned.error.hint)})
    }

    if (options.signal?.aborted === true) return fail('interrupted', `interrupted the trial of ${guestLabel(guest)}`)
    return shown.map(() => guestChange(guest, 'stopped', true))
  }

  #startAndFollow(guest: Guest, log: ConsoleLog, options: WaitOptions): ResultAsync<void, Failure> {
    return this.steps(async function* () {
      // An abandoned task could start the container after the cleanup.
      const started = await this.#power.power('start', guest, {}, uninterruptible(options, this.clock))
      const followed = await log('follow', options.signal)
      if (started.isErr() && !hasStoppedAgain(started.error)) return err(started.error)

      yield* followed
      const {status} = yield* this.guests.current(guest)
      if (status !== 'stopped') return ok()

      const setVariable = homelab`proxmox lxc set ${guest.vmid} --env-from FILE`
      return err({
        ...programExited(guest),
        hint: prose`Any output is above. If it asks for a variable, write NAME=VALUE to a file, and run: ${setVariable}`,
      })
    })
  }
}

function checkNoOwnLog(guest: Guest, files: string | undefined): Result<void, Failure> {
  const file = files?.split('\n').find((path) => !path.startsWith(TRIAL_LOG_PREFIX))
  if (file === undefined) return ok()

  return fail('refused', `${guestLabel(guest)} already writes its output to a file (${CONSOLE_LOG_KEY})`, {
    hint: prose`Read it on ${guest.node}: ${runOn('node', guest.node)`tail -- ${file}`}`,
  })
}

function checkIdle(guest: Guest, {haManaged, lock, status}: CurrentGuestStatus): Result<void, Failure> {
  const refusal = `cannot start ${guestLabel(guest)} for a trial`
  if (lock !== undefined) {
    return fail('locked', `${refusal}: it is locked (${lock})`, {
      hint: prose`To list its tasks: ${homelab`proxmox task list --guest ${guest.vmid}`}`,
    })
  }

  if (haManaged) {
    return fail('refused', `${refusal}: HA would restart or move it`, {
      hint: prose`Let HA ignore it first: ${homelab`proxmox ha set ${guest.vmid} --state ignored`}`,
    })
  }

  if (status === 'stopped') return ok()
  return fail('conflict', `${refusal}: it is ${status}`, {
    hint: prose`Shut it down first: ${homelab`proxmox lxc shutdown ${guest.vmid}`}`,
  })
}

function leftoverHint(guest: Guest): Prose {
  return prose`${guestLabel(guest)} may still write a log without a size limit. To remove the log, stop the container and repeat the trial: ${trialCommand(guest.vmid)}`
}
