import {stripVTControlCharacters} from 'node:util'
import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {CONSOLE_LENGTH, WATCH_MINUTES, watchBoot, type WatchedGuest} from '../../domain/restore-test/boot-watch.js'
import {INIT_STATE_SCRIPT, parseInitState} from '../../domain/restore-test/init-state.js'
import {trimmedLines} from '../../domain/text/lines.js'
import {formatDuration} from '../../domain/time/duration.js'
import {Service} from '../service.js'
import {AgentService} from '../shell/agent.js'
import {ConsoleService} from '../shell/console.js'

const CONSOLE_LINES = 20
/** A known init system shows itself within seconds, so waiting longer than this for one is pointless. */
const UNKNOWN_INIT_MS = 60_000

/** Why the last probe found no evidence. */
type Obstacle = Pick<Failure, 'hint' | 'message'>

export interface Boot {
  /** Fails with `check-failed` if the guest did not boot. After any other failure, that is unknown. */
  readonly evidence: Result<string, Failure>
  /** The last lines of a VM's serial console, or the state of a container's init. */
  readonly consoleText: string
  /** True if a container's init was still starting, or did not respond, when the time ran out. */
  readonly isInitStuck: boolean
}

/** Collects evidence that a guest has booted. The status `running` is none: a VM without a bootable disk has it too. */
export class BootService extends Service {
  /**
   * Waits for a VM's guest agent or login prompt, or for a container's init.
   * @param execute runs a shell script in the container
   */
  async watch(
    guest: Guest,
    execute: (script: string) => Promise<Result<string, Failure>>,
    signal: AbortSignal | undefined,
    limitMs = WATCH_MINUTES * 60_000,
  ): Promise<Boot> {
    const end = new AbortController()
    const screen = {text: '', press: async (_key: Uint8Array): Promise<void> => {}}
    const isVm = guest.type === 'qemu'
    const session = isVm ? this.read(guest, screen, end.signal) : undefined
    const startedAt = this.clock.now()
    let initState = ''
    let isInitBusy = false
    let obstacle: Obstacle | undefined

    const askAgent: WatchedGuest['probe'] = async () => {
      const answer = await this.pve.service(AgentService).ping(guest)
      if (answer.isOk()) return ok('guest agent answers')
      if (answer.error.kind === 'permission') obstacle = answer.error
      return undefined
    }
    const askInit: WatchedGuest['probe'] = async () => {
      const answer = await execute(INIT_STATE_SCRIPT)
      obstacle = answer.isErr() ? answer.error : undefined
      isInitBusy = answer.isErr() && answer.error.kind === 'timeout'
      if (answer.isErr()) return answer.error.kind === 'not-supported' ? err(answer.error) : undefined
      initState = answer.value
      const {detail, state} = parseInitState(initState)
      if (state === 'booted') return ok(detail)
      if (state === 'failed') return fail('check-failed', detail)
      isInitBusy = state === 'starting'
      obstacle = {message: detail}
      const isHopeless = state === 'unknown' && this.clock.now() - startedAt >= UNKNOWN_INIT_MS
      return isHopeless ? noEvidence(guest, UNKNOWN_INIT_MS, obstacle) : undefined
    }
    const watched: WatchedGuest = {
      probe: isVm ? askAgent : askInit,
      hasStopped: async () => (await this.guests.status(guest).unwrapOr('running')) === 'stopped',
      async readConsole() {
        const {text} = screen
        // Press Enter to make the VM print its login prompt again, in case the console was connected too late to see
        // it.
        await screen.press(Buffer.from('\r')).catch(() => {})
        return text
      },
    }
    try {
      const seen = await watchBoot(watched, this.clock, signal, limitMs)
      const text = stripVTControlCharacters(isVm ? screen.text : initState.slice(-CONSOLE_LENGTH))
      return {
        evidence: seen.andThen((evidence) =>
          evidence === undefined ? noEvidence(guest, limitMs, obstacle) : ok(evidence),
        ),
        consoleText: trimmedLines(text).slice(-CONSOLE_LINES).join('\n'),
        isInitStuck: seen.isOk() && isInitBusy,
      }
    } finally {
      end.abort()
      await session
    }
  }

  /**
   * Collects the output of a VM's serial console. Collects nothing if the VM has no serial port, or if Proxmox VE does
   * not let the API token open the console.
   */
  private async read(
    vm: Guest,
    screen: {text: string; press: (key: Uint8Array) => Promise<void>},
    signal: AbortSignal,
  ): Promise<void> {
    const consoles = this.pve.service(ConsoleService)
    const nothing = (): void => {}
    await consoles.openGuest(vm).andThen((waiting) =>
      consoles.attach(
        waiting,
        {
          begin: () => nothing,
          onResize: () => nothing,
          size: () => undefined,
          onInput(take) {
            screen.press = take
            return nothing
          },
          write(bytes) {
            screen.text = (screen.text + Buffer.from(bytes).toString('latin1')).slice(-CONSOLE_LENGTH)
            return undefined
          },
        },
        {escape: undefined, lingerMs: 0, signal},
      ),
    )
  }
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
