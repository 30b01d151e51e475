import {okAsync, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Container} from './compose/types.js'
import exitedContainer from './scripts/exited-container.sh'
import findOneShots from './scripts/find-one-shots.sh'

const ONE_SHOTS = shellScript([exitedContainer, findOneShots])

/**
 * Returns the IDs of containers that are finished one-off jobs, as opposed to stopped servers. Returns the failures of
 * `Programs.run`. A job:
 * - exited by itself with code 0 within an hour,
 * - publishes no port, and
 * - does not run the default command of a server image (one that exposes a port).
 */
export function finishedJobs(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  const ids = containers
    .filter(({exitCode, status}) => status === 'exited' && exitCode === 0)
    .filter(({restartPolicy, restarts}) => !restarts || restartPolicy === 'on-failure')
    .map(({id}) => id)
  if (ids.length === 0) return okAsync([])
  return new ResultAsync(programs.run({command: 'sh', args: ['-c', ONE_SHOTS, 'sh', ...ids], host})).map(trimmedLines)
}
