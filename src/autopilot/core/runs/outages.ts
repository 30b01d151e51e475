import {failure} from '../../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import {healthStep, type ProblemAlert} from '../alert.js'
import {monitored, clusterUnreachableText, type Monitored} from '../settings/monitored.js'
import type {ProblemEvent} from '../settings/notification.js'
import {isUnreachableFailure} from '../settings/run.js'
import type {Step} from '../state/state.js'

/**
 * Returns an alert about the outage that made a job step fail, if there was one. An outage means lost quorum, or that
 * the cluster API, a node or a required service is down.
 */
export function reportedOutage({result = {}}: Step): ProblemAlert | undefined {
  const {dependency, kind, message, node, reason} = result
  if (dependency !== undefined) return alert('service_down', monitored('service', dependency), String(message))
  if (reason === 'not-connected' || reason === 'lost')
    return alert('service_down', monitored('api'), clusterUnreachableText(String(message)))
  if (kind === 'no-quorum') return alert('quorum_lost', monitored('quorum'), 'the cluster has no quorum')
  if (kind !== 'node-offline' || node === undefined) return undefined
  return alert('node_down', monitored('node', node), `${node} is offline`)
}

function alert(event: ProblemEvent, subject: Monitored, body: string): ProblemAlert {
  return {event, name: subject.name, body, nextStep: healthStep(subject)}
}

/**
 * Returns the name of the outage that made a job step fail, such as `node pve2`. The name comes from the step's error,
 * or else from the latest health checks.
 */
export function outageBehind({health}: Autopilot, step: Step | undefined): string | undefined {
  if (step === undefined || step.outcome === 'ok') return undefined
  const {kind, reason, storage} = step.result ?? {}
  const isUnreachable = kind !== undefined && isUnreachableFailure(failure(kind, '', {details: {reason}}))
  if (step.outcome === 'failed' && !isUnreachable) return reportedOutage(step)?.name
  const needed = [step.service, ...(typeof storage === 'string' ? [monitored('storage', storage).name] : [])]
  const results = health.last()
  return reportedOutage(step)?.name ?? needed.map((name) => results.get(name)?.cause?.name).find(Boolean)
}
