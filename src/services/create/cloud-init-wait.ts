import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import {
  AGENT_INSTALL_FAILED,
  CLOUD_INIT_RESULT,
  cloudInitErrors,
  RESULT_EXIT,
} from '../../domain/guest-config/seed-scripts.js'
import type {SeedRequest} from '../../domain/guest-config/seed.js'
import {redactUserData} from '../../domain/guest-config/user-data.js'
import {guestLabel, type GuestOnNode} from '../../domain/guest.js'
import {pollDelay} from '../../domain/task/task.js'
import {formatDuration} from '../../domain/time/duration.js'
import {until} from '../../domain/time/until.js'
import {GuestRepository} from '../../repositories/guest/guests.js'
import type {Pve} from '../../repositories/pve.js'
import {FATAL, GuestProbe, running, type ProgramResult} from '../guest/wait-checks.js'
import {pollingOptions, type WaitOptions} from '../operation/wait-options.js'
import {ConsoleTail, lastConsoleLines} from '../shell/console-tail.js'

const AGENT_TIMEOUT_MS = 10 * 60_000
const NETWORK_HINT =
  'The VM needs a network and its package mirror: check --bridge and --vlan, and use --ip and --gateway without DHCP'

/** The first boot of a VM, from a seed image. */
export interface FirstBoot extends SeedRequest {
  /** How long the guest agent may take to answer, in ms. Default: ten minutes. */
  readonly agentTimeoutMs?: number | undefined
}

/** The errors of a finished cloud-init, or `unknown` if the agent may not read them. */
type CloudInitEnd = readonly string[] | 'unknown'

/**
 * Waits for the guest agent, and then for the last step of cloud-init. Fails with `timeout`, `interrupted`, or with
 * `check-failed` if the VM stops or cannot install the agent. A failure has the console's last lines as its `taskLog`.
 */
export async function waitForCloudInit(
  pve: Pve,
  vm: GuestOnNode,
  {agentTimeoutMs = AGENT_TIMEOUT_MS, userData}: FirstBoot,
  options: WaitOptions,
): Promise<Result<CloudInitEnd, Failure>> {
  const {clock} = pve
  // A serial port takes one client, so it is opened only if the agent does not answer.
  let screen = undefined as ConsoleTail | undefined
  const startedAt = clock.now()
  const agentDeadline = Math.min(startedAt + agentTimeoutMs, options.deadline)
  let hasAnswered = false

  const poll = async (): Promise<Result<CloudInitEnd, Failure> | undefined> => {
    options.onStep?.({text: `waiting for ${hasAnswered ? 'cloud-init' : 'the guest agent'} in ${guestLabel(vm)}`})
    const answer = await pve.service(GuestProbe).run(vm, ['/bin/sh', '-c', CLOUD_INIT_RESULT], options)
    if (answer.isOk()) {
      hasAnswered = true
      return answer.value.exitCode === RESULT_EXIT.running ? undefined : endOf(answer.value)
    }

    if (answer.error.details?.['reason'] === 'agent-command-disabled') return ok('unknown')
    if (FATAL.has(answer.error.kind)) return err(answer.error)
    screen ??= new ConsoleTail(pve, running(vm), AGENT_INSTALL_FAILED)
    if (screen.text.endsWith(AGENT_INSTALL_FAILED))
      return fail('check-failed', 'the VM could not install qemu-guest-agent', {hint: NETWORK_HINT})
    const status = await pve.repository(GuestRepository).status(vm)
    if (status.isErr() && status.error.kind === 'not-found') return err(status.error)
    if (status.unwrapOr('') === 'stopped') return fail('check-failed', 'the VM stopped before cloud-init had finished')
    if (hasAnswered || clock.now() < agentDeadline) return undefined
    const waited = formatDuration(Math.round((clock.now() - startedAt) / 1000))
    return fail('timeout', `the guest agent did not answer within ${waited}`, {
      hint: `${NETWORK_HINT}. On a slow machine, use a longer --timeout`,
    })
  }

  const ended = await until(poll, pollingOptions(options, clock, pollDelay, 'cloud-init'))
  await screen?.close()
  const redact = (text: string) => redactUserData(text, userData)
  if (ended.isOk()) return ok(ended.value === 'unknown' ? ended.value : ended.value.map(redact))
  const taskLog = lastConsoleLines(screen?.text ?? '').map(redact)
  return err(ended.error.kind === 'interrupted' || taskLog.length === 0 ? ended.error : {...ended.error, taskLog})
}

/** Returns undefined if a signal has ended the script, as during a reboot that the user's file asks for. */
function endOf({exitCode, stdout}: ProgramResult): Result<CloudInitEnd, never> | undefined {
  if (exitCode < 0) return undefined
  if (exitCode === RESULT_EXIT.noCloudInit) return ok(['cloud-init is disabled or not installed in the guest'])
  return ok(cloudInitErrors(stdout) ?? 'unknown')
}
