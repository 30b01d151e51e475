import {compact} from '../../../domain/compact.js'
import type {AutopilotState, ServiceStep} from '../../core/state/state.js'
import type {LostPart} from './cluster/types.js'
import type {Moves} from './moves.js'
import {restoreStep, startStep, STEPS, type RecoveryPlan, type Split, type StepResult} from './types.js'

const RECENT_STEPS = 100

export function recordedPlan(state: AutopilotState, run: string): RecoveryPlan | undefined {
  return resultOf(state, run, STEPS.plan).plan
}

/**
 * Returns the up-to-date plan of a recovery. Guests are planned again after the cluster's storages and bridges are
 * restored, so this merges those changes into the original plan.
 */
export function currentPlan(state: AutopilotState, run: string): RecoveryPlan {
  const plan = recordedPlan(state, run)!
  const {guests = [], mapping = plan.mapping} = resultOf(state, run, STEPS.before)
  const services = plan.services.map((service) => {
    const placed = guests.find(({state: placement, vmid}) => vmid === service.guest?.vmid && placement === 'restore')
    if (placed === undefined) return service

    // Once a restore has begun, its new volumes look like survivors.
    const lost = service.restoreRun === undefined ? placed.lost : service.lost
    return {...service, lost, guest: {...service.guest!, ...placed}}
  })
  return {...plan, services, mapping}
}

export function resultOf(state: AutopilotState, run: string, step: string): StepResult {
  return state.step(run, step, 'recover')?.result ?? {}
}

/** Returns the run ID of the latest unfinished recovery, if there is one. */
export function unfinishedRecovery(state: AutopilotState): string | undefined {
  const runs = state.stepsOf(STEPS.plan, RECENT_STEPS, ['recover']).flatMap(({run}) => state.runs(1, run))
  return runs.find(({endedAt}) => endedAt === undefined)?.id
}

/** Returns the new paths of folders in the latest recovery, so that a retry uses the same ones. */
export function lastMoves(state: AutopilotState): Moves | undefined {
  return state.stepsOf(STEPS.plan, 1, ['recover'])[0]?.result?.plan?.moves
}

/** Returns the command-line flags with which the user can resume a recovery. */
export function recoveryArguments(state: AutopilotState, run: string): string[] {
  const {map, only, overcommit, source} = recordedPlan(state, run)!.request
  return [
    ...Object.entries('deployed' in source ? {} : source).map(([flag, value]) => `--${flag}=${value}`),
    ...map.map((entry) => `--map=${entry}`),
    ...(overcommit ? ['--overcommit'] : []),
    ...only.map((service) => `--only=${service}`),
  ]
}

/** True if any service in the plan of a recovery has been backed up or started since that plan was made. */
export function isOutdated(state: AutopilotState, run: string): boolean {
  const plannedAt = state.step(run, STEPS.plan)?.endedAt
  return recordedPlan(state, run)!.services.some(({name}) => isUsedSince(state, name, plannedAt))
}

function isUsedSince(state: AutopilotState, service: string, time = Infinity): boolean {
  const steps = state.stepsOf(service, RECENT_STEPS, ['backup', 'start'])
  return steps.some(({endedAt = 0, outcome}) => outcome === 'ok' && endedAt > time)
}

/** True if a service has been backed up, started or restored in place since a recovery restored it. */
export function isConfirmedSince(state: AutopilotState, service: string, restoreRun: string): boolean {
  const restoredAt = state.step(restoreRun, service)?.endedAt ?? Infinity
  const restores = state.stepsOf(service, RECENT_STEPS, ['restore'])
  const isRestoredAgain = restores.some(
    ({endedAt = 0, outcome, result}) => outcome === 'ok' && result?.target === '/' && endedAt > restoredAt,
  )
  return isRestoredAgain || isUsedSince(state, service, restoredAt)
}

/** Returns the recorded restore steps of a service, newest first, without those of an earlier disaster. */
export function restoreSteps(state: AutopilotState, service: string): ServiceStep<'recover'>[] {
  const steps = state.stepsOf(restoreStep(service), RECENT_STEPS, ['recover'])
  const end = steps.findIndex((step) => isHistory(state, service, step))
  return end === -1 ? steps : steps.slice(0, end)
}

/**
 * True if a service is back in use after a deployed autopilot's recovery. That autopilot keeps its state database, so
 * the next disaster would otherwise look like a retry, in which a finished restore is never repeated.
 */
function isHistory(state: AutopilotState, service: string, {result, run, startedAt}: ServiceStep<'recover'>): boolean {
  if (!('deployed' in recordedPlan(state, run)!.request.source)) return false

  const isLeftStopped = (result?.held ?? result?.split?.ageConflict) !== undefined
  const isStarted = state.step(run, startStep(service))?.outcome === 'ok' && !isLeftStopped
  return isStarted || isUsedSince(state, service, startedAt)
}

/**
 * Returns the recovery result of a service whose files were restored as part of a guest's backup. Undefined for any
 * other service.
 */
export function restoredWithGuest(state: AutopilotState, service: string): StepResult | undefined {
  const last = restoreSteps(state, service).find(({outcome}) => outcome === 'ok')?.result
  return last?.restoreRun === undefined && last?.isKept !== true ? last : undefined
}

/**
 * If an earlier recovery already started to restore this service, returns the run ID of that restore. Returns undefined
 * if the restore failed.
 */
export function earlierRestore(state: AutopilotState, service: string): string | undefined {
  const steps = restoreSteps(state, service)
  const [run] = compact(steps.map(({result}) => result?.restoreRun))
  const restore = run === undefined ? undefined : state.step(run, service)
  return restore === undefined || restore.outcome === 'failed' ? undefined : run
}

/** Returns the paths that a recovery chose for a restore that it has started. */
export function splitOf(state: AutopilotState, service: string, restoreRun: string | undefined): Split | undefined {
  if (restoreRun === undefined) return undefined
  return restoreSteps(state, service).find(({result}) => result?.restoreRun === restoreRun)?.result?.split
}

/** Returns the parts of a service that were lost according to the last recovery that worked on this restore. */
export function lostEarlier(state: AutopilotState, service: string, restoreRun: string): readonly LostPart[] {
  const step = restoreSteps(state, service).find(({result}) => result?.restoreRun === restoreRun)
  const planned = step && currentPlan(state, step.run).services.find(({name}) => name === service)
  return step?.result?.lost ?? planned?.lost ?? []
}

/** True if an earlier recovery found that all data of a service had survived. */
export function wasKept(state: AutopilotState, service: string): boolean {
  return restoreSteps(state, service).some(({result}) => result?.isCompared === true)
}
