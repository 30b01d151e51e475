import {compact} from '../../../domain/compact.js'
import {failure} from '../../../domain/failure.js'
import {counted} from '../../../domain/text/lines.js'
import {withoutAction} from '../../../repositories/failure.js'
import {recovered} from '../../problems/ledger.js'
import type {Problem, Report} from '../../problems/problem.js'
import {healthSubject, isSameSubject, lockSubject, type Subject} from '../../problems/subject.js'
import {healthStep} from '../alert.js'
import type {Autopilot} from '../autopilot.js'
import {monitored, DOCKER_DOWN_TEXT, type Monitored} from '../settings/monitored.js'
import type {ProblemEvent} from '../settings/notification.js'
import {isUnreachableFailure} from '../settings/run.js'
import {isInCluster} from '../settings/target.js'
import type {Step, RunKind} from '../state/state.js'

/**
 * Returns the outage that made a job step fail, if there was one. An outage means lost quorum, or that
 * the cluster API, a node, Docker or a required service is down.
 */
export function reportedOutage({result = {}}: Step): Report | undefined {
  const {dependency, dockerHost, kind, message, node, reason} = result
  if (dependency !== undefined) return outage('service_down', monitored('service', dependency), String(message))
  if (dockerHost !== undefined) return outage('service_down', monitored('docker', dockerHost), DOCKER_DOWN_TEXT)
  if (reason === 'not-connected' || reason === 'lost') {
    return outage('service_down', monitored('api'), clusterUnreachableText(String(message)))
  }

  if (kind === 'no-quorum') return outage('quorum_lost', monitored('quorum'), 'the cluster has no quorum')
  if (kind !== 'node-offline' || node === undefined) return undefined
  return outage('node_down', monitored('node', node), `${node} is offline`)
}

/** Returns the alert text for an unreachable cluster. The name of the failed request would mean nothing to its reader. */
export function clusterUnreachableText(message: string): string {
  return `the cluster does not answer: ${withoutAction(message)}`
}

function outage(code: ProblemEvent, item: Monitored, text: string): Report {
  return {subject: healthSubject(item), code, text, nextStep: healthStep(item), isNew: true}
}

/** Returns the problem that would explain a failed step, for the alerts that follow from the step. */
export function causeOfStep(autopilot: Autopilot, step: Step | undefined): Pick<Report, 'causes' | 'needsNightlyRun'> {
  const {kind, lockedVmid} = step?.result ?? {}
  if (lockedVmid !== undefined) return {causes: [lockSubject(lockedVmid)], needsNightlyRun: true}
  // Unlike a missed step, a failed one is not retried when its cause ends.
  if (step?.outcome === 'failed') {
    const isGuest = autopilot.settings.services.some((service) => service.name === step.service && isInCluster(service))
    if (isGuest && kind === 'authentication') return {causes: [monitored('api')], needsNightlyRun: true}
  }

  const cause = outageBehind(autopilot, step)
  return cause === undefined ? {} : {causes: [cause]}
}

/** Returns what was down when a step failed, by the step's error, or else by the latest health checks. */
function outageBehind({health}: Autopilot, step: Step | undefined): Subject | undefined {
  if (step === undefined || step.outcome === 'ok') return undefined

  const {kind, reason, storage} = step.result ?? {}
  const isUnreachable = kind !== undefined && isUnreachableFailure(failure(kind, '', {details: {reason}}))
  if (step.outcome === 'failed' && !isUnreachable) return reportedOutage(step)?.subject

  const needed = [step.service, ...(typeof storage === 'string' ? [monitored('storage', storage).name] : [])]
  const results = health.last()
  const cause = needed.map((name) => results.get(name)?.cause).find(Boolean)
  return reportedOutage(step)?.subject ?? (cause && healthSubject(cause))
}

/** Closes the outages that made earlier runs miss the steps which have now succeeded. Monitoring may be turned off. */
export function endOutages({health, ledger}: Autopilot, kind: RunKind, steps: readonly Step[]): void {
  const succeeded = steps.filter(({outcome}) => outcome === 'ok').map(({service}) => service)
  const blamed = compact(steps.filter(({outcome}) => outcome === 'missed').map((step) => reportedOutage(step)?.subject))
  const caughtUp = ({occurrences}: Problem): string[] =>
    succeeded.filter((name) => occurrences.some(({missed}) => missed?.kind === kind && missed.steps.includes(name)))
  const isOver = (problem: Problem): boolean => {
    const {subject} = problem
    // The guest may have moved to another node.
    if (subject.kind === 'node' && health.last().get(subject.name)?.state === 'down') return false
    return caughtUp(problem).length > 0 && !blamed.some((other) => isSameSubject(other, subject))
  }

  ledger.report(isOver, [], (problem) =>
    recovered(`reachable again. Caught up on ${counted(caughtUp(problem).length, `missed ${kind}`)}`),
  )
}
