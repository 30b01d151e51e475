import type {Autopilot} from '../autopilot.js'
import type {Destination} from '../catalog/destination.js'
import type {Async} from '../catalog/payload.js'
import type {Target} from '../settings/target.js'

/** A kind of destination, registered in `list.ts`. */
export interface DestinationKind {
  /** True if this driver handles the given service and destination settings. */
  matches(target: Target): boolean
  /**
   * Returns the destination's folder or URL, which is used to detect two destinations with the same address. Absent if
   * the driver detects that itself.
   */
  addressOf?(target: Target): string | undefined
  /**
   * Opens the destination. This is called for every operation, so it must be cheap. Shared state belongs in
   * `autopilot.part()`.
   */
  open(target: Target, autopilot: Autopilot): Async<Destination>
}
