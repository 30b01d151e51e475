import {homelab} from '../../domain/text/advice.js'
import {nextStep} from '../core/alert.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Activity} from '../core/drivers/hypervisor.js'
import type {NextStep} from '../core/settings/notification.js'
import {STOP, hasDeclaredStop} from '../core/state/declared-stop.js'
import {recentStart} from '../core/state/recent-start.js'
import type {ValueStore} from '../core/state/stored-value.js'

/** True for the service types that people also stop with their own tools, as with `docker compose down`. */
export function isStoppableApplication({type}: {readonly type: string}): boolean {
  return type === 'docker' || type === 'systemd'
}

/** Returns the advice for a service that is down, and may have been shut down outside the autopilot. */
export function declareStopStep(service: string): NextStep {
  return nextStep('If you shut it down on purpose', homelab`autopilot stop ${service}`)
}

/** Records that a service has just been stopped on purpose. */
export async function declareStop(autopilot: Autopilot, service: string): Promise<void> {
  const activity = await readActivity(autopilot, service)
  STOP.set(autopilot.state, service, {at: autopilot.timing.now(), starts: activity?.starts ?? []})
}

export function endStop(state: ValueStore, service: string): void {
  STOP.delete(state, service)
}

/**
 * Returns whether a service is still stopped on purpose. Any start ends that, even if the service has crashed since.
 * @param passedAt runs the health checks, if the platform cannot tell. It returns when they passed, in ms since 1970,
 * or undefined if they failed. The platform comes first, because a push check also passes for a stopped service.
 */
export async function reviewStop(
  autopilot: Autopilot,
  service: string,
  passedAt?: () => Promise<number | undefined>,
): Promise<boolean> {
  const {state} = autopilot
  const stop = STOP.get(state, service)
  if (stop === undefined) return false

  const activity = await readActivity(autopilot, service)
  const hasRun =
    activity === undefined
      ? ((await passedAt?.()) ?? -Infinity) >= stop.at
      : activity.isRunning || activity.starts.some((start) => !stop.starts.includes(start))
  // Another process may have stopped the service again in the meantime.
  if (hasRun && STOP.get(state, service)?.at === stop.at) endStop(state, service)
  return hasDeclaredStop(state, service)
}

/** True if a service has just been started, and its platform confirms that it runs. */
export async function runsSinceStart(autopilot: Autopilot, service: string): Promise<boolean> {
  const {state, timing} = autopilot
  if (recentStart(state, service, timing.now()) === undefined) return false
  return (await readActivity(autopilot, service))?.isRunning === true
}

async function readActivity(autopilot: Autopilot, name: string): Promise<Activity | undefined> {
  const service = autopilot.settings.services.find((candidate) => candidate.name === name)
  return service && autopilot.installation.readActivity(service, autopilot)
}
