import {probe as probeKind} from '../../../src/autopilot/checks/probe.js'
import {kindOf} from '../../../src/autopilot/services/check-kinds.js'
import type {HealthCheck} from '../../../src/autopilot/settings/health-check.js'
import type {Programs} from '../../../src/autopilot/programs/program.js'
import type {HealthCheckContext} from '../../../src/autopilot/checks/kind.js'

/** Runs a health check with the implementation that is registered for its type. */
export function probe(check: HealthCheck, programs: Programs, lastReport?: HealthCheckContext['lastReport']) {
  return probeKind(kindOf(check), check, programs, lastReport)
}
