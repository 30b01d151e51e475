/** Combines the results of a service's health checks into one. */

import {isInconclusive} from '../core/settings/check-outcome.js'
import type {HealthCheck} from '../core/settings/health-check.js'
import type {ProbedCheck} from './certificates.js'
import type {Observation} from './up-or-down.js'

export interface Verdict extends Pick<Observation, 'failureThreshold' | 'isRepeated' | 'problem'> {
  /** The check whose problem is reported. */
  readonly failedCheck?: HealthCheck
}

/**
 * @param fresh the results of this round
 * @param standing the last results of the checks that were not due
 */
export function verdictOf(
  fresh: readonly ProbedCheck[],
  standing: readonly ProbedCheck[],
  rules: {readonly failureThreshold: number; readonly isExternal: (check: HealthCheck) => boolean},
): Verdict {
  const failed = [...fresh, ...standing].filter(({problem}) => problem !== undefined)
  const certain = failed.filter(({problem}) => !isInconclusive(problem))
  // A check on the local network comes before an external one, because an internet outage cannot explain its failure.
  const first =
    certain.find(({problem}) => problem?.isReported) ??
    certain.find(({check}) => !rules.isExternal(check)) ??
    certain[0] ??
    failed.find(({problem}) => problem?.kind !== 'redirected') ??
    failed[0]
  if (first?.problem === undefined) return fresh.length === 0 && standing.length > 0 ? {isRepeated: true} : {}

  const reasons = failed.map(({problem}) => problem?.reason).join('\n')
  const thresholds = (certain.length > 0 ? certain : failed)
    .filter((result) => fresh.includes(result))
    .map(({check}) => check.failureThreshold ?? rules.failureThreshold)
  return {
    failedCheck: first.check,
    problem: first.problem.kind === 'redirected' ? {...first.problem, reason: reasons} : first.problem,
    ...(thresholds.length === 0 ? {isRepeated: true as const} : {failureThreshold: Math.min(...thresholds)}),
  }
}
