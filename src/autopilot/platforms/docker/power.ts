import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Activity} from '../../core/drivers/hypervisor.js'
import type {Programs} from '../../core/programs/program.js'
import {readApplication, type Application, type DockerService} from './application.js'
import {isRunning} from './backup/describe.js'
import {checkMounts} from './compose/drift.js'
import {loadProjectMemory, saveProjectMemory} from './compose/memory.js'
import type {Container} from './compose/types.js'
import {locationOf, resumeRestarts} from './restart-policy.js'

/**
 * Stops all containers of a Docker service, including any other containers that are labeled with its Compose project.
 * Fails with `task-failed` if Docker cannot stop one. Also returns the failures of `readApplication`.
 */
export function stopApplication(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const application = yield* await readApplication(service, programs)
    const {containers, host, project} = application
    const running = containers.filter((container) => isRunning(container))
    if (running.length === 0) return ok()

    const memory = {stopped: running.map(({name}) => name), stoppedStarts: running.map(({startedAt}) => startedAt)}
    saveProjectMemory(locationOf(service), memory, programs)
    if (project !== undefined) {
      // Compose stops the services in the order of their dependencies. It also runs the hooks in its files.
      yield* await programs.run({...project.program, args: [...project.program.args, 'stop'], host})
    }

    // Stop the newest container first, because it usually depends on the others.
    for (const container of running) yield* docker('stop', container, application, programs)
    return ok()
  })
}

/**
 * Starts a Docker service's containers, without recreating those that exist. Fails with `conflict` if a deleted
 * container would be recreated with different mounts. Of a distrusted project, only the containers that exist are
 * started. Fails with `refused` if it has none.
 */
export function startApplication(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const application = yield* await readApplication(service, programs)
    const {containers, distrust, host, project} = application
    if (distrust !== undefined && containers.length === 0) return err(distrust)

    yield* resumeRestarts(service, programs)

    const {mounts = [], stopped = [], stoppedStarts = []} = loadProjectMemory(locationOf(service), programs)
    // Docker finishes an interrupted stop. Until then, the container counts as running, and a start has no effect.
    const running = containers.filter((container) => isRunning(container))
    const stopping = running.filter(({startedAt}) => stoppedStarts.includes(startedAt))
    for (const container of stopping) yield* docker('stop', container, application, programs)

    if (project !== undefined) {
      const removed = mounts.filter((mount) => !containers.some((container) => container.service === mount.service))
      yield* checkMounts(project, removed)
      const args = [...project.program.args, 'up', '--detach', '--no-recreate']
      yield* await programs.run({...project.program, args, host})
    }

    // A non-Compose container without a restart policy may be a one-off job, such as a Nextcloud AIO restore. Running
    // it again could do harm, so by default it is not started.
    const isWanted = ({isFinishedJob, name, restarts, service: own}: Container): boolean => {
      if (stopped.includes(name) || service.container !== undefined) return true
      return own === undefined ? restarts : project === undefined && isFinishedJob !== true
    }

    for (const container of containers.toReversed()) {
      const isDown = !isRunning(container) || stopping.includes(container)
      if (isDown && isWanted(container)) yield* docker('start', container, application, programs)
    }

    saveProjectMemory(locationOf(service), {stopped: [], stoppedStarts: []}, programs)
    return ok()
  })
}

/** Reads whether any container of a Docker service runs, and when each last started. Fails like `readApplication`. */
export function applicationActivity(service: DockerService, programs: Programs): ResultAsync<Activity, Failure> {
  return new ResultAsync(readApplication(service, programs)).map(({containers}) => ({
    isRunning: containers.some((container) => isRunning(container)),
    starts: containers.filter(({status}) => status !== 'created').map(({startedAt}) => startedAt),
  }))
}

function docker(
  change: 'start' | 'stop',
  {id, isAutoRemoved}: Container,
  {host}: Application,
  programs: Programs,
): ResultAsync<string, Failure> {
  // Ignore the error if the container was started with --rm, because Docker deletes such a container as soon as it
  // stops.
  const accepted = isAutoRemoved === true ? [0, 1] : [0]
  return new ResultAsync(programs.run({command: 'docker', args: [change, id], host}, {accepted}))
}
