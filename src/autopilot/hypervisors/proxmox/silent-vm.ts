import type {Result} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {ConsoleService} from '../../../services/shell/console.js'
import {Service} from '../../../services/service.js'
import {CONSOLE_LENGTH, WATCH_MINUTES, watchBoot, type WatchedVm} from '../boot-watch.js'

/** Watches the boot of VMs that have no guest agent, and so cannot be checked from inside. */
export class AgentlessVms extends Service {
  /** Waits until the serial console of a started VM shows a login, or it has run for a while. Returns what was seen. */
  async watch(vm: Guest, signal: AbortSignal): Promise<Result<string, Failure>> {
    const end = new AbortController()
    const screen = {text: '', press: async (_key: Uint8Array): Promise<void> => {}}
    const session = this.read(vm, screen, AbortSignal.any([signal, end.signal]))
    const watched: WatchedVm = {
      hasStopped: async () => (await this.guests.status(vm).unwrapOr('running')) !== 'running',
      async readConsole() {
        const {text} = screen
        // A console that was connected late shows its prompt again after Enter.
        await screen.press(Buffer.from('\r')).catch(() => {})
        return text
      },
    }
    try {
      const seen = await watchBoot(watched, this.clock, signal)
      return seen.map((sign) => sign ?? `runs for ${WATCH_MINUTES} minutes`)
    } finally {
      end.abort()
      await session
    }
  }

  /**
   * Collects the output of a VM's serial console. There is none if the VM has no serial port, or the server refuses the
   * console to an API token.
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
