import {err, ok, type Result} from 'neverthrow'
import {defined} from '../../domain/defined.js'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {ignoreFailure} from '../../domain/minor-failure.js'
import {ENVIRONMENT_FAILURES} from '../../domain/restore-test/blame.js'
import {CONSOLE_LENGTH, PAUSE_MS, watchBoot, type WatchedGuest} from '../../domain/restore-test/boot-watch.js'
import {INIT_STATE_SCRIPT, parseInitState} from '../../domain/restore-test/init-state.js'
import {parseFailedUnits, SKIP_NETWORK_WAIT} from '../../domain/restore-test/units.js'
import {watchVm, type VmWatchOptions, type WatchedVm} from '../../domain/restore-test/vm-watch.js'
import {FAILED_UNITS_IF_SYSTEMD} from '../../domain/shell/node-commands.js'
import {awakeTime} from '../../domain/time/clock.js'
import {formatDuration} from '../../domain/time/duration.js'
import {until} from '../../domain/time/until.js'
import {wasPowerButtonIgnored} from '../../repositories/failure.js'
import {TaskRepository} from '../../repositories/node/tasks.js'
import {PowerService} from '../guest/power.js'
import {Service} from '../service.js'
import {AgentService} from '../shell/agent.js'
import {ConsoleTail, lastConsoleLines} from '../shell/console-tail.js'
import {PROBE_MS} from './scripts.js'

/** A known init system shows itself within seconds, so waiting longer than this for one is pointless. */
const UNKNOWN_INIT_MS = 60_000
/** How long the entry point of a container must run. A program that cannot read its data exits sooner. */
const ENTRY_POINT_MS = 15_000
/** How long the services of a VM may take to start after its agent has answered. */
const SETTLE_MS = 60_000
/** The bounds of the wait after each press of the power button. */
const SHUTDOWN_SECONDS = {least: 5, most: 30}
const SYSTEMD_STARTING = 'systemd is starting'
const IGNORES_BUTTON = {message: 'the VM also ignored the power button'}

/** Why the last probe found no evidence. */
type Obstacle = Pick<Failure, 'hint' | 'message'>

export interface Boot {
  /** Fails with `check-failed` if the guest did not boot, and with `timeout` if there is no evidence either way. */
  readonly evidence: Result<string, Failure>
  /** The last lines of a VM's serial console, or the state of a container's init. */
  readonly consoleText: string
  /** True if a container's init was still starting, or did not respond, when the time ran out. */
  readonly isInitStuck: boolean
  /** True if the VM's agent or the container's shell could be asked. Otherwise, a lack of evidence means nothing. */
  readonly wasAsked: boolean
  /** True if the power button was pressed, and the watch did not end early with a failure. */
  readonly wasPressed: boolean
}

export interface BootOptions {
  /** Runs a shell script in the guest. */
  readonly execute: (script: string) => Promise<Result<string, Failure>>
  readonly signal: AbortSignal | undefined
  readonly limitMs: number
  /** True for a container without an init system. */
  readonly isApplication?: boolean
  /** Without this, the power button of a VM is never pressed. */
  readonly powerButton?: Pick<VmWatchOptions, 'waitsForAgent'> & {beforePress(): Promise<void>}
}

/** Collects evidence that a guest has booted. The status `running` is none: a VM without a bootable disk has it too. */
export class BootService extends Service {
  /** Waits for a VM's guest agent, login prompt or reaction to the power button, or for a container's init. */
  watch(guest: Guest, options: BootOptions): Promise<Boot> {
    return guest.type === 'qemu' ? this.watchVm(guest, options) : this.watchContainer(guest, options)
  }

