/** Finds the update that `autopilot rollback` would undo, from the recorded runs alone. */

import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {zonedTimeFormatter} from '../../../domain/time/format.js'
import {timeOfRun} from '../settings/run.js'
import type {AutopilotSettings} from '../settings/settings.js'
import {updatesText} from '../settings/update.js'
import type {AutopilotState} from '../state/state.js'

const RECENT_STEPS = 50

/**
 * Returns the step of the last update with a rollback point, unless that update was already rolled back. If a rollback
 * failed before changing anything, the update is still returned for a retry.
 */
export function lastUpdate(state: Pick<AutopilotState, 'stepsOf'>, service: string) {
  const last = state
    .stepsOf(service, RECENT_STEPS, ['rollback', 'update'])
    .find(({kind, result}) => result?.wayBack !== undefined && (kind === 'update' || result.phase !== 'rollBack'))
  return last?.kind === 'update' && last.result?.phase !== 'rolledBack' ? last : undefined
}

/** Names the last update of a service and the command that undoes it, until its rollback point expires. */
export function probationNote(
  {settings, state}: {readonly settings: AutopilotSettings; readonly state: AutopilotState},
  service: string,
  now: number,
): Prose | undefined {
  const hasUpdates = settings.services.some(({name, update}) => name === service && update !== undefined)
  const step = hasUpdates ? lastUpdate(state, service) : undefined
  if (step === undefined) return undefined

  // In a run with many services, a step starts long after the run.
  const updatedAt = step.startedAt ?? timeOfRun(step.run)
  if (now - updatedAt > settings.updates.keepMs) return undefined

  const time = zonedTimeFormatter(settings.timeZone)(updatedAt)
  return prose`${service} was updated on ${time} (${updatesText(step.result?.updates ?? [])}). To undo that: ${homelab`autopilot rollback ${service}`}`
}
