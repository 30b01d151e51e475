import {TaskRepository} from '../../repositories/node/tasks.js'
import type {Pve} from '../../repositories/pve.js'
import type {Autopilot} from '../autopilot.js'
import type {Bundle} from '../recovery/bundle.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {AutopilotState} from '../state/state.js'
import {runsIn} from './hosts.js'
import {earlierRestore, restoreSteps} from './records.js'
import {restoreStep, STEPS} from './types.js'

/**
 * How long freshly restored data is assumed to be unmodified. During this time, a recovery may overwrite the data
 * again.
 */
const UNUSED_MS = 3_600_000

/** One invocation of a command that plans, continues or retries a recovery. */
export interface RecoveryAttempt {
  readonly autopilot: Autopilot
  readonly bundle: Bundle
  /**
   * When the recovery command started, in ms since 1970. Used to decide whether restored data is still recent enough to
   * overwrite safely.
   */
  readonly since: number
}

/** A restored guest in which a service runs. */
export interface RecoveredHost {
  readonly guest: string
  /**
   * True if the recovery may overwrite the service's files inside this guest. That is allowed shortly after the guest
   * was restored, when nobody is likely to have changed them.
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
 * Returns the restored guest in which a service runs, if any. `isOwn` is true while the recovery may overwrite the
 * service's files in that guest. To protect new data, this permission expires an hour after the guest's first start (or
 * its restore, if no start was recorded). It also expires once a recovery finishes without a failure for the service.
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
      .filter(({result}) => result?.['restoreRun'] === restoreRun)
      .some(({run}) => hasEndedWithoutRetry(state, run, service.name))
    const firstStart = state.rootId(startKey(restoreRun))
    const usableAt = firstStart === undefined ? state.step(restoreRun, guest)?.endedAt : Number(firstStart)
    return {guest, isOwn: !isHandedBack && isStillUnused(attempt, usableAt)}
  }

  return undefined
}

/**
 * Records when a restored guest is first started, which can be hours after its restore. For one hour from then, the
 * recovery assumes that the guest has no new data, and may overwrite its files.
 */
export async function recordFirstStart(
  {state, timing}: Autopilot,
  pve: Pve,
  {name, type}: ServiceSettings,
  {node, vmid}: {readonly node: string; readonly vmid: number},
): Promise<void> {
  const restoreRun = earlierRestore(state, name)
  const starts = await pve.repository(TaskRepository).list(node, {vmid, type: type === 'lxc' ? 'vzstart' : 'qmstart'})
  if (restoreRun !== undefined && starts.isOk() && starts.value.length === 0)
    state.setRootId(startKey(restoreRun), String(timing.now()))
}

function hasEndedWithoutRetry(state: AutopilotState, run: string, service: string): boolean {
  return state.step(run, STEPS.install)?.outcome === 'ok' && state.step(run, restoreStep(service))?.outcome !== 'failed'
}

function startKey(restoreRun: string): string {
  return `first start after ${restoreRun}`
}
