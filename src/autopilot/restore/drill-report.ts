import {defined} from '../../domain/defined.js'
import type {Autopilot} from '../core/autopilot.js'
import {drillReport, type Drill, type DrillReport} from '../core/settings/drill.js'
import type {Step} from '../core/state/state.js'

/** The name and target recovery time of a disaster recovery drill. Both are recorded with each of its steps. */
export type PlannedDrill = Pick<Drill, 'name' | 'targetMs'>

/** Returns the report of a disaster recovery drill, including unfinished steps. */
export function recordedDrillReport({state}: Autopilot, run: string): DrillReport {
  const steps = state.steps(run, 'drill')
  const [recorded] = state.runs(1, run)
  return drillReport(
    plannedDrill(steps[0]),
    new Date(recorded?.startedAt ?? 0).toISOString(),
    steps.map(({endedAt, outcome, result = {}, service, startedAt}) => {
      const elapsedSeconds = startedAt === undefined || endedAt === undefined ? undefined : (endedAt - startedAt) / 1000
      return {
        step: service,
        outcome: outcome === 'ok' || outcome === 'failed' ? outcome : 'open',
        ...defined({
          seconds: result.seconds ?? elapsedSeconds,
          phases: result.phases,
          finding: result.finding ?? result.message,
          hint: outcome === 'failed' ? result.hint : undefined,
        }),
      }
    }),
  )
}

export function plannedDrill(step: Step<'drill'> | undefined): PlannedDrill {
  return step?.result?.drill ?? {name: 'unknown'}
}
