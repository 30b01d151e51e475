import {err, errAsync, ok, okAsync, ResultAsync, type Result} from 'neverthrow'
import {hasTaskEnded, type Failure} from '../../domain/failure.js'
import {parseStartup, type Startup} from '../../domain/guest-config/startup-order.js'
import {guestLabel, type Guest} from '../../domain/guest.js'
import type {CurrentGuestStatus} from '../../domain/guest/current-status.js'
import {guestCommand} from '../../domain/guest/native-command.js'
import {isAlreadyRunning, isGuestNotOnNode, isLockTimeout, isNotRunning} from '../../repositories/failure.js'
import {QemuRepository, type ShutdownOptions} from '../../repositories/guest/guests.js'
import {compareReleases, ReleaseGate} from '../access/release.js'
import {locateGuest, followingMigration} from '../lookup/follow-guest.js'
import {guestChange, type GuestChange} from '../lookup/guests.js'
import {fanOut} from '../operation/fan-out.js'
import {makePlan, type ApplyOptions, type Plan} from '../operation/plan.js'
import {retryIfLocked, startTask} from '../operation/repeat.js'
import {Service} from '../service.js'
import {TaskService} from '../task/tasks.js'
import {
  duringShutdown,
  haErrorFailure,
  templateRefusal,
  resumeInstead,
  withStartFirstHint,
  notRunning,
} from './power-failures.js'
import {PowerOutcome} from './power-outcome.js'
import {checkCanRestart} from './quorum.js'

export type PowerVerb = 'reboot' | 'reset' | 'resume' | 'shutdown' | 'start' | 'stop' | 'suspend'

interface PowerOptions extends ShutdownOptions {
  /** For `suspend`: save the memory to disk, and stop the VM. */
  readonly toDisk?: boolean
}

interface RunOptions extends PowerOptions {
  readonly now: CurrentGuestStatus
}

export interface PowerPreview {
  readonly status: string
  /** False if the guest is already in the requested state. */
  readonly changed: boolean
}

/** Status after each action. If the guest already has this status, there is nothing to do. */
const GOAL: Readonly<Record<PowerVerb, string>> = {
  start: 'running',
  stop: 'stopped',
  shutdown: 'stopped',
  suspend: 'paused',
  resume: 'running',
  reboot: 'running',
  reset: 'running',
}
/** Actions that also make sense for a guest that is already running. */
const REPEATABLE: ReadonlySet<PowerVerb> = new Set(['reboot', 'reset'])

/** Starts, stops and suspends VMs and containers. */
export class PowerService extends Service {
  private readonly qemu = this.pve.repository(QemuRepository)
  private readonly tasks = this.pve.service(TaskService)
  private readonly outcome = this.pve.service(PowerOutcome)
  private readonly releases = this.pve.service(ReleaseGate)

  /** Plans an action, and carries it out immediately. */
  power(
    verb: PowerVerb,
    guest: Guest,
    options: PowerOptions,
    waitOptions: ApplyOptions,
  ): ResultAsync<GuestChange, Failure> {
    return this.plan(verb, guest, options).andThen((plan) => plan.apply(waitOptions))
  }

  /** Plans an action. Reads the status from the guest's node, because the list of resources can be ten seconds old. */
  plan(verb: PowerVerb, guest: Guest, options: PowerOptions): ResultAsync<Plan<PowerPreview, GuestChange>, Failure> {
    if (guest.template) return errAsync(templateRefusal(verb, guest))
    return followingMigration(this.cluster, guest, (located) =>
      this.guests.current(located).map((now) => ({located, now})),
    ).andThen(({now, located}) => {
      const {status} = now
      if (mustResume(verb, status)) return errAsync(resumeInstead(located, status))

      const goal = goalOf(verb, options)
      if (status === 'stopped' && status !== goal && needsRunning(verb, located)) {
        return this.planElsewhere(verb, located, options)
      }

      const changed = REPEATABLE.has(verb) || status !== goal
      const {force, timeoutSeconds, toDisk} = options
      const nativeOptions = {
        timeout: timeoutSeconds,
        ...(force === true && {forceStop: true}),
        ...(toDisk === true && {todisk: true}),
      }
      return okAsync(
        makePlan<PowerPreview, GuestChange>({
          preview: {status, changed},
          changes: changed,
          commands: [{node: located.node, command: guestCommand(located.type, verb, [located.vmid], nativeOptions)}],
          apply: (waitOptions) =>
            changed
              ? this.change(verb, located, {...options, now}, waitOptions)
              : okAsync(guestChange(located, goal, false)),
        }),
      )
    })
  }

