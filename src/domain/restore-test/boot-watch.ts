import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import type {Clock} from '../time/clock.js'
import {until} from '../time/until.js'

/** How long to watch a booting VM whose console shows no login prompt. */
export const WATCH_MINUTES = 3
/** How many characters to keep from the end of a console's output. */
export const CONSOLE_LENGTH = 4096
const PAUSE_MS = 2000

const LOGIN = /\blogin: *$/im
/** Matches the messages that firmware, boot loaders and Linux print if the system cannot start. */
const BOOT_FAILURE =
  /no bootable (?:device|option)|UEFI interactive shell|grub rescue>|kernel panic|emergency mode|you are in rescue mode|\(initramfs\)/i

/** A started VM that has no guest agent, so it can only be observed from outside. */
export interface WatchedVm {
  /** True only if the VM is known to have stopped. */
  hasStopped(): PromiseLike<boolean>
  /** Returns the latest output of the serial console. */
  readConsole(): PromiseLike<string>
}

/**
 * Waits for a login prompt on a VM's serial console, and returns a description of the successful boot. Returns
 * undefined if no prompt appears within `WATCH_MINUTES` but the VM still runs. Fails with `check-failed` if the VM
 * stops or reports a boot error, or with `interrupted`.
 */
export function watchBoot(
  vm: WatchedVm,
  clock: Clock,
  signal: AbortSignal,
): Promise<Result<string | undefined, Failure>> {
  async function poll(): Promise<Result<string | undefined, Failure> | undefined> {
    if (await vm.hasStopped()) return fail('check-failed', 'the VM stopped after it was started')
    const text = await vm.readConsole()
    const [problem] = BOOT_FAILURE.exec(text) ?? []
    if (problem !== undefined) return fail('check-failed', `the serial console of the VM shows "${problem}"`)
    return LOGIN.test(text) ? ok('login on the serial console') : undefined
  }

  const late = (why: 'interrupted' | 'timeout'): Result<undefined, Failure> =>
    why === 'interrupted' ? fail(why, why) : ok(undefined)
  return until(poll, {clock, deadline: clock.now() + WATCH_MINUTES * 60_000, late, pauseMs: PAUSE_MS, signal})
}
