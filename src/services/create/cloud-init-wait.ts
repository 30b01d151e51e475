import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {AGENT_INSTALL_FAILED, CLOUD_INIT_RESULT, RESULT_EXIT} from '../../domain/guest-config/seed-scripts.js'
import {
  errorsInResult,
  errorsOnConsole,
  STATUS_REPEAT_SECONDS,
  withoutStatus,
} from '../../domain/guest-config/seed-status.js'
import type {SeedRequest} from '../../domain/guest-config/seed.js'
import {redactUserData} from '../../domain/guest-config/user-data.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {pollDelay} from '../../domain/task/task.js'
import {awakeTime} from '../../domain/time/clock.js'
import {formatDuration} from '../../domain/time/duration.js'
import {until} from '../../domain/time/until.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {FATAL, GuestProbe, isAgentRestricted, running} from '../guest/wait-checks.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {ConsoleTail, lastConsoleLines} from '../shell/console-tail.js'

const AGENT_TIMEOUT_MS = 10 * 60_000
/** While another client has the serial port, the console opens but stays silent. */
const CONSOLE_SILENCE_MS = 4 * STATUS_REPEAT_SECONDS * 1000
const MAX_RECONNECTS = 3
const NETWORK_HINT =
  'The VM needs a network and its package mirror: check --bridge and --vlan, and use --ip and --gateway without DHCP'

/** The first boot of a VM, from a seed image. */
export interface FirstBoot extends SeedRequest {
  /** How long the guest agent may take to answer, in ms. Default: ten minutes. */
  readonly agentTimeoutMs?: number | undefined
}

/** The errors of a finished cloud-init, or `unknown` if neither the agent nor the console can be read. */
type CloudInitEnd = readonly string[] | 'unknown'

/** The errors of a finished cloud-init, or the reason why the agent has not returned them. */
type AgentAnswer = string[] | 'restricted' | 'running' | 'silent'

/**
 * Waits for the status of the seed image, which follows cloud-init's last step, a reboot and a template's clean-up.
 * Fails with `timeout`, `interrupted`, or with `check-failed` if the VM stops or gets no agent. A failure has
 * the console's last lines as its `taskLog`.
 */
export async function waitForCloudInit(
  pve: Pve,
  vm: GuestOnNode,
  {agentTimeoutMs = AGENT_TIMEOUT_MS, installsAgent, isTemplate, userData}: FirstBoot,
  options: WaitOptions,
): Promise<Result<CloudInitEnd, Failure>> {
  const {clock} = pve
  const redact = (text: string) => redactUserData(text, userData)
  // A serial port takes one client, so it is opened only if the agent cannot tell the status.
  let screen = undefined as ConsoleTail | undefined
  let reconnects = 0
  const startedAt = awakeTime(clock)
  const agentDeadline = Math.min(startedAt + agentTimeoutMs, options.deadline)
  let awaitsAgent = installsAgent
  let agentSilentAt = startedAt

  const openConsole = (): ConsoleTail => {
    const wasCut = screen?.hasEnded === true && screen.text !== ''
    if (screen === undefined || (wasCut && reconnects++ < MAX_RECONNECTS)) {
      screen = new ConsoleTail(pve, running(vm), AGENT_INSTALL_FAILED)
    }

    return screen
  }

  const endOnConsole = ({hasEnded, lastOutputAt, text}: ConsoleTail): Result<CloudInitEnd, never> | undefined => {
    const errors = errorsOnConsole(text)
    if (errors !== undefined) return ok(errors)

    // The console may also be silent during a boot, and only an agent shows when that is over.
    const silentMs = awakeTime(clock) - Math.max(lastOutputAt, agentSilentAt)
    const maxSilentMs = installsAgent ? CONSOLE_SILENCE_MS : AGENT_TIMEOUT_MS
    return hasEnded || silentMs > maxSilentMs ? ok('unknown') : undefined
  }

  const endWithSilentAgent = (tail: ConsoleTail): Result<CloudInitEnd, Failure> | undefined => {
    const errors = errorsOnConsole(tail.text) ?? []
    // A failed build is deleted with its log, so it gets the console's lines and the likely cause.
    if (errors.length > 0 && awaitsAgent && isTemplate) {
      return fail('check-failed', `the first boot failed without a guest agent: ${errors.join('; ')}`, {
        hint: NETWORK_HINT,
      })
    }

    if (errors.length > 0) return ok(errors)

    agentSilentAt = awakeTime(clock)
    if (awakeTime(clock) < agentDeadline) return undefined
    // The user's file may have stopped the agent.
    if (!awaitsAgent) return errorsOnConsole(tail.text) === undefined ? undefined : endOnConsole(tail)

    const waited = formatDuration(Math.round((awakeTime(clock) - startedAt) / 1000))
    return fail('timeout', `the guest agent did not answer within ${waited}`, {
      hint: `${NETWORK_HINT}. On a slow machine, use a longer --timeout`,
    })
  }

  const poll = async (): Promise<Result<CloudInitEnd, Failure> | undefined> => {
    options.onStep?.({text: `waiting for ${awaitsAgent ? 'the guest agent' : 'cloud-init'} in ${guestLabel(vm)}`})
    const answer = installsAgent ? await askAgent(pve, vm, options) : ok('restricted' as const)
    if (answer.isErr()) return err(answer.error)
    if (Array.isArray(answer.value)) return ok(answer.value.map(redact))
    if (answer.value !== 'silent') awaitsAgent = false
    if (answer.value === 'running') return undefined

    if (screen?.text.endsWith(AGENT_INSTALL_FAILED) === true) {
      return fail('check-failed', 'the VM could not install qemu-guest-agent', {hint: NETWORK_HINT})
    }

    const status = await pve.repository(GuestRepository).status(vm)
    if (status.isErr() && status.error.kind === 'not-found') return err(status.error)
    if (status.unwrapOr('') === 'stopped') return fail('check-failed', 'the VM stopped before cloud-init had finished')

    const tail = openConsole()
    return answer.value === 'restricted' ? endOnConsole(tail) : endWithSilentAgent(tail)
  }

  const ended = await until(poll, pollingOptions(options, clock, pollDelay, 'cloud-init'))
  await screen?.close()
  if (ended.isOk()) return ended

  const taskLog = lastConsoleLines(withoutStatus(screen?.text ?? '')).map(redact)
  return err(ended.error.kind === 'interrupted' || taskLog.length === 0 ? ended.error : {...ended.error, taskLog})
}

async function askAgent(pve: Pve, vm: GuestOnNode, options: WaitOptions): Promise<Result<AgentAnswer, Failure>> {
  const answer = await pve.service(GuestProbe).run(vm, ['/bin/sh', '-c', CLOUD_INIT_RESULT], options)
  if (answer.isErr()) {
    if (isAgentRestricted(answer.error)) return ok('restricted')
    return FATAL.has(answer.error.kind) ? err(answer.error) : ok('silent')
  }

  const {exitCode, stdout} = answer.value
  // A negative code means that a signal has ended the script, as during a reboot.
  if (exitCode < 0 || exitCode === RESULT_EXIT.running) return ok('running')
  if (exitCode === RESULT_EXIT.noCloudInit) return ok(['cloud-init is disabled or not installed in the guest'])
  return ok(errorsInResult(stdout) ?? 'restricted')
}
