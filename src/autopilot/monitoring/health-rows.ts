import type {Health, HealthState} from '../settings/health.js'
import {defined} from '../../domain/defined.js'
import {serviceOf, SPACE} from '../settings/monitored.js'
import type {ServiceChecks} from '../settings/settings.js'

export interface HealthRow {
  readonly name: string
  /** `warning` is for storages that are almost full. */
  readonly state: HealthState | 'warning'
  readonly problem?: string
  /** Name of the failed dependency that caused the problem. */
  readonly cause?: string
  readonly since: string
  readonly responseMs?: number
  /** Share of successful checks in the last 30 days, 0..1. */
  readonly uptime?: number
}

const ORDER: readonly HealthRow['state'][] = [
  'down',
  'failing',
  'unreachable',
  'unknown',
  'warning',
  'maintenance',
  'up',
]

/** Returns the results as rows, with failures first. */
export function healthRows(checked: readonly Health[], uptime: ReadonlyMap<string, number>): HealthRow[] {
  return checked
    .map(({cause, kind, name, problem, responseMs, since, state}): HealthRow => ({
      name,
      state: SPACE.has(kind) && state !== 'up' && state !== 'unknown' ? 'warning' : state,
      since: new Date(since).toISOString(),
      ...defined({problem, cause: cause?.name, responseMs, uptime: uptime.get(name)}),
    }))
    .sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state))
}

/** Returns the results of these services, and of everything that caused their failures. */
export function resultsAbout(services: readonly ServiceChecks[], checked: readonly Health[]): Health[] {
  const names = new Set(services.map(({name}) => name))
  const about = checked.filter((result) => names.has(serviceOf(result) ?? ''))
  const causes = new Set(about.map(({cause}) => cause?.name))
  return checked.filter((one) => about.includes(one) || causes.has(one.name))
}
