import type {Monitored} from './monitored.js'

/**
 * The health of a monitored item. `failing`: checks fail, but not yet often enough to count as down. `unreachable`: a
 * dependency has failed. `maintenance`: checks fail during a maintenance window. `unknown`: the check could not run.
 * `stopped`: `autopilot stop` has stopped the service, and it has not run since. `waiting`: its only check is a
 * `push` check, which has had no report yet.
 */
export type HealthState = 'down' | 'failing' | 'maintenance' | 'stopped' | 'unknown' | 'unreachable' | 'up' | 'waiting'

export const AWAITS_REPORT = 'waiting for its first report'

/** True unless a state says that something does not work. */
export function mayWork(state: HealthState = 'up'): boolean {
  return state === 'unknown' || state === 'up' || state === 'waiting'
}

/** The state of a service, a node, a storage or a connection after its last check. */
export interface Health extends Monitored {
  readonly state: HealthState
  /** When the current health state began, in ms since 1970. */
  readonly since: number
  readonly checkedAt: number
  /**
   * While a service counts as up: how many checks in a row have failed. While it counts as down: how many in a row have
   * passed.
   */
  readonly count: number
  readonly problem?: string
  /** The dependency whose failure caused this item's health problem. */
  readonly cause?: Monitored
  readonly responseMs?: number
}

/** A recurring period in which failed health checks send no alerts. */
export interface MaintenanceWindow {
  /** Start of the maintenance window, as a cron line or a Proxmox VE calendar event. */
  readonly schedule: string
  readonly durationMs: number
  /** Names of the services and nodes that the maintenance window covers. If absent, it covers everything. */
  readonly services?: readonly string[]
}
