/** Decides what the updates and rollbacks of a service mean for its status. */

import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {isMidChange} from '../../core/runs/history.js'
import type {Health} from '../../core/settings/health.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {installsSingly, updatesText} from '../../core/settings/update.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'
import {StoredValue} from '../../core/state/stored-value.js'
import {rejectedAmong} from './rejected-versions.js'

const RECENT_UPDATES = 50
/** The latest update run of a service after which a check has found nothing to update. */
const SETTLED_RUN = new StoredValue<string>('settled-update-run')

/** Ends the warnings about a service's past updates. Call it when a check finds nothing to update. */
export function settleUpdates(state: AutopilotState, service: string): void {
  let step = state.lastStep(service, 'update')
  // Skip the steps that are running or may be resumed, because they can still fail after this check.
  while (step !== undefined && step.outcome !== 'ok' && step.outcome !== 'failed') {
    step = state.lastStep(service, 'update', step.run)
  }

  if (step !== undefined) SETTLED_RUN.set(state, service, step.run)
}

function isSettled(state: AutopilotState, service: string, {run}: ServiceStep<'update'>): boolean {
  return run <= (SETTLED_RUN.get(state, service) ?? '')
}

/** True if the latest update never began, and a check has since found nothing to update. */
export function isUpdateSettled(state: AutopilotState, service: string): boolean {
  const step = state.lastStep(service, 'update')
  const hasFailedChange = (lastChange(state, service)?.outcome ?? 'ok') !== 'ok'
  return step !== undefined && neverBegan(step) && isSettled(state, service, step) && !hasFailedChange
}

/** An update records its first phase before it installs anything. */
function neverBegan({outcome, result}: ServiceStep<'update'>): boolean {
  return (outcome === 'failed' || outcome === 'missed') && result?.phase === undefined
}

/** A run that skips its updates succeeds with a warning, while one that finds the service up to date has none. */
function wasSkipped({outcome, result}: ServiceStep<'update'>): boolean {
  return outcome === 'ok' && result?.updates?.length === 0 && result.warnings !== undefined
}

/** Returns the run that was interrupted in the middle of a service's last change, before the given run. */
export function unfinishedUpdateRun(state: AutopilotState, service: string, before?: string): string | undefined {
  const step = lastChange(state, service, before)
  return step !== undefined && isMidChange(step) ? step.run : undefined
}

/**
 * Returns the latest update or rollback. Skips updates that never began, so that they hide no earlier failure. Returns
 * undefined after a successful automatic rollback, because the service has passed its health checks since.
 */
export function lastChange(state: AutopilotState, service: string, before?: string): ServiceStep | undefined {
  let update = state.lastStep(service, 'update', before)
  while (update !== undefined && neverBegan(update)) update = state.lastStep(service, 'update', update.run)
  const rollback = state.lastStep(service, 'rollback')
  if ((update?.run ?? '') <= (rollback?.run ?? '')) return rollback
  return update?.result?.kind === 'rolled-back' ? undefined : update
}

/** Names the versions that were rolled back automatically, until a later run installs updates or a check finds none. */
export function rejectedUpdate(state: AutopilotState, service: string): string | undefined {
  const steps = state.stepsOf(service, RECENT_UPDATES, ['update'])
  const last = steps.find((step) => !neverBegan(step) && !wasSkipped(step))
  if (last?.result?.kind !== 'rolled-back' || isSettled(state, service, last)) return undefined
  return `the last update failed and was rolled back (${updatesText(last.result.updates ?? [])})`
}

/** Warns while the last check offers a version that was rolled back, because the schedule does not install it. */
export function heldBackUpdates(state: AutopilotState, {name, update}: ServiceSettings): Prose | undefined {
  const rejected = rejectedAmong(state, name, state.updates().get(name) ?? [])
  if (rejected.length === 0) return undefined

  const effect = installsSingly(update) ? 'scheduled updates leave out' : 'all scheduled updates are skipped because of'
  return prose`${effect} what was rolled back (${updatesText(rejected)}). That ends with a newer version, or when you install this one: ${homelab`autopilot update ${name}`}`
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
  return isSettled(state, service, step) ? {} : {warning: `the last update did not start: ${message}`}
}
