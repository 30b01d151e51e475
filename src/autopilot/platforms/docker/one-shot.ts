import {okAsync, ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {Container} from './compose/types.js'
import exitedContainer from './scripts/exited-container.sh'
import findOneShots from './scripts/find-one-shots.sh'
import findStopped from './scripts/find-stopped.sh'

const STOPPED = shellScript([exitedContainer, findStopped])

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

/**
 * Returns the Compose services whose containers were all stopped with a command such as `docker stop`, as opposed to
 * those that exited by themselves. Returns the failures of `Programs.run`.
 */
export function stoppedServices(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  const exited = containers.filter(({status}) => status === 'exited').map(({id}) => id)
  if (exited.length === 0) return okAsync([])
  return new ResultAsync(programs.run({command: 'sh', args: ['-c', STOPPED, 'sh', ...exited], host})).map((text) => {
    const ids = trimmedLines(text)
    const names = [...new Set(compact(containers.map(({service}) => service)))]
    return names.filter((name) => containers.every(({id, service}) => service !== name || ids.includes(id)))
  })
}
