import {compact} from '../../domain/compact.js'
import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import {outcomeFor, type CheckOutcome} from '../core/settings/check-outcome.js'
import type {HealthCheck} from '../core/settings/health-check.js'
import {monitored, type Monitored} from '../core/settings/monitored.js'
import type {ServiceChecks} from '../core/settings/settings.js'
import type {Observation} from './up-or-down.js'

/** What one health check found. */
export interface ProbedCheck {
  readonly check: HealthCheck
  readonly problem: CheckOutcome
  /** One entry for each certificate that the check saw: its warning, or undefined if it is valid for long enough. */
  readonly certificates: readonly (string | undefined)[]
}

/** Returns the certificate that a check watches. A check of an `http:` URL sees one after a redirect. */
function certificateOf(service: string, {certificate_days: days, type, url}: HealthCheck): Monitored | undefined {
  if (type !== 'http' || days === 0) return undefined
  return monitored('certificate', `${service}/${new URL(String(url)).host}`)
}

/** Returns the display names of the certificates that the services' checks watch. */
export function watchedCertificates(services: readonly ServiceChecks[]): Set<string> {
  return new Set(services.flatMap(({checks, name}) => compact(checks.map((check) => certificateOf(name, check)?.name))))
}

/**
 * Returns a result for each certificate of a service that expires soon, or once did. Each has its own health, so that
 * it neither causes nor hides an outage. A certificate that could not be read keeps its previous health.
 */
export function observeCertificates(
  {health, timing}: Autopilot,
  service: string,
  outcomes: readonly ProbedCheck[],
): Observation[] {
  const observed = new Map<string, Observation>()
  for (const {certificates, check, problem} of outcomes) {
    const subject = certificateOf(service, check)
    const isUnread = problem !== undefined && certificates.length === 0
    if (subject === undefined || isUnread) continue

    const warning = observed.get(subject.name)?.problem?.reason ?? certificates.find((text) => text !== undefined)
    if (warning === undefined && !health.last().has(subject.name)) continue

    observed.set(subject.name, {
      ...subject,
      event: 'certificate_expiring',
      dependsOn: [],
      at: timing.now(),
      ...defined({problem: outcomeFor(warning)}),
    })
  }

  return [...observed.values()]
}
