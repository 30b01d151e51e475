/** Decides what the updates and rollbacks of a service mean for its status. */
import type {Health} from '../../core/settings/health.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'

/** An update records its first phase before it installs anything. */
function neverBegan({outcome, result}: ServiceStep<'update'>): boolean {
  return (outcome === 'failed' || outcome === 'missed') && result?.phase === undefined
}

/** Returns the latest update or rollback. Skips updates that never began, so that they hide no earlier failure. */
export function lastChange(state: AutopilotState, service: string): ServiceStep | undefined {
  let update = state.lastStep(service, 'update')
  while (update !== undefined && neverBegan(update)) update = state.lastStep(service, 'update', update.run)
  const rollback = state.lastStep(service, 'rollback')
  return (update?.run ?? '') > (rollback?.run ?? '') ? update : rollback
}

/**
 * Describes the latest update if it never began. That is a warning, unless the update found the service broken and no
 * health check has passed since.
 */
export function unstartedUpdate(
  state: AutopilotState,
  service: string,
  health: Health | undefined,
): {readonly problem?: string; readonly warning?: string} {
  const step = state.lastStep(service, 'update')
  if (step === undefined || !neverBegan(step)) return {}
  const {message = '', reason} = step.result ?? {}
  const hasRecovered = health !== undefined && health.problem === undefined && health.checkedAt >= (step.endedAt ?? 0)
  if (reason === 'unhealthy' && !hasRecovered) return {problem: message}
  return {warning: `the last update did not start: ${message}`}
}
