/** Docker starts a container with `restart: always` at every boot, even if it was stopped on purpose. */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import {readApplication, type DockerService} from './application.js'
import {docker} from './backup/definitions.js'
import {loadProjectMemory, saveProjectMemory} from './compose/memory.js'
import {isRunning, type ComposeLocation} from './compose/types.js'

/**
 * Switches the stopped containers of a service from `always` to `unless-stopped`, so that a reboot does not start them.
 * Fails like `readApplication` and `Programs.run`.
 */
export function suspendRestarts(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  const location = locationOf(service)
  return safeTry(async function* () {
    const {containers, host} = yield* await readApplication(service, programs)
    const eager = containers.filter((container) => container.restartPolicy === 'always' && !isRunning(container))
    const ids = eager.map(({id}) => id)
    if (ids.length === 0) return ok()

    const {suspended = []} = loadProjectMemory(location, programs)
    saveProjectMemory(location, {suspended: [...suspended, ...ids]}, programs)
    yield* docker(['update', '--restart=unless-stopped', ...ids], {host, programs})
    return ok()
  })
}

/** Undoes `suspendRestarts` for the containers that still exist. Fails like `readApplication` and `Programs.run`. */
export function resumeRestarts(service: DockerService, programs: Programs): ResultAsync<void, Failure> {
  const location = locationOf(service)
  return safeTry(async function* () {
    const {suspended = []} = loadProjectMemory(location, programs)
    if (suspended.length === 0) return ok()

    const {containers, host} = yield* await readApplication(service, programs)
    const switched = containers.filter(
      ({id, restartPolicy}) => suspended.includes(id) && restartPolicy === 'unless-stopped',
    )
    if (switched.length > 0) {
      yield* docker(['update', '--restart=always', ...switched.map(({id}) => id)], {host, programs})
    }

    saveProjectMemory(location, {suspended: []}, programs)
    return ok()
  })
}

/** Returns the key under which the state of a Docker service is saved. */
export function locationOf({compose, container = '', host, project}: DockerService): ComposeLocation {
  return {host, path: compose ?? container, project}
}
