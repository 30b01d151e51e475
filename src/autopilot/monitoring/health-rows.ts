import {defined} from '../../domain/defined.js'
import type {Prose} from '../../domain/text/advice.js'
import {AWAITS_REPORT, type HealthState, type Health} from '../core/settings/health.js'
import {serviceOf, SPACE} from '../core/settings/monitored.js'
import type {ServiceChecks} from '../core/settings/settings.js'
import type {Flapping} from '../problems/flapping.js'
import {isOutage, type Problem} from '../problems/problem.js'
import {isMonitored, isSameSubject} from '../problems/subject.js'

export interface HealthRow {
  readonly name: string
  /**
   * The health state. `warning` means that space is running out, or that a certificate expires soon.
   * `unstable` means that the service is up, but keeps failing or crashing.
   */
  readonly state: HealthState | 'unstable' | 'warning'
  readonly problem?: Prose
  /** The name of the failing dependency that makes this health check fail. */
  readonly cause?: string
  readonly since: string
  readonly responseMs?: number
  /** The fraction of health checks that passed in the last 30 days, from 0 to 1. */
  readonly uptime?: number
  /** When the script of a `push` check has last reported. */
  readonly reportedAt?: string
}

const ORDER: readonly HealthRow['state'][] = [
  'down',
  'failing',
  'unstable',
  'unreachable',
  'unknown',
  'warning',
  'maintenance',
  'stopped',
  'waiting',
  'up',
]

/** Converts health check results to table rows, with failures first. */
export function healthRows(checked: readonly Health[], uptime: ReadonlyMap<string, number>): HealthRow[] {
  return checked
    .map(({cause, kind, name, problem, responseMs, since, state}): HealthRow => ({
      name,
      state: (SPACE.has(kind) || kind === 'certificate') && state !== 'up' && state !== 'unknown' ? 'warning' : state,
      since: new Date(since).toISOString(),
      ...defined({
        problem: state === 'waiting' ? AWAITS_REPORT : problem,
        cause: cause?.name,
        responseMs,
        uptime: uptime.get(name),
      }),
    }))
    .sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state))
}

/** Marks the rows of the services that are up, but keep failing, crashing or going down. */
export function withUnstable(rows: HealthRow[], open: readonly Problem[], flapping: readonly Flapping[]): HealthRow[] {
  const marked = rows.map((row): HealthRow => {
    if (row.state !== 'up') return row

    const problem = open.find(({isUnstable, subject}) => isUnstable && subject.name === row.name)
    if (problem !== undefined) return {...row, ...problemRow(problem)}

    const outages = flapping.find(({service}) => service === row.name)
    return outages === undefined ? row : {...row, state: 'unstable', problem: outages.text}
  })
  return marked.sort((a, b) => ORDER.indexOf(a.state) - ORDER.indexOf(b.state))
}

/** Returns a row for each open problem that no current result covers, such as that of a certificate behind an outage. */
export function uncheckedRows(open: readonly Problem[], checked: readonly Health[]): HealthRow[] {
  return open
    .filter(({subject}) => isMonitored(subject) && !checked.some((result) => isSameSubject(result, subject)))
    .map((problem) => problemRow(problem))
}

export function problemRow(problem: Problem): HealthRow {
  const {code, openedAt, subject, text} = problem
  const outage = code === 'check_failed' ? 'unknown' : 'down'
  const other = problem.isUnstable ? 'unstable' : 'warning'
  return {
    name: subject.name,
    state: isOutage(problem) ? outage : other,
    problem: text,
    since: new Date(openedAt).toISOString(),
  }
}

/** Returns the health check results of the given services, and of the dependencies that caused their failures. */
export function resultsAbout(services: readonly ServiceChecks[], checked: readonly Health[]): Health[] {
  const names = new Set(services.map(({name}) => name))
  const about = checked.filter((result) => names.has(serviceOf(result) ?? ''))
  const causes = new Set(about.map(({cause}) => cause?.name))
  return checked.filter((result) => about.includes(result) || causes.has(result.name))
}
