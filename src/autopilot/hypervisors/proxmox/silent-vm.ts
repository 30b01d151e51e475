import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import type {Guest} from '../../../domain/guest.js'
import {until} from '../../../domain/time/until.js'
import {ConsoleService} from '../../../services/shell/console.js'
import {Service} from '../../../services/service.js'

/** How long a VM has to run if its console shows no login, in ms. */
const RUN_MS = 180_000
const PAUSE_MS = 2000
const MAX_TEXT = 4096

const LOGIN = /\blogin: *$/im
/** What a console shows if the system cannot start. */
const BROKEN = /kernel panic|no bootable device|emergency mode|you are in rescue mode|\(initramfs\)/i

/** Watches VMs without a guest agent, in which no program can be run. */
export class SilentVms extends Service {
  /** Waits until the serial console of a started VM shows a login, or it has run for a while. Returns what was seen. */
  async watch(vm: Guest, signal: AbortSignal): Promise<Result<string, Failure>> {
    const end = new AbortController()
    const screen = {text: '', press: async (_key: Uint8Array): Promise<void> => {}}
    const session = this.read(vm, screen, AbortSignal.any([signal, end.signal]))
    const poll = async (): Promise<Result<string, Failure> | undefined> => {
      const status = await this.guests.status(vm)
      if (status.isOk() && status.value !== 'running') return fail('check-failed', 'the VM has stopped again')
      const [problem] = BROKEN.exec(screen.text) ?? []
      if (problem !== undefined) return fail('check-failed', `its serial console says "${problem}"`)
      if (LOGIN.test(screen.text)) return ok('login on the serial console')
      // A console that was connected late shows its prompt again after Enter.
      await screen.press(Buffer.from('\r')).catch(() => {})
      return undefined
    }

    const late = (why: 'interrupted' | 'timeout'): Result<string, Failure> =>
      why === 'interrupted' ? fail(why, why) : ok(`runs for ${RUN_MS / 60_000} minutes`)
    try {
      const {clock} = this
      return await until(poll, {clock, deadline: clock.now() + RUN_MS, late, pauseMs: PAUSE_MS, signal})
    } finally {
      end.abort()
      await session
    }
  }

  /** Collects what the console shows. VMs without a serial port, and servers that refuse the console to an API token, show nothing. */
  private async read(
    vm: Guest,
    screen: {text: string; press: (key: Uint8Array) => Promise<void>},
    signal: AbortSignal,
  ): Promise<void> {
    const consoles = this.pve.service(ConsoleService)
    const nothing = (): void => {}
    await consoles.openGuest(vm).andThen((waiting) =>
      consoles.visit(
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
            screen.text = (screen.text + Buffer.from(bytes).toString('latin1')).slice(-MAX_TEXT)
            return undefined
          },
        },
        {escape: undefined, lingerMs: 0, signal},
      ),
    )
  }
}
