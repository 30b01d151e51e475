import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import type {Container} from '../compose/types.js'
import {membersOf, retryInDependencyOrder} from './create.js'
import {docker, type Docker} from './definitions.js'
import {isRunning} from './describe.js'
import type {ApplicationRecord} from './record.js'

/**
 * Stops an application's containers. Fails with `conflict` if they keep starting.
 * @param stopped collects the containers that ran, also if stopping them fails halfway
 */
export function stopContainers(
  record: ApplicationRecord,
  daemon: Docker,
  stopped: Container[],
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    // Stop the containers repeatedly, because a management container may restart the others while they are being
    // stopped.
    for (let attempt = 0; attempt < 3; attempt++) {
      const running = (yield* membersOf(record, daemon)).filter((container) => isRunning(container))
      if (running.length === 0) return ok()
      if (attempt === 0) stopped.push(...running)

      yield* docker(['stop', ...running.map(({id}) => id)], daemon)
    }

    return fail('conflict', 'the containers keep starting again after they are stopped for the restore', {
      hint: 'Stop the program that restarts the containers, such as a systemd unit, then run the same command again',
    })
  })
}

/** Returns the containers from `stopContainers` to their earlier state, oldest first. Fails like `Programs.run`. */
export function resumeContainers(containers: readonly Container[], daemon: Docker): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    // After an interrupted stop, a container may still be shutting down, and `docker start` would have no effect.
    for (const {id} of containers) ignoreFailure(await docker(['stop', id], daemon), 'the start reports what matters')

    yield* retryInDependencyOrder(containers.toReversed(), ({id}) => docker(['start', id], daemon))
    for (const {id, status} of containers) if (status === 'paused') yield* docker(['pause', id], daemon)
    return ok()
  })
}