  /** Returns the failed systemd units of a booted guest, or undefined if it cannot be asked. */
  async failedUnits({type}: Guest, {execute, limitMs, signal}: BootOptions): Promise<string[] | undefined> {
    const {clock} = this
    // The agent of a VM answers before its services have started.
    const hasSettled = async (): Promise<true | undefined> => {
      const answer = await askInit(execute)
      return answer.isOk() && parseInitState(answer.value).detail === SYSTEMD_STARTING ? undefined : true
    }

    const deadline = awakeTime(clock) + Math.min(limitMs, SETTLE_MS)
    if (type === 'qemu') await until(hasSettled, {clock, deadline, late: () => true, pauseMs: PAUSE_MS, signal})

    const listed = await execute(FAILED_UNITS_IF_SYSTEMD)
    return listed.map((output) => parseFailedUnits(output)).unwrapOr(undefined)
  }

  private async watchContainer(guest: Guest, {execute, isApplication, limitMs, signal}: BootOptions): Promise<Boot> {
    const startedAt = awakeTime(this.clock)
    let initState = ''
    let isInitBusy = false
    let wasAsked = false
    let obstacle: Obstacle | undefined

    const probeApplication: WatchedGuest['probe'] = async () => {
      if (awakeTime(this.clock) - startedAt < Math.min(ENTRY_POINT_MS, limitMs)) return undefined

      const status = await this.guests.status(guest).unwrapOr(undefined)
      return status === 'running' ? ok('the entry point keeps running') : undefined
    }

    const probeInit: WatchedGuest['probe'] = async () => {
      const answer = await askInit(execute)
      obstacle = answer.isErr() ? answer.error : undefined
      isInitBusy = answer.isErr() && answer.error.kind === 'timeout'
      wasAsked = answer.isOk() || isInitBusy
      if (answer.isErr()) return answer.error.kind === 'not-supported' ? err(answer.error) : undefined

      const {detail, state} = parseInitState(answer.value)
      // The raw answer only helps to explain a failure. After a boot, a harmless `degraded` would look like one.
      initState = state === 'booted' ? '' : answer.value
      if (state === 'booted') return ok(detail)
      if (state === 'failed') return fail('check-failed', detail)

      isInitBusy = state === 'starting'
      obstacle = {message: detail}
      const isHopeless = state === 'unknown' && awakeTime(this.clock) - startedAt >= UNKNOWN_INIT_MS
      return isHopeless ? noEvidence(guest, UNKNOWN_INIT_MS, obstacle) : undefined
    }

    const watched: WatchedGuest = {
      probe: isApplication === true ? probeApplication : probeInit,
      hasStopped: () => this.hasStopped(guest),
      readConsole: async () => '',
    }
    const seen = await watchBoot(watched, this.clock, signal, limitMs)
    return {
      evidence: seen.andThen((found) => (found === undefined ? noEvidence(guest, limitMs, obstacle) : ok(found))),
      consoleText: lastConsoleLines(initState.slice(-CONSOLE_LENGTH)).join('\n'),
      isInitStuck: seen.isOk() && isInitBusy,
      wasAsked,
      wasPressed: false,
    }
  }

  private async watchVm(guest: Guest, {limitMs, powerButton, signal}: BootOptions): Promise<Boot> {
    const screen = new ConsoleTail(this.pve, guest)
    let wasAsked = true
    let wasPressed = false
    let obstacle: Obstacle | undefined

    const watched: WatchedVm = {
      probe: async () => {
        const answer = await this.pve.service(AgentService).ping(guest)
        if (answer.isOk()) return ok('guest agent answers')

        wasAsked =
          !ENVIRONMENT_FAILURES.has(answer.error.kind) || answer.error.details?.reason === 'agent-not-answering'
        if (answer.error.kind === 'permission') obstacle = answer.error
        return undefined
      },
      hasStopped: () => this.hasStopped(guest),
      async readConsole() {
        const {text} = screen
        // Press Enter to make the VM print its login prompt again, in case the console was connected too late to see
        // it.
        await screen.press(Buffer.from('\r')).catch(() => {})
        return text
      },
      readBytes: () => this.guests.diskReadBytes(guest).unwrapOr(undefined),
      pressPowerButton: async () => {
        const pressed = await this.pressPowerButton(guest, {limitMs, signal, ...defined({powerButton})})
        if (pressed.isErr()) obstacle = pressed.error
        else wasPressed = true
        return pressed.unwrapOr('failed' as const)
      },
    }
    try {
      const {clock} = this
      const seen = await (powerButton === undefined
        ? watchBoot(watched, clock, signal, limitMs)
        : watchVm(watched, {clock, limitMs, signal, waitsForAgent: powerButton.waitsForAgent}))
      const cause = (): Obstacle | undefined => obstacle ?? (wasPressed ? IGNORES_BUTTON : undefined)
      return {
        evidence: seen.andThen((found) => (found === undefined ? noEvidence(guest, limitMs, cause()) : ok(found))),
        consoleText: lastConsoleLines(screen.text).join('\n'),
        isInitStuck: false,
        wasAsked,
        wasPressed: wasPressed && seen.isOk(),
      }
    } finally {
      await screen.close()
    }
  }

