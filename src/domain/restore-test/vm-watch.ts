import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {formatSize} from '../text/size.js'
import {awakeTime, type Clock} from '../time/clock.js'
import {watchBoot, type WatchedGuest} from './boot-watch.js'

export const SWITCHED_OFF = 'the VM switched off after the power button was pressed'

/** Firmware reads about 2.5 KiB from a disk that it cannot boot. A boot loader reads more before it shows its menu. */
const ALMOST_NOTHING_BYTES = 64 * 1024
/** A boot has ended, or waits for something, after this time without a read. */
const QUIET_MS = 10_000
/** How long firmware may pause between its first read of a disk and the boot loader. */
const FIRMWARE_MS = 45_000

/** `obeyed`: the shutdown itself reported success. `ignored`: the VM still ran when the shutdown timed out. */
type Press = 'failed' | 'ignored' | 'obeyed'

export interface WatchedVm extends WatchedGuest {
  /** The bytes that the VM has read from its disks since it started, if known. */
  readBytes(): PromiseLike<number | undefined>
  /** Presses the ACPI power button, and gives the VM some time to switch off. */
  pressPowerButton(): PromiseLike<Press>
}

export interface VmWatchOptions {
  readonly clock: Clock
  readonly signal: AbortSignal | undefined
  readonly limitMs: number
  /** True to press the power button only at the time limit, because an agent is expected or needed. */
  readonly waitsForAgent: boolean
}

/**
 * Like `watchBoot`, but also presses the power button once the disk is quiet: an operating system switches off, while
 * firmware, boot loaders and rescue shells do not. Returns `SWITCHED_OFF` in that case. Also fails with `check-failed`
 * if the VM reads almost nothing from its disks, and with `timeout` if it stops after a press that it did not obey.
 */
export async function watchVm(
  vm: WatchedVm,
  {clock, limitMs, signal, waitsForAgent}: VmWatchOptions,
): Promise<Result<string | undefined, Failure>> {
  const disk = {bytes: undefined as number | undefined, changedAt: awakeTime(clock)}
  let wasPressed = false
  const isQuietFor = (ms: number): boolean => awakeTime(clock) - disk.changedAt >= ms
  const isUnread = (): boolean => disk.bytes !== undefined && disk.bytes < ALMOST_NOTHING_BYTES
  const unbootable = (): Result<never, Failure> =>
    fail('check-failed', `the VM found nothing to boot: it read only ${formatSize(disk.bytes ?? 0)} from its disks`)

  async function press(): Promise<Result<string, Failure> | undefined> {
    const outcome = await vm.pressPowerButton()
    if (outcome === 'ignored') wasPressed = true
    return outcome === 'obeyed' ? ok(SWITCHED_OFF) : undefined
  }

  async function probe(): Promise<Result<string, Failure> | undefined> {
    // A very slow shutdown looks the same as a hung VM that somebody has stopped.
    if (wasPressed && (await vm.hasStopped())) return fail('timeout', 'the VM stopped, but no shutdown task succeeded')

    const answer = await vm.probe?.()
    if (answer !== undefined) return answer
    // A slow shutdown reads from the disk, and counts only if it ends during a press.
    if (wasPressed) return press()

    const bytes = await vm.readBytes()
    if (bytes === undefined) return undefined
    if (bytes !== disk.bytes) Object.assign(disk, {bytes, changedAt: awakeTime(clock)})
    // Without any read, the firmware may still be starting.
    if (isUnread()) return bytes > 0 && isQuietFor(FIRMWARE_MS) ? unbootable() : undefined
    return !waitsForAgent && isQuietFor(QUIET_MS) ? press() : undefined
  }

  const watched: WatchedGuest = {
    probe,
    // Only a stop before the first press is a failure.
    hasStopped: async () => !wasPressed && (await vm.hasStopped()),
    readConsole: () => vm.readConsole(),
  }
  const seen = await watchBoot(watched, clock, signal, limitMs)
  if (seen.isErr() || seen.value !== undefined) return seen
  if (isUnread() && isQuietFor(QUIET_MS)) return unbootable()
  return (await press()) ?? seen
}
