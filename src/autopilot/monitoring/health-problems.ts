/** Turns the results of health checks into reports for the ledger. */

import {homelab, prose, type Prose} from '../../domain/text/advice.js'
import {firstLineOf, shortList} from '../../domain/text/lines.js'
import {formatDuration} from '../../domain/time/duration.js'
import {healthStep, nextStep} from '../core/alert.js'
import {checkText, isInconclusive} from '../core/settings/check-outcome.js'
import type {Health} from '../core/settings/health.js'
import {SPACE} from '../core/settings/monitored.js'
import {recovered, type Ledger} from '../problems/ledger.js'
import type {Problem, Report} from '../problems/problem.js'
import {healthSubject} from '../problems/subject.js'
import {NO_RESPONSE} from './this-machine.js'
import type {Timeline} from './unstable.js'
import type {Observation} from './up-or-down.js'

const MAX_NAMED = 10
/** Health checks that start failing within this interval of each other count as the same outage. */
const TOGETHER_MS = 60_000

/** The last observation of an item, and the health that follows from it. */
export interface Judged {
  readonly observation: Observation
  readonly health: Health
  readonly unstable?: Timeline['unstable']
}

/**
 * Reports the confirmed failures, and ends the problem of everything that is up and stable. That includes an outage
 * which only a run has noticed. Any other result, such as one during maintenance, says nothing about an open
 * problem.
 * @param before the health from before these results, by name
 * @param noteAbout returns what else the outage of a service must say, such as its last update
 */
export function reportHealth(
  ledger: Ledger,
  results: readonly Judged[],
  before: ReadonlyMap<string, Health>,
  noteAbout: (service: string) => Prose | undefined = () => undefined,
): void {
  const withNote = (report: Report): Report => {
    const {code, subject, text} = report
    const service = code === 'service_down' || code === 'external_access_failed' ? subject.service : undefined
    const note = service === undefined ? undefined : noteAbout(service)
    return note === undefined ? report : {...report, text: prose`${text}\n${note}`}
  }

  const all = new Map([...before, ...results.map(({health}) => [health.name, health] as const)])
  const passed = results.map(({health}) => health).filter(({state}) => state === 'up')
  const failed = results.filter(isConfirmedFailure)
  const unstable = results.filter((result) => result.unstable !== undefined && result.health.state === 'up')
  ledger.report(
    passed,
    [
      ...failed.map((result) => reportOf(result, all, before.get(result.health.name))),
      ...unstable.map((result) => instabilityReport(result, ledger)),
    ].map(withNote),
    (problem) => recovered(recoveryText(problem, all.get(problem.subject.name)!, before.get(problem.subject.name))),
  )
}

function instabilityReport({health, observation, unstable}: Judged, ledger: Ledger): Report {
  const {container, since, text} = unstable!
  const subject = healthSubject(health)
  const waiver = homelab`autopilot ignore ${`${health.key}/${container}`}`
  const step =
    container === undefined ? healthStep(health) : nextStep('Read its log. If it restarts on purpose', waiver)
  const isNew = ledger.find(subject)?.isUnstable !== true
  return {subject, code: observation.event, title: 'unstable', text, nextStep: step, since, isUnstable: true, isNew}
}

function isConfirmedFailure({health: {cause, state}, observation: {problem}}: Judged): boolean {
  if (problem === undefined || cause !== undefined) return false
  return state === 'unknown' || (state === 'down' && !isInconclusive(problem))
}

function reportOf({health, observation}: Judged, all: ReadonlyMap<string, Health>, last: Health | undefined): Report {
  const {event, fix, isFull, kind} = observation
  const problem = observation.problem!
  const facts = {subject: healthSubject(health), since: health.since, isNew: last?.state !== health.state}
  if (health.state === 'unknown') {
    const isRedirect = problem.kind === 'redirected'
    return {...facts, code: 'check_failed', text: checkText(problem), nextStep: healthStep(health), isRedirect}
  }

  const affected = [...all.values()]
    .filter(({cause, checkedAt}) => cause?.name === health.name && checkedAt >= health.since - TOGETHER_MS)
    .map(({name}) => name)
  const names = affected.length === 0 ? '' : `\nAffected: ${shortList(affected, MAX_NAMED)}`
  const report = {...facts, code: event, text: problem.reason + names, nextStep: fix ?? healthStep(health)}
  if (kind === 'folder' && problem.reason === NO_RESPONSE) return {...report, title: 'not responding'}
  if (isFull) return {...report, severity: 'critical', title: 'full'}
  if (kind === 'heartbeat') return {...report, severity: 'warning'}
  return kind === 'component' ? {...report, title: 'needs attention'} : report
}

function recoveryText({isUnstable, occurrences}: Problem, {kind, since}: Health, last: Health | undefined): string {
  if (isUnstable) return 'it is stable again'
  if (last?.state === 'unknown') return 'the health check can run again, and it passes'
  if (last?.state !== 'down') return 'the health check passes again'
  if (kind === 'file') return 'the daemon has loaded the file'
  if (kind === 'certificate') return 'the certificate no longer expires soon'

  const duration = formatDuration((since - last.since) / 1000)
  if (SPACE.has(kind)) return `lasted ${duration}: ${last.problem}`

  // Later checks may have failed for another reason, such as a service that was still starting.
  const first = occurrences.find(({code, since}) => since === last.since && code !== 'check_failed')
  return `was down for ${duration}: ${first === undefined ? last.problem : firstLineOf(String(first.text))}`
}
