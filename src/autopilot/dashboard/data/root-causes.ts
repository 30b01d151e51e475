import {dictionary} from '../../../domain/dictionary.js'
import type {HealthRow} from '../../monitoring/health-rows.js'
import type {ServiceRow} from './facts.js'

/** An outage of the infrastructure, or a problem that several services share. */
export interface RootCause {
  readonly title: string
  readonly detail?: string | undefined
  /** When the outage began, as an ISO 8601 time. */
  readonly since?: string | undefined
  /** True if the cause is a confirmed outage. */
  readonly isDown: boolean
  /** Names of the affected services. */
  readonly affected: readonly string[]
}

/** Describes the backup states that have no problem text of their own. */
const BACKUP_PROBLEMS = dictionary<string>({missing: 'no backup yet', stale: 'the last backup is too old'})

/**
 * Returns the root causes of the current problems: outages first, and then the problems that several services share.
 * @param infrastructure the health of nodes, storages and connections
 */
export function rootCauses(services: readonly ServiceRow[], infrastructure: readonly HealthRow[]): RootCause[] {
  const blamed = new Set(services.flatMap(({cause}) => cause ?? []))
  const failed = [
    ...infrastructure.filter(({cause, name, state}) => blamed.has(name) || (state === 'down' && cause === undefined)),
    ...services.filter(({name}) => blamed.has(name)).map((row) => ({...row, state: row.health})),
  ]
  const outages = failed.map(({name, problem, since, state}) => ({
    title: state === 'down' ? `${name} is down` : state === 'up' ? `${name} has just recovered` : `${name} is failing`,
    detail: problem,
    since,
    isDown: state === 'down',
    affected: services.filter(({cause}) => cause === name).map((row) => row.name),
  }))

  const explained = new Set(outages.flatMap(({affected}) => affected))
  const byProblem = new Map<string, ServiceRow[]>()
  for (const row of services.filter(({name}) => !explained.has(name))) {
    const problem = problemOf(row)
    if (problem !== undefined) byProblem.set(problem, [...(byProblem.get(problem) ?? []), row])
  }

  const shared = [...byProblem].filter(([, rows]) => rows.length > 1)
  return [
    ...outages.sort((a, b) => b.affected.length - a.affected.length),
    ...shared.map(([problem, rows]) => ({
      title: `${rows.length} services: ${problem}`,
      isDown: rows.some(({health}) => health === 'down'),
      affected: rows.map(({name}) => name),
    })),
  ]
}

function problemOf({backup, cause, failure, findings = [], problem, run}: ServiceRow): string | undefined {
  if (cause !== undefined) return `unreachable because of ${cause}`
  // Findings have their own list, which includes the next step.
  if (findings.some(({message}) => message === problem)) return undefined
  if (failure !== undefined && failure.message === problem) return `last ${failure.kind} failed: ${problem}`
  return problem ?? (run === undefined ? BACKUP_PROBLEMS[backup] : undefined)
}
