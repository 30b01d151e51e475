import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import type {Activity} from '../../../core/drivers/hypervisor.js'
import type {Programs} from '../../../core/programs/program.js'
import {readApplication, type DockerService} from '../application.js'
import {checkMounts} from '../compose/drift.js'
import {loadProjectMemory} from '../compose/memory.js'
import {servicesToStart} from '../compose/selection.js'
import {isRunning, type Container} from '../compose/types.js'
import {locationOf, resumeRestarts} from '../restart-policy.js'
import {StopMemory} from './stop-memory.js'
import {
  affectedByStop,
  finishStop,
  hostContainers,
  reconnectUsers,
  resumeUsers,
  startContainers,
  stopContainers,
  stopObstacle,
} from './stop-start.js'

/**
 * Stops all containers of a Docker service, including any other containers that are labeled with its Compose project,
 * and those that use their network. Returns the failures of `readApplication` and `stopContainers`.
 */
export function stopApplication(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const {containers, host, project} = yield* await readApplication(service, programs)
    if (!containers.some((container) => isRunning(container))) return ok()

    const daemon = {host, programs}
    const all = yield* hostContainers(daemon)
    const obstacle = stopObstacle(containers, all, daemon)
    if (obstacle !== undefined) return err(obstacle)

    const running = affectedByStop(containers, all)
    new StopMemory(locationOf(service), daemon, false).add(running)
    if (project !== undefined) {
      const users = running.filter((container) => !isAmong(containers)(container))
      if (users.length > 0) yield* stopContainers(isAmong(users), daemon)

      // Compose also runs the hooks in its files.
      yield* await programs.run({...project.program, args: [...project.program.args, 'stop'], host})
    }

    return stopContainers(isAmong(running), daemon)
  })
}

/**
 * Starts a Docker service's containers, without recreating those that exist. After `stopApplication`, it starts only
 * what ran before. Fails with `conflict` if a deleted container would be recreated with different mounts. Of a
 * distrusted project, only the containers that exist are started. Fails with `refused` if it has none.
 */
export function startApplication(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const {containers, distrust, host, project} = yield* await readApplication(service, programs)
    if (distrust !== undefined && containers.length === 0) return err(distrust)

    yield* resumeRestarts(service, programs)

    const daemon = {host, programs}
    const memory = new StopMemory(locationOf(service), daemon, false)
    const stopped = memory.among(yield* hostContainers(daemon))
    const stopping = stopped.filter((container) => isRunning(container))
    yield* finishStop(stopping, daemon)

    const isResumed = stopped.some(isAmong(containers))
    const left = isResumed ? yield* memory.stoppedByOwner(containers) : []
    if (project !== undefined) {
      const {mounts = []} = loadProjectMemory(locationOf(service), programs)
      const removed = mounts.filter((mount) => !containers.some((container) => container.service === mount.service))
      yield* checkMounts(project, removed)

      const chosen = servicesToStart(project, compact(left.map((container) => container.service)))
      const args = [...project.program.args, 'up', '--detach', '--no-recreate', ...(chosen ?? [])]
      if (chosen !== undefined) yield* await programs.run({...project.program, args, host})
    }

    // A non-Compose container without a restart policy may be a one-off job, such as a Nextcloud AIO restore. Running
    // it again could do harm, so by default it is not started.
    const isWanted = (container: Container): boolean => {
      if (isAmong(stopped)(container) || service.container !== undefined) return true
      if (isRunning(container) || left.includes(container)) return false
      return container.service === undefined
        ? container.restarts
        : project === undefined && container.isFinishedJob !== true
    }

    const wanted = containers.filter((container) => isWanted(container))
    const down = wanted.filter((container) => !isRunning(container) || isAmong(stopping)(container))
    yield* startContainers(down, daemon)
    const users = stopped.filter((container) => !isAmong(containers)(container))
    yield* resumeUsers(users, daemon)
    memory.clear()
    return reconnectUsers(isAmong(containers), daemon)
  })
}

/** Reads whether any container of a Docker service runs, and when each last started. Fails like `readApplication`. */
export function applicationActivity(service: DockerService, programs: Programs): ResultAsync<Activity, Failure> {
  return new ResultAsync(readApplication(service, programs)).map(({containers}) => ({
    isRunning: containers.some((container) => isRunning(container)),
    starts: containers.filter(({status}) => status !== 'created').map(({startedAt}) => startedAt),
  }))
}

function isAmong(containers: readonly Container[]): (container: Container) => boolean {
  return ({id}) => containers.some((other) => other.id === id)
}
