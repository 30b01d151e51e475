import {StoredValue, type ValueStore} from './stored-value.js'

/** How long the daemon gives a service to pass its checks after `autopilot start`. */
const START_MS = 2 * 60_000

interface Start {
  /** In ms since 1970. */
  readonly at: number
  readonly hasPassed?: true
}

/** The last `autopilot start` of each service, by name. */
export const START = new StoredValue<Start>('recent-start')

/** Returns the start of a service, unless it has had its time. */
export function recentStart(state: ValueStore, service: string, now: number): Start | undefined {
  const start = START.get(state, service)
  return start !== undefined && Math.abs(now - start.at) < START_MS ? start : undefined
}

/** True if a service has just been started, and has not passed a check since. */
export function isStarting(state: ValueStore, service: string, now: number): boolean {
  const start = recentStart(state, service, now)
  return start !== undefined && !start.hasPassed
}

/** Records that a check which began at this time has passed. From then on, failures count again. */
export function recordPass(state: ValueStore, service: string, at: number): void {
  const start = recentStart(state, service, at)
  if (start !== undefined && start.at <= at) START.set(state, service, {...start, hasPassed: true})
}
