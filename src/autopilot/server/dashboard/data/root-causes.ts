import {compact} from '../../../../domain/compact.js'
import {prose, type Prose} from '../../../../domain/text/advice.js'
import {BACKUP_PROBLEMS} from '../../../backup/catalog/status.js'
import type {SubjectKind} from '../../../problems/subject.js'
import type {InfrastructureRow, ServiceRow} from './facts.js'

/** An outage, or a problem that several services share. */
export interface RootCause {
  readonly title: Prose
  readonly detail?: Prose | undefined
  /** When the outage began, as an ISO 8601 time. */
  readonly since?: string | undefined
  /** True if health checks have confirmed that a service, node, storage or connection is down. */
  readonly isDown: boolean
  /** True for a warning about a service that works. */
  readonly isWarning?: boolean
  /** True for planned downtime, which needs no attention. */
  readonly isPlanned?: boolean
  /** Names of the affected services. */
  readonly affected: readonly string[]
  /** Names of the services whose most urgent problem is explained by this root cause. */
  readonly explained: readonly string[]
}

/**
 * Returns the root causes of the current problems: outages first, and then the problems that several services share.
 * @param infrastructure the health of nodes, storages and connections
 * @param offline the error of each offline copy destination, by destination name
 */
export function rootCauses(
  services: readonly ServiceRow[],
  infrastructure: readonly InfrastructureRow[],
  offline: ReadonlyMap<string, string>,
): RootCause[] {
  const causes = [...outages(services, infrastructure), ...offlineCopies(services, offline)]
  const explained = new Set(causes.flatMap((cause) => cause.explained))
  const shared = sharedProblems(services.filter(({name}) => !explained.has(name)))
  const all = [
    ...causes,
    ...shared,
    ...singleOutages(services, shared),
    ...failedChannels(services),
    ...warnings(services),
  ]
  return all.sort((a, b) => Number(b.isDown) - Number(a.isDown))
}

function failedChannels(services: readonly ServiceRow[]): RootCause[] {
  return (services[0]?.alertWarnings ?? []).map((detail) => ({
    title: 'An alert channel is failing',
    detail,
    isDown: false,
    affected: [],
    explained: [],
  }))
}

/** Returns what waits for the owner of a service, such as a reboot. */
function warnings(services: readonly ServiceRow[]): RootCause[] {
  return services.flatMap(({certificateWarnings = [], name, openWarnings = []}) =>
    [...certificateWarnings, ...openWarnings].map((text) => ({
      title: prose`${name}: ${text}`,
      isDown: false,
      isWarning: true,
      affected: [name],
      explained: [],
    })),
  )
}

/** Returns the services that are down, unless another entry already names them. */
function singleOutages(services: readonly ServiceRow[], shared: readonly RootCause[]): RootCause[] {
  const named = new Set([...compact(services.map(({cause}) => cause)), ...shared.flatMap(({affected}) => affected)])
  return services
    .filter(
      ({cause, health, isStarting, name}) =>
        health === 'down' && !isStarting && cause === undefined && !named.has(name),
    )
    .map(({name, problem, since}) => ({
      title: outageTitle('service', name, 'down'),
      detail: problem,
      since,
      isDown: true,
      affected: [name],
      // The table still has to show the service's last failed run.
      explained: [],
    }))
}

/**
 * Returns the failed infrastructure, and the failed services that other services depend on. The outage that affects the
 * most services comes first.
 */
function outages(services: readonly ServiceRow[], infrastructure: readonly InfrastructureRow[]): RootCause[] {
  const blamed = new Set(compact(services.map(({cause}) => cause)))
  const failed = [
    ...infrastructure.filter(({cause, name, state}) => blamed.has(name) || (state === 'down' && cause === undefined)),
    ...services
      .filter(({name}) => blamed.has(name))
      .map((row) => ({...row, kind: 'service', state: row.isStarting ? 'starting' : row.health}) as const),
  ]
  const causes = failed.map(({kind, name, problem, since, state}) => {
    const affected = services.filter(({cause}) => cause === name).map((row) => row.name)
    return {
      title: outageTitle(kind, name, state),
      detail: problem,
      since,
      isDown: state === 'down',
      isPlanned: state === 'maintenance',
      affected,
      explained: affected,
    }
  })
  return causes.sort((a, b) => b.affected.length - a.affected.length)
}

function outageTitle(kind: SubjectKind | undefined, name: string, state: string | undefined): string {
  if (kind === 'file') return 'The daemon cannot use the changed config file'

  // A name that starts with that of a service keeps the owner's spelling.
  const isOfService = kind === 'service' || kind === 'component' || kind === 'certificate'
  const subject = isOfService ? name : name.charAt(0).toUpperCase() + name.slice(1)
  if (state === 'up') return `${subject} has just recovered`
  if (state === 'maintenance') return `${subject} is in maintenance`
  return `${subject} is ${state === 'down' || state === 'starting' || state === 'stopped' ? state : 'failing'}`
}

/**
 * Returns the copy destinations that are offline and have a problem, such as an overdue copy. Being offline is not
 * enough, because a disk may be unplugged on purpose.
 */
function offlineCopies(services: readonly ServiceRow[], offline: ReadonlyMap<string, string>): RootCause[] {
  const causes: RootCause[] = []
  for (const [destination, detail] of offline) {
    const copyOf = ({copies}: ServiceRow) => copies?.find(({place, state}) => place === destination && state !== 'ok')
    const affected = services.filter((row) => copyOf(row) !== undefined)
    if (affected.length === 0) continue

    causes.push({
      title: `Copy destination ${destination} is offline`,
      detail,
      isDown: false,
      affected: affected.map(({name}) => name),
      explained: affected.filter((row) => row.problem === copyOf(row)?.problem).map(({name}) => name),
    })
  }

  return causes
}

function sharedProblems(services: readonly ServiceRow[]): RootCause[] {
  const causes: RootCause[] = []
  for (const rows of Map.groupBy(services, (row) => problemOf(row)?.toString()).values()) {
    const problem = problemOf(rows[0]!)
    if (problem === undefined || rows.length === 1) continue

    const affected = rows.map(({name}) => name)
    const isDown = rows.some(({health}) => health === 'down')
    causes.push({title: prose`${rows.length} services: ${problem}`, isDown, affected, explained: affected})
  }

  return causes
}

function problemOf({
  backup,
  cause,
  failure,
  findings = [],
  health = 'up',
  problem,
  run,
}: ServiceRow): Prose | undefined {
  if (cause !== undefined) return `unreachable because of ${cause}`
  // Skip a problem that the page already shows in its list of backup problems, where it comes with a suggested fix.
  if (findings.some(({message}) => message === problem)) return undefined
  if (backup === 'damaged' && health === 'up' && findings.some(({kind}) => kind === 'replica-damaged')) return undefined
  if (failure !== undefined && failure.message === problem) return `last ${failure.kind} failed: ${problem}`
  if (problem !== undefined) return problem

  // The audit words a missing first backup differently, but its finding has the same cause.
  const isListed = backup === 'missing' && findings.some(({code}) => code === 'first-backup-pending')
  return run === undefined && !isListed ? BACKUP_PROBLEMS[backup] : undefined
}
