/** The one way to stop and start containers, for backups, restores, updates and `autopilot stop`. */

import {err, ok, okAsync, ResultAsync, safeTry, type Result} from 'neverthrow'
import {fail, failure, type Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {prose} from '../../../../domain/text/advice.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Docker} from '../backup/definitions.js'
import {isRunning, type Container} from '../compose/types.js'
import {inspectContainers, runDocker} from '../containers.js'
import {isThisContainer} from '../this-container.js'
import {hasRunningProviders, startOrder, strandedUsers, withUsers} from './providers.js'
import stopStart from './stop-start.sh'

/** A management container may restart the others while they are being stopped. */
const STOP_ATTEMPTS = 3

/** Which containers to stop or start, in the form that `containerFunctions` takes. */
export interface ContainerOrder {
  /** The arguments of the functions: groups of IDs, with providers first. */
  readonly groups: readonly string[]
  /** The IDs of the containers to pause again after their start. */
  readonly paused: readonly string[]
}

/** @param containers newest first, in the state to which a start returns them */
export function orderOf(containers: readonly Container[]): ContainerOrder {
  return {
    groups: startOrder(containers).map((group) => group.map(({id}) => id).join(' ')),
    paused: containers.filter(({status}) => status === 'paused').map(({id}) => id),
  }
}

/**
 * Returns the shell functions `stop_containers` and `start_containers`, for a script that must outlive the autopilot.
 * @param stopSeconds how long a container may take to shut down. Default: its own setting.
 */
export function containerFunctions(paused: readonly string[], stopSeconds?: number): string {
  return shellScript([stopStart], {PAUSED_IDS: paused.join(' '), STOP_SECONDS: stopSeconds ?? ''})
}

/** Returns all containers of a host, newest first. Fails like `inspectContainers`. */
export function hostContainers({host, programs}: Docker): ResultAsync<Container[], Failure> {
  return new ResultAsync(inspectContainers([], host, programs))
}

/** Returns the containers that a stop of `chosen` includes: those that run, with their running users. */
export function affectedByStop(chosen: readonly Container[], all: readonly Container[]): Container[] {
  const running = chosen.filter((container) => isRunning(container))
  return withUsers(running, all).filter((container) => isRunning(container))
}

/** Returns a `conflict` if a stop of `chosen` includes a user that would not come back. */
export function stopObstacle(
  chosen: readonly Container[],
  all: readonly Container[],
  {host}: Pick<Docker, 'host'>,
): Failure | undefined {
  const affected = affectedByStop(chosen, all)
  const users = affected.filter(({id}) => !chosen.some((container) => container.id === id))
  const name = users.find(({isAutoRemoved}) => isAutoRemoved === true)?.name
  if (name !== undefined) {
    return failure(
      'conflict',
      `${name} uses the network of a container to stop, and would be deleted because of --rm`,
      {
        hint: prose`Stop it yourself, and try again: ${runOnHost(host)`docker stop ${name}`}`,
      },
    )
  }

  if (users.length === 0 || !affected.some(({id}) => isThisContainer(id))) return undefined
  return failure('conflict', 'the autopilot itself uses the network of a container to stop', {
    hint: 'Give the container of the autopilot a network of its own',
  })
}

/**
 * Stops the members of an application, after the containers that use their network. Fails with `conflict` if they keep
 * starting, or for a `stopObstacle`. Also returns the failures of `Programs.run`.
 * @param beforeStop gets the containers that run, before the first is stopped
 */
export function stopContainers(
  isMember: (container: Container) => boolean,
  daemon: Docker,
  beforeStop: (running: readonly Container[]) => void = () => undefined,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    let stopped: Result<unknown, Failure> = ok()
    for (let attempt = 0; ; attempt++) {
      const all = yield* hostContainers(daemon)
      const members = all.filter((container) => isMember(container))
      const running = affectedByStop(members, all)
      // A stop may fail although it has worked, because Docker deletes a container with --rm at once.
      if (running.length === 0) return ok()

      yield* stopped
      if (attempt === STOP_ATTEMPTS) {
        return fail('conflict', 'the containers keep starting again after they are stopped', {
          hint: 'Stop the program that restarts the containers, such as a systemd unit, then run the same command again',
        })
      }

      const obstacle = stopObstacle(members, all, daemon)
      if (obstacle !== undefined) return err(obstacle)
      if (attempt === 0) beforeStop(running)

      stopped = await run('stop_containers', running, daemon)
    }
  })
}

/**
 * Starts containers, providers first, and pauses those again that are given as paused. One that does not start keeps
 * no other from starting. Fails like `Programs.run`.
 */
export function startContainers(containers: readonly Container[], daemon: Docker): ResultAsync<unknown, Failure> {
  return run('start_containers', containers, daemon)
}

/**
 * Starts the containers of other applications that were stopped with their provider, unless that is still stopped.
 * Fails like `Programs.run`.
 * @param users as they were before the stop. Each is found by its name, because it may have been recreated.
 */
export function resumeUsers(users: readonly Container[], daemon: Docker): ResultAsync<unknown, Failure> {
  if (users.length === 0) return okAsync()

  return hostContainers(daemon).andThen((all) => {
    const expected = all.map((container) => {
      const before = isRunning(container) ? undefined : users.find(({name}) => name === container.name)
      if (before === undefined) return container
      return {...container, status: before.status === 'paused' ? 'paused' : 'running'}
    })
    const stopped = expected.filter((container) => !all.includes(container))
    const unprovided = stopped.filter((user) => !hasRunningProviders(user, expected))
    const blocked = withUsers(unprovided, stopped)
    const ready = stopped.filter((user) => !blocked.includes(user))
    return startContainers(ready, daemon)
  })
}

/**
 * Waits for the end of an interrupted stop. Until then, a container counts as running, and a start has no effect. Fails
 * like `Programs.run`.
 */
export function finishStop(containers: readonly Container[], daemon: Docker): ResultAsync<unknown, Failure> {
  return run('stop_containers', containers, daemon)
}

/**
 * Restarts the running containers that are cut off, because a member of an application has started after them. Fails
 * like `stopContainers`.
 */
export function reconnectUsers(
  isMember: (container: Container) => boolean,
  daemon: Docker,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const all = yield* hostContainers(daemon)
    const members = all.filter((container) => isMember(container))
    const stranded = strandedUsers(members, all).filter(
      (user) => user.isAutoRemoved !== true && stopObstacle([user], all, daemon) === undefined,
    )
    const affected = affectedByStop(stranded, all)
    if (affected.some(({id}) => isThisContainer(id))) return ok()

    const stopped = await run('stop_containers', affected, daemon)
    yield* startContainers(affected, daemon)
    return stopped.map(() => undefined)
  })
}

function run(
  action: 'start_containers' | 'stop_containers',
  containers: readonly Container[],
  {host, programs}: Docker,
): ResultAsync<unknown, Failure> {
  if (containers.length === 0) return okAsync()

  const {groups, paused} = orderOf(containers)
  return new ResultAsync(runDocker(`${containerFunctions(paused)}\n${action} "$@"`, groups, host, programs))
}
