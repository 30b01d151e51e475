import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import type {Activity} from '../core/drivers/hypervisor.js'
import type {ServiceSettings} from '../core/settings/settings.js'
import {Checker} from '../monitoring/checks/checker.js'
import {kindOf} from './service-kinds.js'

const TIMEOUT_MS = 30_000

/** Asks the platform of a service whether it runs, whatever its `health_checks` are. Returns undefined if it cannot tell. */
export async function readActivity(service: ServiceSettings, autopilot: Autopilot): Promise<Activity | undefined> {
  const kind = kindOf(service)
  const activity = await autopilot.programs.within(TIMEOUT_MS, async (programs) =>
    kind.activity?.(service, programs, autopilot),
  )
  if (activity !== undefined) return activity.unwrapOr(undefined)

  const [builtIn] = kind.checks?.(service) ?? []
  if (builtIn === undefined) return undefined

  const check = {...builtIn, timeoutMs: TIMEOUT_MS, ...defined({host: service.host})}
  const problem = await autopilot.part(Checker).probe(check)
  // A failed check may also mean that the hypervisor is unreachable.
  return problem === undefined ? {isRunning: true, starts: []} : undefined
}
