import type {HealthCheckContext} from '../../../src/autopilot/core/drivers/check.js'
import type {Programs} from '../../../src/autopilot/core/programs/program.js'
import type {HealthCheck} from '../../../src/autopilot/core/settings/health-check.js'
import {probe as probeKind} from '../../../src/autopilot/monitoring/checks/probe.js'
import {checkKindOf} from '../../../src/autopilot/platforms/check-kinds.js'

/** Runs a health check with the implementation that is registered for its type. */
export function probe(check: HealthCheck, programs: Programs, lastReport?: HealthCheckContext['lastReport']) {
  return probeKind(checkKindOf(check), check, programs, lastReport)
}