  /**
   * Plans the action again if the guest was migrated. A node reports containers on other nodes as stopped
   * (docs/proxmox/cluster.md, "Guests on another node").
   */
  private planElsewhere(
    verb: PowerVerb,
    guest: Guest,
    options: PowerOptions,
  ): ResultAsync<Plan<PowerPreview, GuestChange>, Failure> {
    return locateGuest(this.cluster, guest).andThen((now) =>
      now.node === guest.node
        ? errAsync(withStartFirstHint(notRunning(verb, guest), guest))
        : this.plan(verb, now, options),
    )
  }

  /**
   * The `startup` option of each guest, a few requests at a time. If a configuration cannot be read, the guest has no startup
   * order; its action will report the problem.
   */
  async startups(
    guests: readonly Guest[],
    parallel: number,
    signal?: AbortSignal,
  ): Promise<{readonly guest: Guest; readonly startup: Startup}[]> {
    const read = await fanOut(
      guests,
      ({vmid}) => String(vmid),
      (guest) => this.guests.config(guest),
      {parallel, failFast: false, ...(signal !== undefined && {signal})},
    )
    const found = new Map(read.map((result) => [result.target, result.ok ? result.value.startup : undefined]))
    return guests.map((guest) => ({guest, startup: parseStartup(found.get(String(guest.vmid)))}))
  }

  /** Runs an action. If the guest was migrated in the meantime, it is repeated once on the new node. */
  private change(
    verb: PowerVerb,
    guest: Guest,
    options: RunOptions,
    waitOptions: ApplyOptions,
  ): ResultAsync<GuestChange, Failure> {
    const run = () =>
      new ResultAsync(this.run(verb, guest, options, waitOptions)).orElse((failed) =>
        isLockTimeout(failed) ? this.explainLock(verb, guest, failed) : errAsync(failed),
      )
    // A container on another node is reported as stopped (docs/proxmox/cluster.md, "Guests on another node"), so its
    // status is checked.
    return retryIfLocked(run)
      .orElse((failed) =>
        failed.kind === 'outcome-unknown' && !REPEATABLE.has(verb)
          ? this.power(verb, guest, options, waitOptions).map((change) => ({...change, changed: true}))
          : errAsync(failed),
      )
      .orElse((failed) =>
        isGuestNotOnNode(failed) || isNotRunning(failed) || isAlreadyRunning(failed)
          ? locateGuest(this.cluster, guest).andThen((now) => {
              if (now.node !== guest.node) return this.power(verb, now, options, waitOptions)
              return isGuestNotOnNode(failed) ? errAsync(failed) : this.acceptIfInState(verb, now, options, failed)
            })
          : errAsync(failed),
      )
      .mapErr((failed) => (isNotRunning(failed) ? withStartFirstHint(failed, guest) : failed))
  }

  /** If the server says that there is nothing to do, this is a success only if the guest has the expected status. */
  private acceptIfInState(
    verb: PowerVerb,
    guest: Guest,
    options: PowerOptions,
    failed: Failure,
  ): ResultAsync<GuestChange, Failure> {
    const goal = goalOf(verb, options)
    if (REPEATABLE.has(verb)) return errAsync(failed)
    return this.guests
      .current(guest)
      .andThen(({status}) => (status === goal ? okAsync(guestChange(guest, goal, false)) : errAsync(failed)))
  }

