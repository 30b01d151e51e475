import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {ProgramUpdate, Updater} from '../settings/update.js'
import type {Source} from './source.js'

export type PowerChange = 'start' | 'stop'

/** What a platform knows about whether a service runs, or has run. */
export interface Activity {
  /** True if any part of the service runs, healthy or not. */
  readonly isRunning: boolean
  /** An ID for each start that the platform still remembers. A new ID proves a start that no health check saw. */
  readonly starts: readonly string[]
}

/** The driver for one guest on a hypervisor. It can back up, restore, start, stop and update the guest. */
export interface Hypervisor extends Source {
  /** Starts the guest or shuts it down, and waits until that is done. */
  power(change: PowerChange): ResultAsync<unknown, Failure>
  /** Returns the updater of the guest, which uses the hypervisor's snapshots as rollback points. */
  updater(update: ProgramUpdate): ResultAsync<Updater, Failure>
}
