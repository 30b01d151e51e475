import {StoredValue, type ValueStore} from './stored-value.js'

interface DeclaredStop {
  /** The `Activity.starts` of the service when it had stopped. */
  readonly starts: readonly string[]
  /** When the service had stopped, in ms since 1970. */
  readonly at: number
}

/** The services that `autopilot stop` has stopped, by name. If a record is lost, its service counts as down. */
export const STOP = new StoredValue<DeclaredStop>('declared-stop')

/** True if `autopilot stop` has stopped a service, and no start has been noticed since. Sends no requests. */
export function hasDeclaredStop(state: ValueStore, service: string): boolean {
  return STOP.get(state, service) !== undefined
}
