import type {Autopilot} from '../../core/autopilot.js'
import type {CheckKind} from '../../core/drivers/check.js'
import {cannotCheck, type CheckOutcome} from '../../core/settings/check-outcome.js'
import type {HealthCheck} from '../../core/settings/health-check.js'

/**
 * The built-in health check that asks a hypervisor whether a guest is running. The query is passed in as a function,
 * because checks must not import hypervisor drivers.
 */
export interface GuestCheck {
  readonly type: 'guest'
  readonly guest: string
  /** Name or address of the hypervisor. */
  readonly server: string
  readonly findProblem: (autopilot: Autopilot, signal: AbortSignal) => Promise<CheckOutcome>
}

export const guest: CheckKind = {
  type: 'guest',
  description: 'The health check passes if the hypervisor reports that the guest is running.',
  serverOf: ({server}: GuestCheck & HealthCheck) => server,
  targetOf: (check: GuestCheck & HealthCheck) => `${check.guest} on ${check.server}`,
  find: async (check, {askHypervisor, signal}) =>
    askHypervisor === undefined ? cannotCheck('no connection to the hypervisor') : askHypervisor(check, signal),
}
