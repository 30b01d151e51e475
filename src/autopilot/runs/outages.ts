import {failure, type FailureKind} from '../../domain/failure.js'
import type {Autopilot} from '../autopilot.js'
import {healthStep, type ProblemAlert} from '../channels/alert.js'
import {monitored, clusterUnreachableText, type Monitored} from '../settings/monitored.js'
import type {ProblemEvent} from '../settings/notification.js'
import {isUnreachableFailure} from '../settings/run.js'
import type {Step} from '../state/state.js'

/**
 * If a step of a run failed because of an outage, returns the alert for that outage. This covers outages of the cluster
 * API, a node or a required service, and loss of quorum.
 */
export function reportedOutage({result = {}}: Step): ProblemAlert | undefined {
  const {dependency, kind, message, node, reason} = result
  if (typeof dependency === 'string') return alert('service_down', monitored('service', dependency), String(message))
  if (reason === 'not-connected' || reason === 'lost')
    return alert('service_down', monitored('api'), clusterUnreachableText(String(message)))
  if (kind === 'no-quorum') return alert('quorum_lost', monitored('quorum'), 'the cluster has no quorum')
  if (kind !== 'node-offline' || typeof node !== 'string') return undefined
  return alert('node_down', monitored('node', node), `${node} is offline`)
}

function alert(event: ProblemEvent, subject: Monitored, body: string): ProblemAlert {
  return {event, name: subject.name, body, nextStep: healthStep(subject)}
}

/**
 * Returns the name of the outage that caused a step of a run to fail, such as `node pve2`. It first looks at the step's
 * error. If that is a connection error, or the outcome is unknown, it also looks at the health checks of the step's
 * service and storage. Other errors, such as a full disk, are never blamed on a failed health check.
 */
export function outageBehind({health}: Autopilot, step: Step | undefined): string | undefined {
  if (step === undefined || step.outcome === 'ok') return undefined
  const {kind, storage} = step.result ?? {}
  const isUnreachable = isUnreachableFailure(failure(kind as FailureKind, '', {details: step.result ?? {}}))
  if (step.outcome === 'failed' && !isUnreachable) return reportedOutage(step)?.name
  const needed = [step.service, ...(typeof storage === 'string' ? [monitored('storage', storage).name] : [])]
  const results = health.last()
  return reportedOutage(step)?.name ?? needed.map((name) => results.get(name)?.cause?.name).find(Boolean)
}
