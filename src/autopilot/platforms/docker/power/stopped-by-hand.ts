import {okAsync, ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {trimmedLines} from '../../../../domain/text/lines.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import type {Docker} from '../backup/definitions.js'
import {hostLocation, loadProjectMemory, saveProjectMemory} from '../compose/memory.js'
import type {Container} from '../compose/types.js'
import exitedContainer from '../scripts/exited-container.sh'
import findStopped from '../scripts/find-stopped.sh'

const STOPPED = shellScript([exitedContainer, findStopped])

/**
 * Returns the containers that were stopped with a command such as `docker stop`, as opposed to those that exited by
 * themselves. A Compose service counts only if all its containers do. Returns the failures of `Programs.run`.
 */
export function stoppedByHand(containers: readonly Container[], daemon: Docker): ResultAsync<Container[], Failure> {
  const {host, programs} = daemon
  const {leftStopped = []} = loadProjectMemory(hostLocation(host), programs)
  const exited = containers.filter(({status}) => status === 'exited').map(({id}) => id)
  const program = {command: 'sh', args: ['-c', STOPPED, 'sh', ...exited], host}
  const printed = exited.length === 0 ? okAsync('') : new ResultAsync(programs.run(program))
  return printed.map((text) => {
    const ids = trimmedLines(text)
    const isStopped = ({id, status}: Container): boolean => (status === 'created' ? leftStopped : ids).includes(id)
    const others = compact(containers.filter((container) => !isStopped(container)).map(({service}) => service))
    return containers.filter((container) => isStopped(container) && !others.includes(container.service ?? ''))
  })
}

/** Returns the names of the Compose services that are `stoppedByHand`. */
export function stoppedServices(
  containers: readonly Container[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<string[], Failure> {
  return stoppedByHand(containers, {host, programs}).map((stopped) => [
    ...new Set(compact(stopped.map(({service}) => service))),
  ])
}

/**
 * Lets the replacements of stopped containers count as `stoppedByHand`. To Docker, they have only never started.
 * @param all the containers of the host
 */
export function markStoppedByHand(replacements: readonly Container[], all: readonly Container[], daemon: Docker): void {
  const location = hostLocation(daemon.host)
  const {leftStopped = []} = loadProjectMemory(location, daemon.programs)
  const ids = [...leftStopped, ...replacements.map(({id}) => id)]
  const unstarted = all.filter(({id, status}) => status === 'created' && ids.includes(id))
  saveProjectMemory(location, {leftStopped: unstarted.map(({id}) => id)}, daemon.programs)
}
