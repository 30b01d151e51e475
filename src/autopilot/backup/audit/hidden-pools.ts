import {ANY_POOL, POOL_AUDIT} from '../../../domain/access/pool-visibility.js'
import type {AuditFacts} from '../../../domain/audit/facts.js'
import {compact} from '../../../domain/compact.js'
import {isUndecided} from '../../../domain/job/job.js'
import type {Autopilot} from '../../core/autopilot.js'
import type {FindingDraft} from '../../core/state/catalog-records.js'

/** The hidden pools that keep `except` from deciding about a guest, as of the last scan of the guests. */
export function hiddenPoolsInExcept({settings, state}: Autopilot): string[] {
  const guests = settings.guests === undefined ? [] : state.guests().filter(({isGone}) => !isGone)
  return [...new Set(guests.flatMap(({hiddenPools = []}) => hiddenPools))]
}

/** Returns a problem if `except` or a backup job depends on a pool whose members the login cannot tell. */
export function hiddenPoolFindings(autopilot: Autopilot, {guests, jobs = []}: AuditFacts): FindingDraft[] {
  const ofExcept = hiddenPoolsInExcept(autopilot)
  const undecided = jobs.filter((job) => job.enabled && guests.some((guest) => isUndecided(job, guest)))
  const pools = new Set([...ofExcept, ...compact(undecided.map(({pool}) => pool))])
  if (pools.size === 0) return []

  const paths = [...pools].map((pool) => (pool === ANY_POOL ? 'all pools' : `/pool/${pool}`)).join(', ')
  const effects = undecided.map(({id}) => `the guests of job ${id} are unknown`)
  if (ofExcept.length > 0) effects.push('guests that "except" may exclude are backed up too')
  return [
    {
      code: 'pool-hidden',
      subject: '',
      severity: 'problem',
      message: `the login needs ${POOL_AUDIT} on ${paths}: ${effects.join(', and ')}`,
      advice: `Grant ${POOL_AUDIT} there. The roles PVEAuditor and PVEPoolUser include it`,
    },
  ]
}
