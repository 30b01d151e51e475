import type {Autopilot} from '../autopilot.js'
import type {Destination} from '../catalog/destination.js'
import type {Async} from '../catalog/payload.js'
import type {Target} from '../settings/target.js'

/** A kind of destination, registered in `list.ts`. */
export interface DestinationKind {
  /** True if the settings of a target describe a destination of this kind. */
  matches(target: Target): boolean
  /** Returns the folder or URL from the settings. Absent if the driver itself detects targets that share a destination. */
  addressOf?(target: Target): string | undefined
  /**
   * Opens the destination. This is called for every operation, so it must be cheap. Shared state belongs in
   * `autopilot.part()`.
   */
  open(target: Target, autopilot: Autopilot): Async<Destination>
}
