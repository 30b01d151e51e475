import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import type {CheckProblem} from '../core/settings/check-outcome.js'
import {monitored, serviceOf, type Monitored} from '../core/settings/monitored.js'
import type {ServiceChecks} from '../core/settings/settings.js'
import type {Observation} from './up-or-down.js'

export function hasComponents(autopilot: Autopilot, {checks}: ServiceChecks): boolean {
  return checks.some((check) => autopilot.checkKind(check).components !== undefined)
}

/**
 * Checks the components of a service, such as the disks of a server. Each component has its own health, so one failure
 * neither hides another nor marks the service as down. Components that cannot be read keep their previous health.
 */
export async function observeComponents(autopilot: Autopilot, {checks, name}: ServiceChecks): Promise<Observation[]> {
  const {health, programs, timing} = autopilot
  const at = timing.now()
  const answers = await Promise.all(
    checks.map((check) =>
      programs.withNewLogins().within(check.timeoutMs, async (limited) => {
        const kind = autopilot.checkKind(check)
        return kind.components === undefined ? [] : kind.components(check, limited)
      }),
    ),
  )
  const results = answers.flatMap((answer) => answer ?? [])
  const identify = (component: string): Monitored => monitored('component', `${name}/${component}`)
  const observe = ({key}: Monitored, problem?: CheckProblem): Observation => ({
    ...monitored('component', key),
    event: 'service_down',
    dependsOn: [],
    at,
    ...defined({problem}),
  })

  const listed = new Set(results.map((result) => identify(result.name).name))
  const known = [...health.last().values()].filter((last) => last.kind === 'component' && serviceOf(last) === name)
  const removed = answers.includes(undefined) ? [] : known.filter((last) => !listed.has(last.name))
  health.forget(removed.filter(({state}) => state === 'up'))
  return [
    ...results.filter(({isPending}) => !isPending).map((result) => observe(identify(result.name), result.problem)),
    // If a failed component, such as a disk, has since been removed, record a passing result for it. Otherwise its
    // alert would never be resolved.
    ...removed.filter(({state}) => state !== 'up').map((last) => observe(last)),
  ]
}
