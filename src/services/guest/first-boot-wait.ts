import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {CLOUD_INIT_RESULT, RESULT_EXIT} from '../../domain/guest-config/seed-scripts.js'
import {guestLabel} from '../../domain/guest.js'
import {pollDelay} from '../../domain/task/task.js'
import {until} from '../../domain/time/until.js'
import {AgentRepository} from '../../repositories/guest/agent.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import type {WaitOptions} from '../operation/wait-options.js'
import {Service} from '../service.js'
import {FATAL, GuestProbe} from './wait-checks.js'

/** After this uptime, an unfinished cloud-init is stuck, and must not delay every command. */
const MAX_UPTIME_SECONDS = 24 * 60 * 60

/** Watches cloud-init, which upgrades all packages at the first boot, when logins are already allowed. */
export class FirstBootWaitService extends Service {
  /** True if the guest agent shows that cloud-init has not finished. False if that cannot be seen. */
  async isRunning(guest: GuestRef, options: WaitOptions): Promise<boolean> {
    if (guest.type !== 'qemu') return false

    const current = await this.guests.current(guest)
    if (current.isErr() || current.value.status !== 'running') return false
    if ((current.value.uptimeSeconds ?? 0) > MAX_UPTIME_SECONDS) return false
    return (await this.check(guest, options)).unwrapOr(false)
  }

  /**
   * Waits for the end of a run that `isRunning` has seen, with or without errors. Fails with `timeout`, `interrupted`,
   * or with `conflict` if the VM stops.
   */
  wait(vm: GuestRef, options: WaitOptions): Promise<Result<void, Failure>> {
    const poll = async (): Promise<Result<void, Failure> | undefined> => {
      options.onStep?.({text: `waiting for cloud-init in ${guestLabel(vm)}`})
      const isRunning = await this.check(vm, options)
      if (isRunning.isOk()) return isRunning.value ? undefined : ok()
      if (FATAL.has(isRunning.error.kind)) return err(isRunning.error)

      // The upgrade may restart the agent, so its silence does not end the wait.
      const status = await this.guests.status(vm)
      if (status.isErr() && status.error.kind === 'not-found') return err(status.error)
      if (status.unwrapOr('') !== 'stopped') return undefined
      return fail('conflict', `${guestLabel(vm)} stopped before cloud-init had finished`)
    }

    const late = (why: 'interrupted' | 'timeout'): Result<void, Failure> => {
      if (why === 'interrupted') return fail(why, `interrupted while waiting for ${guestLabel(vm)}`)
      return fail(why, `timed out waiting for cloud-init in ${guestLabel(vm)}; the command was not run`, {
        hint: 'Use a longer --timeout, or run it immediately with --no-wait',
      })
    }

    const {deadline, signal} = options
    return until(poll, {clock: this.clock, deadline, signal, late, pauseMs: pollDelay})
  }

  /** True while cloud-init runs. */
  private async check(vm: GuestRef, options: WaitOptions): Promise<Result<boolean, Failure>> {
    // The probe has its own time limit. If a short --timeout ended it, a running cloud-init would go unseen.
    const probeOptions = {...options, deadline: Infinity}
    const script = await this.pve.service(GuestProbe).run(vm, ['/bin/sh', '-c', CLOUD_INIT_RESULT], probeOptions)
    // A negative code means that a signal has ended the script, as when the agent restarts.
    if (script.isOk()) return ok(script.value.exitCode === RESULT_EXIT.running || script.value.exitCode < 0)

    const {details, kind} = script.error
    if (kind !== 'permission' && details?.reason !== 'agent-command-disabled') return err(script.error)

    // Reading files may still be allowed. cloud-init writes its status when it starts, and its result when it ends.
    const agent = this.pve.repository(AgentRepository)
    const result = await agent.readFile(vm, '/run/cloud-init/result.json')
    if (result.isOk()) return ok(false)
    return agent.readFile(vm, '/run/cloud-init/status.json').map(() => true)
  }
}
