import type {HealthCheckContext} from '../../../src/autopilot/core/drivers/check.js'
import type {Programs} from '../../../src/autopilot/core/programs/program.js'
import {checkText} from '../../../src/autopilot/core/settings/check-outcome.js'
import type {HealthCheck} from '../../../src/autopilot/core/settings/health-check.js'
import {probe as probeKind} from '../../../src/autopilot/monitoring/checks/probe.js'
import {checkKindOf} from '../../../src/autopilot/platforms/check-kinds.js'

/** Runs a health check with the implementation that is registered for its type. Returns its problem as users read it. */
export async function probe(check: HealthCheck, programs: Programs, lastReport?: HealthCheckContext['lastReport']) {
  const problem = await probeKind(checkKindOf(check), check, programs, lastReport)
  return problem && checkText(problem)
}
