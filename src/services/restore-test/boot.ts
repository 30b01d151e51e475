import type {Result} from 'neverthrow'
import type {Failure} from '../../domain/failure.js'
import type {Guest} from '../../domain/guest.js'
import {ConsoleService} from '../shell/console.js'
import {Service} from '../service.js'
import {CONSOLE_LENGTH, WATCH_MINUTES, watchBoot, type WatchedVm} from '../../domain/restore-test/boot-watch.js'

/** Watches the boot of VMs that have no guest agent, and so cannot be checked from inside. */
export class AgentlessVms extends Service {
  /**
   * Waits until a VM's serial console shows a login prompt, or until the VM has kept running for a few minutes. Returns
   * a description of this evidence that it has booted.
   */
  async watch(vm: Guest, signal: AbortSignal): Promise<Result<string, Failure>> {
    const end = new AbortController()
    const screen = {text: '', press: async (_key: Uint8Array): Promise<void> => {}}
    const session = this.read(vm, screen, AbortSignal.any([signal, end.signal]))
    const watched: WatchedVm = {
      hasStopped: async () => (await this.guests.status(vm).unwrapOr('running')) !== 'running',
      async readConsole() {
        const {text} = screen
        // Press Enter to make the VM print its login prompt again, in case the console was connected too late to see
        // it.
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
