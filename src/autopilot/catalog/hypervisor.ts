import type {ProgramUpdate, Updater} from '../settings/update.js'
import type {Async} from './payload.js'
import type {Source} from './source.js'

export type PowerChange = 'start' | 'stop'

/** One guest of a hypervisor. Besides backing it up and restoring it, the driver controls the guest. */
export interface Hypervisor extends Source {
  /** Starts the guest or shuts it down, and waits until that is done. */
  power(change: PowerChange): Async<unknown>
  /** Returns the updater of the guest, which uses the hypervisor's snapshots as rollback points. */
  updater(update: ProgramUpdate): Async<Updater>
}
