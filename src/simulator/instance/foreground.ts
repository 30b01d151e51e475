import {pid} from 'node:process'
import {ResultAsync} from 'neverthrow'
import {failAsync, failure, type Failure} from '../../domain/failure.js'
import {homelab} from '../../domain/text/advice.js'
import {type InstanceRequest, prepareInstance} from './instance.js'
import {type Serving, serveInstance} from './serve-instance.js'

/**
 * Runs a named simulator in this process.
 * @returns `conflict` if it is already running
 */
export function serveHere(stateDir: string, name: string, request: InstanceRequest): ResultAsync<Serving, Failure> {
  return prepareInstance(stateDir, name, request).andThen((prepared): ResultAsync<Serving, Failure> => {
    if (prepared.kind === 'running') {
      return failAsync('conflict', `the simulator ${name} is already running`, {
        hint: homelab`simulator stop --name ${name}`,
      })
    }

    return ResultAsync.fromPromise(serveInstance(prepared.files, prepared.options, pid), (error) =>
      failure('unexpected', `cannot start the simulator ${name}: ${(error as Error).message}`),
    )
  })
}
