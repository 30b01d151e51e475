import {TaskRepository} from '../../../repositories/node/tasks.js'
import type {Pve} from '../../../repositories/pve.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {AutopilotState} from '../../core/state/state.js'
import {StoredValue} from '../../core/state/stored-value.js'
import type {Bundle} from '../bundle/bundle.js'
import {runsIn} from './hosts.js'
import {earlierRestore, restoreSteps} from './records.js'
import {restoreStep, STEPS, type PlannedService, type RecoveryPlan} from './types.js'

/** When a recovered guest was first started, in ms since 1970, by the run that restored it. */
const FIRST_START = new StoredValue<number>('first-start')

/**
 * For this long after a restore, assume that nobody has changed the restored data, so a retried recovery can safely
 * overwrite it.
 */
const UNUSED_MS = 3_600_000

/** One invocation of a command that plans, continues or retries a recovery. */
export interface RecoveryAttempt {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  /**
   * When the recovery command started, in ms since 1970. Data that was restored long before this time may have been
   * edited since, so it is not overwritten.
   */
  readonly since: number
}

/** The context that a recovery step needs to work on one service. */
export interface ServiceWork extends RecoveryAttempt {
  readonly run: string
  readonly plan: RecoveryPlan
  readonly planned: PlannedService
  readonly service: ServiceSettings
}

/** A restored guest in which a service runs. */
interface RecoveredHost {
  readonly guest: string
  /**
   * True if the guest was restored so recently that it is unlikely to hold new data. The recovery may then overwrite
   * the service's files in it.
   */
  readonly isOwn: boolean
}

/**
 * True if data was restored so recently that nobody is likely to have changed it. The recovery may then overwrite it.
 * @param time when the data was restored, in ms since 1970
 */
export function isStillUnused({since}: Pick<RecoveryAttempt, 'since'>, time: number | undefined): boolean {
  return time !== undefined && since - time < UNUSED_MS
}

/**
 * Returns the restored guest in which a service runs, if any. The result also says whether the recovery may still
 * overwrite the service's files there. To protect new data, that is allowed only during the guest's first hour of use,
 * and only until the service has been recovered.
 */
export function recoveredHost(
  attempt: RecoveryAttempt,
  service: ServiceSettings,
  hostname: string,
): RecoveredHost | undefined {
  const {state} = attempt.autopilot
  for (const saved of attempt.bundle.guests) {
    const guest = saved.service
    const restoreRun = runsIn(service, hostname, saved) ? earlierRestore(state, guest) : undefined
    if (restoreRun === undefined) continue

    const isHandedBack = restoreSteps(state, guest)
      .filter(({result}) => result?.restoreRun === restoreRun)
      .some(({run}) => hasEndedWithoutRetry(state, run, service.name))
    const firstStart = FIRST_START.get(state, restoreRun)
    const usableAt = firstStart ?? state.step(restoreRun, guest)?.endedAt
    return {guest, isOwn: !isHandedBack && isStillUnused(attempt, usableAt)}
  }

  return undefined
}

/**
 * Records when a restored guest is first started. The recovery may restore files into the guest for one more hour.
 * After that, it could overwrite new user data.
 */
export async function recordFirstStart(
  {state, timing}: Autopilot,
  pve: Pve,
  {name, type}: ServiceSettings,
  {node, vmid}: {readonly node: string; readonly vmid: number},
): Promise<void> {
  const restoreRun = earlierRestore(state, name)
  const starts = await pve.repository(TaskRepository).list(node, {vmid, type: type === 'lxc' ? 'vzstart' : 'qmstart'})
  if (restoreRun !== undefined && starts.isOk() && starts.value.length === 0) {
    FIRST_START.set(state, restoreRun, timing.now())
  }
}

function hasEndedWithoutRetry(state: AutopilotState, run: string, service: string): boolean {
  return state.step(run, STEPS.install)?.outcome === 'ok' && state.step(run, restoreStep(service))?.outcome !== 'failed'
}
