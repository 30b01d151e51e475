import {failure} from '../../../domain/failure.js'
import {withoutAction} from '../../../repositories/failure.js'
import {healthStep, type ProblemAlert} from '../alert.js'
import type {Autopilot} from '../autopilot.js'
import {lockId} from '../causes.js'
import {monitored, DOCKER_DOWN_TEXT, type Monitored} from '../settings/monitored.js'
import type {ProblemEvent} from '../settings/notification.js'
import {isUnreachableFailure} from '../settings/run.js'
import {isInCluster} from '../settings/target.js'
import type {Step} from '../state/state.js'

/**
 * Returns an alert about the outage that made a job step fail, if there was one. An outage means lost quorum, or that
 * the cluster API, a node, Docker or a required service is down.
 */
export function reportedOutage({result = {}}: Step): ProblemAlert | undefined {
  const {dependency, dockerHost, kind, message, node, reason} = result
  if (dependency !== undefined) return alert('service_down', monitored('service', dependency), String(message))
  if (dockerHost !== undefined) return alert('service_down', monitored('docker', dockerHost), DOCKER_DOWN_TEXT)
  if (reason === 'not-connected' || reason === 'lost') {
    return alert('service_down', monitored('api'), clusterUnreachableText(String(message)))
  }

  if (kind === 'no-quorum') return alert('quorum_lost', monitored('quorum'), 'the cluster has no quorum')
  if (kind !== 'node-offline' || node === undefined) return undefined
  return alert('node_down', monitored('node', node), `${node} is offline`)
}

/** Returns the alert text for an unreachable cluster. The name of the failed request would mean nothing to its reader. */
export function clusterUnreachableText(message: string): string {
  return `the cluster does not answer: ${withoutAction(message)}`
}

function alert(event: ProblemEvent, subject: Monitored, body: string): ProblemAlert {
  return {event, name: subject.name, body, nextStep: healthStep(subject)}
}

/** Returns the problem that would explain a failed step, for the alerts that follow from the step. */
export function causeOfStep(
  autopilot: Autopilot,
  step: Step | undefined,
): Pick<ProblemAlert, 'needsNightlyRun' | 'outage'> {
  const {kind, lockedVmid} = step?.result ?? {}
  if (lockedVmid !== undefined) return {outage: lockId(lockedVmid), needsNightlyRun: true}
  // Unlike a missed step, a failed one is not retried when its cause ends.
  if (step?.outcome === 'failed') {
    const isGuest = autopilot.settings.services.some((service) => service.name === step.service && isInCluster(service))
    if (isGuest && kind === 'authentication') return {outage: monitored('api').name, needsNightlyRun: true}
  }

  return {outage: outageBehind(autopilot, step)}
}

/**
 * Returns the name of the outage that made a job step fail, such as `node pve2`. The name comes from the step's error,
 * or else from the latest health checks.
 */
function outageBehind({health}: Autopilot, step: Step | undefined): string | undefined {
  if (step === undefined || step.outcome === 'ok') return undefined

  const {kind, reason, storage} = step.result ?? {}
  const isUnreachable = kind !== undefined && isUnreachableFailure(failure(kind, '', {details: {reason}}))
  if (step.outcome === 'failed' && !isUnreachable) return reportedOutage(step)?.name

  const needed = [step.service, ...(typeof storage === 'string' ? [monitored('storage', storage).name] : [])]
  const results = health.last()
  return reportedOutage(step)?.name ?? needed.map((name) => results.get(name)?.cause?.name).find(Boolean)
}
