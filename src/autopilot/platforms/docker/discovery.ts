import {posix} from 'node:path'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {projectNameOf} from './compose/command.js'
import {labeledInvocations} from './compose/invocations.js'
import {isSystemPath, TEST_PROJECT, type Container} from './compose/types.js'
import {LABEL, listContainers} from './containers.js'

/** A Compose project or a single container on a host. */
export interface DiscoveredApplication {
  /** Suggested service name for the application. */
  readonly name: string
  readonly settings: {readonly compose: string; readonly project?: string} | {readonly container: string}
  readonly containers: readonly Container[]
}

/**
 * Returns the Compose projects and standalone containers on a Docker host, sorted by name. Fails like `listContainers`.
 */
export function discoverApplications(
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<DiscoveredApplication[], Failure> {
  return safeTry(async function* () {
    const all = yield* await listContainers([], host, programs)
    const labeled = yield* labeledInvocations(all, host, programs)
    const projects = labeled
      .map(({invocation}) => invocation)
      .filter(({name}, index, others) => others.findIndex((other) => other.name === name) === index)
      .filter(({name}) => !name.startsWith(TEST_PROJECT))

    const ofProjects = projects.map(({folder, mountFolder, name}) => {
      const isShared = projects.some((other) => other.name !== name && other.folder === folder)
      // Use the project name if the folder name is unhelpful: Portainer names a stack's folder after a number.
      const hasOwnName = isShared || mountFolder !== undefined || /^\d*$/.test(posix.basename(folder))
      return {
        name: hasOwnName ? name : posix.basename(folder),
        settings: {
          compose: folder,
          ...((isShared || name !== projectNameOf(posix.basename(folder))) && {project: name}),
        },
        containers: all.filter(({project}) => project === name),
      }
    })
    const ofContainers = all
      .filter(({project}) => !labeled.some(({invocation}) => invocation.name === project))
      .filter((container) => !isTemporary(container) && !isAutopilot(container))
      .filter((container) => container.status === 'running' || hasData(container))
      .map((container) => ({name: container.name, settings: {container: container.name}, containers: [container]}))
    const byName = (a: DiscoveredApplication, b: DiscoveredApplication): number => (a.name < b.name ? -1 : 1)
    return ok([...ofProjects.sort(byName), ...ofContainers.sort(byName)])
  })
}

/** Fails with `permission` if a host has Docker, and it refuses the login's user. */
export async function checkDockerAccess(
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<Result<void, Failure>> {
  const listed = await programs.run({command: 'docker', args: ['ps', '--quiet'], host})
  return listed.isErr() && listed.error.kind === 'permission' ? err(listed.error) : ok()
}

/** True if a Docker container stores data: it has a volume, or a bind mount of anything other than a system path. */
export function hasData({mounts}: Pick<Container, 'mounts'>): boolean {
  return mounts.some(({source, type}) => type === 'volume' || (type === 'bind' && !isSystemPath(source)))
}

/** True if a Docker container is temporary: a one-off job, or a container that buildx, Swarm or Kubernetes manages. */
function isTemporary({isAutoRemoved, isFinishedJob, labels, name}: Container): boolean {
  const isScheduled = 'com.docker.swarm.task.id' in labels || 'io.kubernetes.pod.name' in labels
  const isJob = isFinishedJob === true || labels[`${LABEL}.oneoff`] === 'True'
  return isAutoRemoved === true || isJob || isScheduled || name.startsWith('buildx_buildkit_')
}

function isAutopilot({imageName, labels}: Container): boolean {
  return 'homelab.scratch' in labels || /(?:^|\/)homelab(?:[:@]|$)/.test(imageName)
}
