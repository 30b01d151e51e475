import type {Autopilot} from '../core/autopilot.js'
import {ALL_NODES, CLUSTER_KINDS, serviceOf, type Monitored} from '../core/settings/monitored.js'

/**
 * Returns a test for what is down on purpose, because a running upgrade reboots a single node: the API and all guests.
 * That lasts until the run ends, also if it fails or is killed.
 */
export function rebootedWithNode({settings, state}: Autopilot): (subject: Monitored) => boolean {
  const run = state.busy().get(ALL_NODES)
  const steps = run === undefined ? [] : state.steps(run, 'upgrade')
  if (!steps.some(({result}) => result?.isSingle && result.bootId !== undefined)) return () => false

  const guests = settings.monitoring.services.filter(({guest}) => guest !== undefined)
  return (subject) => CLUSTER_KINDS.has(subject.kind) || guests.some(({name}) => name === serviceOf(subject))
}
