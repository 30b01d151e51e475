import type {Backup} from '../backup/backup.js'
import type {GuestRef} from '../guest.js'
import type {Prose} from '../text/advice.js'

/**
 * - `booted`: the agent answered, a command ran, a login prompt appeared, or the VM obeyed its power button. Only this
 *   counts as tested.
 * - `unconfirmed`: the guest was restored and started, but nothing proves that it booted.
 * - `failed`: the restore, the boot or a check failed.
 * - `skipped`: the test could not run.
 */
export type TestResult = 'booted' | 'failed' | 'skipped' | 'unconfirmed'

/** The reason of a test that was skipped because the guest has no backup. */
export const NO_BACKUP = 'no backup of this guest was found'

export const notDeletedText = (vmid: number): string => `the test guest ${vmid} was not deleted`

/** The test of one backup. VMID and name are those of the original guest. All text may come from a hostile guest. */
export interface BackupTest extends GuestRef {
  readonly result: TestResult
  /** The evidence for `booted`, and the reason for the other results. */
  readonly reason: string
  /** What to do next, such as the command that tests the next older backup. */
  readonly hint?: Prose
  /** ISO 8601 UTC. */
  readonly testedAt: string
  /** Absent if the guest has no backup. */
  readonly backup?: Pick<Backup, 'sizeBytes' | 'time' | 'uploaded' | 'volume'>
  /** The node of the test guest. */
  readonly node?: string
  /** Set if the backup could not be read from its destination, which says nothing about its copies. */
  readonly unreadable?: true
  /** `live`: the test ended before the whole backup was read. Absent if nothing was restored. */
  readonly restore?: 'full' | 'live'
  readonly restoreSeconds?: number
  readonly bootSeconds?: number
  /** The systemd units that failed or kept restarting. Absent if the guest could not be asked. */
  readonly failedUnits?: readonly string[]
  /** Disks and mounts that the backup does not contain. */
  readonly leftOut: readonly string[]
  /** Devices and settings that were removed to isolate the test guest. */
  readonly removed: readonly string[]
  readonly warnings: readonly Prose[]
  /** The last lines of the console. */
  readonly consoleText?: string
  /** The VM's screen as a PNG file. JSON output omits it. */
  readonly screenshot?: Uint8Array
  /** The VMID of the test guest, if it was kept. */
  readonly keptAs?: number
  /** The VMID of the test guest, if it could not be deleted. */
  readonly leftAs?: number
}