  /** Explains a locked guest: a shutdown holds the lock while it waits for the guest, possibly for minutes. */
  private explainLock(verb: PowerVerb, guest: Guest, failed: Failure): ResultAsync<never, Failure> {
    const type = guest.type === 'qemu' ? 'qmshutdown' : 'vzshutdown'
    return this.taskList
      .list(guest.node, {vmid: guest.vmid, type, source: 'active'})
      .orElse(() => okAsync([]))
      .andThen((tasks) => {
        const shutdown = tasks.find(({state}) => state === 'running')
        return errAsync(shutdown === undefined ? failed : duringShutdown(verb, guest, failed, shutdown.upid))
      })
  }

  /** Stops a guest. If the release supports it, this also ends a running shutdown; with HA, that happens automatically. */
  private stop(guest: Guest, {haManaged}: CurrentGuestStatus): ResultAsync<string, Failure> {
    return this.releases.release().andThen((release) => {
      const overruleShutdown = !haManaged && compareReleases(release, '8.2') >= 0
      return this.guests.stop(guest, {overruleShutdown})
    })
  }

  private send(verb: PowerVerb, guest: Guest, options: RunOptions): ResultAsync<string, Failure> {
    switch (verb) {
      case 'stop':
        return this.stop(guest, options.now)
      case 'shutdown':
        return this.guests.shutdown(guest, options)
      case 'reboot':
        return this.guests.reboot(guest, options)
      case 'suspend':
        return this.qemu.suspend(guest, options.toDisk ?? false)
      case 'resume':
      case 'reset':
        return this.qemu[verb](guest)
      default:
        return this.guests[verb](guest)
    }
  }

  private async run(
    verb: PowerVerb,
    guest: Guest,
    options: RunOptions,
    waitOptions: ApplyOptions,
  ): Promise<Result<GuestChange, Failure>> {
    const restartable = verb === 'reboot' ? await checkCanRestart(this.pve, guest) : ok()
    if (restartable.isErr()) return err(restartable.error)

    const goal = goalOf(verb, options)
    const what = `${verb} of ${guestLabel(guest)}`
    const send = () => this.send(verb, guest, options)
    const task = {node: guest.node, vmid: guest.vmid, type: `${guest.type === 'qemu' ? 'qm' : 'vz'}${verb}`}
    const upid = await startTask(this.pve, task, send, waitOptions)
    if (upid.isErr()) return err(upid.error)
    if (waitOptions.detach === true) return ok({...guestChange(guest, guest.status, true), upid: upid.value})

    const report = await this.tasks.waitOk(upid.value, what, waitOptions)
    if (report.isErr()) {
      const isRefusedByHa = verb === 'start' && guest.haState === 'error' && hasTaskEnded(report.error)
      return err(isRefusedByHa ? haErrorFailure(guest, what, upid.value) : report.error)
    }

    // A reset does not resume a paused VM.
    const goals = verb === 'reset' ? [goal, 'paused', 'prelaunch'] : [goal]
    const action = {guest, goals, what, upid: upid.value, haManaged: options.now.haManaged}
    const reached = await this.outcome.wait(action, waitOptions)
    return reached.map((change) => ({...change, task: report.value}))
  }
}

function goalOf(verb: PowerVerb, options: PowerOptions): string {
  return verb === 'suspend' && options.toDisk === true ? 'stopped' : GOAL[verb]
}

/** True for actions that need a running guest. A VM that was suspended to disk is resumed by starting it. */
function needsRunning(verb: PowerVerb, {lock}: Guest): boolean {
  return verb !== 'start' && !(verb === 'resume' && lock === 'suspended')
}

/** True for a suspended or frozen VM: the server reports it as running, and refuses to start it. */
function mustResume(verb: PowerVerb, status: string): boolean {
  return verb === 'start' && ['io-error', 'paused', 'suspended'].includes(status)
}
