import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {awakeTime, type Clock} from '../time/clock.js'
import {until} from '../time/until.js'

/** The time limit of a boot. Generous, because a cloud-init VM waits two minutes for its disconnected network. */
export const WATCH_MINUTES = 10
export const BOOT_MS = WATCH_MINUTES * 60_000
/** How many characters to keep from the end of a console's output. */
export const CONSOLE_LENGTH = 4096
export const PAUSE_MS = 2000

const LOGIN = /\blogin: *$/im
/** Matches the messages that firmware, boot loaders and Linux print if the system cannot start. */
const BOOT_FAILURE =
  /no bootable (?:device|option)|UEFI interactive shell|grub rescue>|kernel panic|emergency mode|you are in rescue mode|\(initramfs\)/i

/** True if the configuration of a VM enables the guest agent. */
export function hasAgent(config: Readonly<Record<string, unknown>>): boolean {
  return /^1\b|\benabled=1\b/.test(String(config['agent'] ?? ''))
}

/** A guest that was just started. */
export interface WatchedGuest {
  /** Asks the guest itself. Returns evidence that it has booted, or a failure that makes waiting pointless. */
  probe?(): PromiseLike<Result<string, Failure> | undefined>
  /** True only if the guest is known to have stopped. */
  hasStopped(): PromiseLike<boolean>
  /** Returns the latest output of the serial console. */
  readConsole(): PromiseLike<string>
}

/**
 * Waits for a login prompt on the serial console or a successful probe, and returns this evidence. Returns undefined
 * if there is none in time. Fails with `check-failed` if the guest stops or reports a boot error, with the failure of
 * the probe, or with `interrupted`.
 */
export function watchBoot(
  guest: WatchedGuest,
  clock: Clock,
  signal: AbortSignal | undefined,
  limitMs = BOOT_MS,
): Promise<Result<string | undefined, Failure>> {
  async function poll(): Promise<Result<string | undefined, Failure> | undefined> {
    if (await guest.hasStopped()) return fail('check-failed', 'the guest stopped after it was started')

    const text = await guest.readConsole()
    const [problem] = BOOT_FAILURE.exec(text) ?? []
    if (problem !== undefined) return fail('check-failed', `the serial console of the VM shows "${problem}"`)
    return LOGIN.test(text) ? ok('login on the serial console') : guest.probe?.()
  }

  const late = (why: 'interrupted' | 'timeout'): Result<undefined, Failure> =>
    why === 'interrupted' ? fail(why, why) : ok(undefined)
  return until(poll, {clock, deadline: awakeTime(clock) + limitMs, late, pauseMs: PAUSE_MS, signal})
}
