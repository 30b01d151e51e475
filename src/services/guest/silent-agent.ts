import {guestLabel} from '../../domain/guest.js'
import {homelab, prose} from '../../domain/text/advice.js'
import {awakeTime, type Clock} from '../../domain/time/clock.js'
import type {GuestRef} from '../../repositories/guest/guest-api.js'
import type {WaitOptions} from '../operation/wait-options.js'

const NOTE_AFTER_MS = 2 * 60_000

/** Tells the user once per wait that a guest agent may be missing, which Proxmox VE cannot tell from a slow boot. */
export class SilentAgentNote {
  private silentSince: number | undefined
  private isShown = false

  constructor(
    private readonly guest: GuestRef,
    private readonly clock: Clock,
    private readonly options: Pick<WaitOptions, 'onNote'>,
  ) {}

  /** Records the result of one poll. */
  record(isSilent: boolean): void {
    const now = awakeTime(this.clock)
    this.silentSince = isSilent ? (this.silentSince ?? now) : undefined
    if (this.isShown || this.silentSince === undefined || now - this.silentSince < NOTE_AFTER_MS) return

    this.isShown = true
    this.options.onNote?.(
      prose`the guest agent of ${guestLabel(this.guest)} has not answered for two minutes, and may not be installed. Install qemu-guest-agent in the guest, or use a template that has it: ${homelab`proxmox template build`}`,
    )
  }
}