  /** Succeeds if the running VM got the signal, and is `obeyed` only if the shutdown task ends with OK. */
  private async pressPowerButton(
    vm: Guest,
    {limitMs, powerButton, signal}: Omit<BootOptions, 'execute'>,
  ): Promise<Result<'ignored' | 'obeyed', Obstacle>> {
    const {lock} = await this.guests.current(vm).unwrapOr({lock: undefined})
    if (lock !== undefined) {
      return err({message: 'the power button is locked during a live restore', hint: 'Test again with --full'})
    }

    await powerButton?.beforePress()
    const {least, most} = SHUTDOWN_SECONDS
    const timeoutSeconds = Math.min(most, Math.max(least, Math.round(limitMs / 3000)))
    const waitOptions = {deadline: awakeTime(this.clock) + timeoutSeconds * 1000 + PROBE_MS, ...defined({signal})}
    const ended = await this.pve.service(PowerService).power('shutdown', vm, {timeoutSeconds}, waitOptions)
    if (ended.isOk()) return ended.value.changed ? this.confirmShutdown(vm) : err({message: 'the VM stopped by itself'})

    const wasIgnored = wasPowerButtonIgnored(ended.error)
    return wasIgnored ? ok('ignored') : err({message: `cannot press the power button: ${ended.error.message}`})
  }

  /** A shutdown task also ends with OK if somebody's stop came first. */
  private async confirmShutdown({node, vmid}: Guest): Promise<Result<'obeyed', Obstacle>> {
    const tasks = await this.pve.repository(TaskRepository).list(node, {vmid})
    if (tasks.isErr()) return err(tasks.error)

    // Earlier test guests had this VMID too.
    const started = tasks.value.find(({type}) => type === 'qmstart' || type === 'qmrestore')?.startedAt ?? ''
    const wasStopped = tasks.value.some(({startedAt, type}) => type === 'qmstop' && startedAt > started)
    return wasStopped ? err({message: 'somebody stopped the VM'}) : ok('obeyed')
  }

  private async hasStopped(guest: Guest): Promise<boolean> {
    return (await this.guests.status(guest).unwrapOr('running')) === 'stopped'
  }
}

/** Returns the output of `INIT_STATE_SCRIPT`. Tells a systemd that is still starting not to wait for the network. */
async function askInit(execute: BootOptions['execute']): Promise<Result<string, Failure>> {
  const answer = await execute(INIT_STATE_SCRIPT)
  if (answer.isOk() && parseInitState(answer.value).detail === SYSTEMD_STARTING) {
    ignoreFailure(await execute(SKIP_NETWORK_WAIT), 'this only shortens the boot')
  }

  return answer
}

function noEvidence({type}: Guest, limitMs: number, obstacle: Obstacle | undefined): Result<never, Failure> {
  const missing =
    type === 'qemu' ? 'no guest agent answered and no login prompt appeared' : 'init did not finish booting'
  const advice =
    type === 'qemu'
      ? 'Install and enable the QEMU guest agent in the VM, or enable a login on its first serial port'
      : 'Keep the test guest, and check in its console what init waits for'
  const cause = obstacle === undefined ? '' : ` (${obstacle.message})`
  return fail('timeout', `${missing} within ${formatDuration(limitMs / 1000)}${cause}`, {
    hint: obstacle?.hint ?? advice,
  })
}
