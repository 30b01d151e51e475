import type {CheckKind} from '../../../core/drivers/check.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {checkFailed} from '../../../core/settings/check-outcome.js'
import type {HealthCheck} from '../../../core/settings/health-check.js'
import {problemOf} from '../../../monitoring/checks/command.js'
import {readApplication, type Application} from '../application.js'
import {reportCrashes} from '../crashes.js'
import {isIgnored, watchedServices} from '../ignored.js'
import {isAwaitedJob} from './dependencies.js'
import {containerProblems, problemsWithoutProject, type Container, type ContainerProblem} from './types.js'

interface ComposeCheck extends HealthCheck {
  /** The path of the Docker Compose project's folder or Compose file. */
  readonly path: string
  readonly project?: string
  readonly host?: RemoteHost
  /** The names of the Compose services and containers to leave out. */
  readonly ignored?: readonly string[]
}

/** The built-in health check for a Docker Compose project. */
export const compose: CheckKind = {
  type: 'compose',
  description: 'The health check passes if all containers of a Compose project are running and none is unhealthy.',
  usesPrograms: true,
  targetOf: ({path}: ComposeCheck) => path,
  async find({host, ignored = [], path, project}: ComposeCheck, {crashWatch, programs}) {
    const application = await readApplication({compose: path, host, project}, programs)
    if (application.isErr()) return problemOf(application.error)

    const watched = application.value.containers.filter((container) => !isIgnored(container, ignored))
    await reportCrashes(watched, crashWatch, {host, programs})

    const lasting = problemsOf(application.value, ignored).filter(({state}) => state !== 'starting')
    return lasting.length === 0 ? undefined : checkFailed(lasting.map(({text}) => text).join(', '))
  },
}

function problemsOf({containers: all, project}: Application, ignored: readonly string[]): ContainerProblem[] {
  const containers = all.filter((container) => !isIgnored(container, ignored))
  const own = containers.filter(({service}) => service !== undefined)
  const services = project && watchedServices(project.services, all, ignored)
  const isAllWaived =
    services === undefined ? own.length === 0 && containers.length < all.length : services.length === 0

  // Some applications start and stop extra containers themselves, outside of Compose. It is normal for those to be
  // stopped, so check only the running or restarting ones.
  const siblings = containers.filter(
    ({service, status}) => service === undefined && ['restarting', 'running'].includes(status),
  )
  const composed = () =>
    services === undefined ? problemsWithoutProject(withJobs(own)) : containerProblems(services, own)
  return [...(isAllWaived ? [] : composed()), ...(siblings.length === 0 ? [] : problemsWithoutProject(siblings))]
}

/** Marks the jobs that only the Compose files would otherwise reveal. */
function withJobs(containers: readonly Container[]): Container[] {
  const labelSets = containers.map(({labels}) => labels)
  return containers.map((container) =>
    isAwaitedJob(container.service ?? '', labelSets) ? {...container, isFinishedJob: true} : container,
  )
}
