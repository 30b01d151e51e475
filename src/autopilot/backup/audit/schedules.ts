import type {AuditFacts} from '../../../domain/audit/facts.js'
import {defined} from '../../../domain/defined.js'
import type {Autopilot} from '../../core/autopilot.js'
import {StoredValue} from '../../core/state/stored-value.js'

interface SeenSchedule {
  readonly id: string
  /** Absent while the job is disabled. */
  readonly schedule?: string | undefined
  /** In ms since 1970, by the server's clock. Absent if no change was seen. */
  readonly sinceMs?: number | undefined
}

const SCHEDULES = new StoredValue<readonly SeenSchedule[]>('job-schedules')

/** Remembers when each job was rescheduled or enabled, which Proxmox VE does not record, and adds that to the facts. */
export function trackSchedules({catalog, state}: Autopilot, facts: AuditFacts): AuditFacts {
  if (facts.jobs === undefined) return facts

  const before = SCHEDULES.get(state, '') ?? []
  const missed = catalog.openFindings().filter(({audit}) => audit?.code === 'run-missed')
  const seen = facts.jobs.map((job): SeenSchedule => {
    const {id} = job
    const schedule = job.enabled ? job.schedule : undefined
    const known = before.find((other) => other.id === id)
    // A new schedule is no excuse for a run that was already missed.
    if (known === undefined || missed.some(({audit}) => audit?.job === id)) return {id, schedule}

    // A time in the future comes from a wrong clock, and would hide missed runs until then.
    const isUnchanged = known.schedule === schedule && (known.sinceMs ?? 0) <= facts.nowMs
    return isUnchanged ? known : {id, schedule, sinceMs: facts.nowMs}
  })
  SCHEDULES.set(state, '', seen)
  return {
    ...facts,
    jobs: facts.jobs.map((job, index) => ({...job, ...defined({scheduledSinceMs: seen[index]?.sinceMs})})),
  }
}
