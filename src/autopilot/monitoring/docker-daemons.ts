/** Monitors Docker itself, so that a stopped daemon sends one alert instead of one for each of its services. */

import type {Autopilot} from '../core/autopilot.js'
import {isDockerDown} from '../core/programs/docker-messages.js'
import {addressOf} from '../core/programs/remote-host.js'
import {checkFailed} from '../core/settings/check-outcome.js'
import {DOCKER_DOWN_TEXT, monitored, type Monitored} from '../core/settings/monitored.js'
import type {ServiceChecks} from '../core/settings/settings.js'
import {Checker} from './checks/checker.js'
import type {CommandCheck} from './checks/command.js'
import type {Observation} from './up-or-down.js'

interface DockerDaemon extends Monitored {
  readonly check: CommandCheck
  /** The services whose health checks ask this daemon. */
  readonly services: readonly ServiceChecks[]
}

/** Returns the Docker daemons that the health checks of services ask, one per host. */
export function dockerDaemons(services: readonly ServiceChecks[]): DockerDaemon[] {
  const daemons = new Map<string, DockerDaemon>()
  for (const service of services) {
    for (const check of service.checks) {
      const {command, host} = check as Partial<CommandCheck>
      if (check.type !== 'compose' && command?.[0] !== 'docker') continue

      const address = addressOf(host)
      daemons.set(address, {
        ...monitored('docker', address),
        check: {type: 'command', command: ['docker', 'ps', '--quiet'], timeoutMs: check.timeoutMs, ...(host && {host})},
        services: [...(daemons.get(address)?.services ?? []), service],
      })
    }
  }

  return [...daemons.values()]
}

/**
 * Checks a Docker daemon if one of its services fails, or if its outage is still open. Returns no result if there is
 * neither an outage nor the end of one to record.
 * @param observed the current results of services
 */
export async function observeDocker(
  autopilot: Autopilot,
  {check, services, ...daemon}: DockerDaemon,
  observed: readonly Observation[],
  inMaintenance: (service: Monitored) => boolean,
): Promise<Observation[]> {
  const {health, ledger, timing} = autopilot
  const names = services.map(({name}) => name)
  const lastState = health.last().get(daemon.name)?.state ?? 'up'
  const wasDown = lastState !== 'up' || ledger.find(daemon) !== undefined
  const isSuspected = observed.some(({name, problem}) => problem !== undefined && names.includes(name))
  if (!wasDown && !isSuspected) return []

  const at = timing.now()
  const problem = await autopilot.part(Checker).probe(check)
  const isStopped = problem !== undefined && isDockerDown(problem.reason)
  if (!wasDown && !isStopped) return []

  // A dependency of all its services, such as their server, also explains an outage of Docker.
  const shared = services[0]?.dependsOn.filter((name) => services.every(({dependsOn}) => dependsOn.includes(name)))
  const dependsOn = (shared ?? []).map((name) => monitored('service', name))
  const result: Observation = {...daemon, event: 'service_down', dependsOn, at}
  if (problem === undefined) return [result]

  const isExpected = names.every((name) => inMaintenance(monitored('service', name)))
  return [{...result, problem: isStopped ? checkFailed(DOCKER_DOWN_TEXT) : problem, isExpected}]
}
