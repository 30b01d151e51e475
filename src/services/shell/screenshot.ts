import {errAsync, type ResultAsync} from 'neverthrow'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {guestLabel, guestNameOrId, type Guest} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {ConsoleRepository} from '../../repositories/guest/console.js'
import {Service} from '../service.js'
import {notRunning} from './console.js'

/** A PNG file and its size in pixels. */
interface Screenshot {
  readonly png: Uint8Array
  readonly width: number
  readonly height: number
}

/** Values of `vga` for which QEMU runs without a VNC server (docs/proxmox/api.md, "Screens"). */
const NO_SCREEN = /(?:^|,)(?:type=)?(none|serial\d)(?:,|$)/

/** Takes screenshots of VMs. Needs VM.Audit and VM.Console. */
export class ScreenshotService extends Service {
  private readonly consoles = this.pve.repository(ConsoleRepository)

  /**
   * Reads the screen of a VM without sending input. Fails with `refused` if the VM is stopped, `not-supported` for a
   * guest without a screen, `protocol-error` if the VNC session fails, and `timeout` after 30 seconds.
   */
  take(guest: Guest, {signal}: {readonly signal?: AbortSignal | undefined} = {}): ResultAsync<Screenshot, Failure> {
    if (guest.type === 'lxc') return failAsync('not-supported', `${guestLabel(guest)} has no screen`)
    return this.guests
      .status(guest)
      .andThen((status) =>
        status === 'stopped' ? errAsync(notRunning(guest)) : this.guests.config(guest, {current: true}),
      )
      .andThen((config) => {
        const display = NO_SCREEN.exec(String(config['vga'] ?? ''))?.[1]
        return display === undefined ? this.consoles.captureScreen(guest, signal) : errAsync(noScreen(guest, display))
      })
      .map(async (bitmap) => {
        const {encodePng} = await import('../../domain/shell/png.js')
        return {png: encodePng(bitmap), width: bitmap.width, height: bitmap.height}
      })
  }
}

function noScreen(vm: Guest, display: string): Failure {
  const name = guestNameOrId(vm)
  return failure('not-supported', `${guestLabel(vm)} has no screen, because its display is vga=${display}`, {
    hint:
      display === 'none'
        ? prose`Add a display, and restart the VM: ${homelab`proxmox vm config set ${name} vga=std`}`
        : prose`Open its serial console: ${homelab`proxmox vm console ${name}`}`,
    details: {reason: 'no-screen'},
  })
}
