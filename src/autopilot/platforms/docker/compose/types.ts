import {posix} from 'node:path'
import {compact} from '../../../../domain/compact.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {KEPT_IMAGES} from '../../../core/settings/update.js'
import type {ImageSource} from '../image-identity.js'

/** A service of a Compose project. */
export interface ComposeService {
  readonly name: string
  /** Name of the image in the Compose file; undefined if it is built locally. */
  readonly image?: string
  /** Platform of the image if it differs from that of the host, e.g. `linux/arm64`. */
  readonly platform?: string
  /** Set if Compose can build this service's image: the build contexts and the Dockerfile, if they are on the host. */
  readonly buildPaths?: readonly string[]
  /** True for containers that run once before others start, e.g. to prepare a database. */
  readonly isJob: boolean
  /** True if the service may never have been started, because it belongs to a Compose profile or `isScaledToZero`. */
  readonly isOptional: boolean
  /** Set if `replicas: 0` or `scale: 0` turns the service off. */
  readonly isScaledToZero?: true
  /** Paths on the host that are mounted in the container. */
  readonly binds: readonly string[]
  /** Names of the mounted volumes. */
  readonly volumes: readonly string[]
  /** Maps each mount point in the container to its host path or volume name. */
  readonly mounts?: ReadonlyMap<string, string>
  readonly hasVolumesFrom?: boolean
  /** Maps the name of each network to the service's fixed IPv4 address in it, or to an empty text. */
  readonly networks?: ReadonlyMap<string, string>
  /**
   * The service's environment variables, which may contain secrets. A value is null if Compose would take it from the
   * shell.
   */
  readonly environment?: ReadonlyMap<string, string | null>
  /** The variables from which Compose fills its secrets and configs. */
  readonly fileVariables?: readonly string[]
  /** All keys of the service, as `docker compose config` prints them. They may contain secrets. */
  readonly printed?: ReadonlyMap<string, unknown>
}

/** The options with which a Compose project is started. All paths are absolute paths on its host. */
export interface ComposeInvocation {
  /** The name of the Compose project, passed as `--project-name`. */
  readonly name: string
  /** The folder of the Compose project, passed as `--project-directory`. */
  readonly folder: string
  /** The Compose files, passed as `--file` in this order. If empty, Compose finds the files in `folder`. */
  readonly files: readonly string[]
  /** The env files, passed as `--env-file` in this order. If empty, Compose reads `.env`. */
  readonly envFiles: readonly string[]
  /** The enabled Compose profiles, each passed as `--profile`. */
  readonly profiles: readonly string[]
  /** The base folder for relative bind mounts, if it differs from the project folder, as for Portainer stacks. */
  readonly mountFolder?: string | undefined
}

/** Identifies a Compose project by its host, and by the path of its folder or Compose file. */
export interface ComposeLocation {
  readonly path: string
  readonly host?: RemoteHost | undefined
  /** Name of the Compose project. Needed if several projects were started from `path`. */
  readonly project?: string | undefined
  /**
   * Explicit Compose options for reading the project. If set, they are used instead of the options in the container
   * labels.
   */
  readonly invocation?: ComposeInvocation | undefined
}

interface Mount {
  /** The mount type: `bind`, `volume` or `tmpfs`. */
  readonly type: string
  /** Name of the mounted Docker volume. Absent for other mount types. */
  readonly volume?: string
  /** The mount's source path on the host. */
  readonly source: string
  /** The mount point inside the container. */
  readonly destination: string
  readonly isReadOnly: boolean
}

export interface Container {
  readonly id: string
  readonly name: string
  /** The name of the container's Compose service. Absent if Compose did not create the container. */
  readonly service?: string
  /** Name of the Compose project that the container belongs to. */
  readonly project?: string
  /** ID of the container's image. */
  readonly image: string
  /** Absent if the image has been deleted. */
  readonly imageSource?: ImageSource
  /** True if `image` is an identical rebuild, which has replaced the image that the container was created from. */
  readonly isImageRebuilt?: boolean
  /** The image as it was named when the container was created, e.g. `postgres:16`. */
  readonly imageName: string
  readonly status: string
  readonly health?: string
  /** The `start_period` of its Docker health check, and the most time from one result to the next. */
  readonly healthTimes?: {readonly startPeriodMs: number; readonly checkMs: number}
  /** How often Docker has restarted the container since someone started it. */
  readonly restartCount?: number
  readonly exitCode: number
  /** True if the container has a restart policy, so that Docker restarts it when it exits. */
  readonly restarts: boolean
  /** Docker's restart policy, such as `on-failure`. */
  readonly restartPolicy?: string
  /** True for a one-off container, such as a database migration, that has exited with code 0. See `finishedJobs`. */
  readonly isFinishedJob?: boolean
  /** Set for a job that has ended with code 0, and waits for its restart policy to run it again. */
  readonly isRepeatingJob?: true
  /** True if Docker deletes the container when it exits (`--rm`). */
  readonly isAutoRemoved?: boolean
  /** When the container last started. A change means that it was restarted. */
  readonly startedAt: string
  /** The IDs or names of the containers whose network, processes or shared memory this one uses, such as a VPN client. */
  readonly providers?: readonly string[]
  readonly mounts: readonly Mount[]
  /** The labels that were set when the container was created, without those inherited from its image. */
  readonly labels: Readonly<Record<string, string>>
}

/** True if a container is running, or is about to run again. */
export function isRunning({status}: Container): boolean {
  return ['paused', 'restarting', 'running'].includes(status)
}

/** One mount of a Compose service's container. */
export interface ServiceMount {
  readonly service: string
  readonly destination: string
  /** The source of the mount: a path on the host, or the name of a Docker volume. */
  readonly source: string
}

export function serviceMounts(containers: readonly Container[]): ServiceMount[] {
  return containers.flatMap(({mounts, service}) => {
    if (service === undefined) return []

    return mounts
      .filter(({type}) => type === 'bind' || type === 'volume')
      .map(({destination, source, volume}) => ({
        service,
        destination: posix.resolve('/', destination),
        source: volume ?? posix.resolve('/', source),
      }))
  })
}

/** Name prefix of the temporary Compose projects that restore tests create. */
export const TEST_PROJECT = 'homelab-test-'
/** The label of the containers of a restore test. Its value is the folder with their restored files. */
export const TEST_LABEL = 'homelab.test'

export interface ContainerProblem {
  readonly text: string
  /** `starting` and `restarting` containers may still become healthy; `failed` ones will not. */
  readonly state: 'failed' | 'restarting' | 'starting'
  /** Set for a container that was created, but never started. */
  readonly isUnstarted?: true
  /** Set for a container that has exited. */
  readonly exitCode?: number | undefined
}

export type ExpectedService = Pick<ComposeService, 'isJob' | 'isOptional' | 'isScaledToZero' | 'name'>

/** Returns the health problems of a Compose project, such as missing or stopped containers. */
export function containerProblems(
  services: readonly ExpectedService[],
  containers: readonly Container[],
): ContainerProblem[] {
  const wanted = services.filter(({isScaledToZero}) => !isScaledToZero)
  if (wanted.length === 0 && services.length > 0) return []
  if (containers.length === 0) return [{text: 'the project is down: it has no containers', state: 'failed'}]

  const problems = wanted.flatMap((service): ContainerProblem[] => {
    const own = containers.filter((container) => container.service === service.name)
    if (own.length === 0) return service.isOptional ? [] : [{text: `${service.name} has no container`, state: 'failed'}]
    return compact(own.map((container) => problemOf(service, container)))
  })
  const hasExited = problems.length === 0 && containers.every(({status}) => status === 'exited')
  return hasExited ? [{text: 'the project is down: all of its containers have exited', state: 'failed'}] : problems
}

/**
 * Returns the problems of containers that have no Compose file. Each container is expected to be running, unless it is
 * a finished job.
 */
export function problemsWithoutProject(containers: readonly Container[]): ContainerProblem[] {
  return containerProblems(
    containers.map(({name}) => ({name, isJob: false, isOptional: false})),
    containers.map((container) => ({...container, service: container.name})),
  )
}

function problemOf({isJob, isOptional, name}: ExpectedService, container: Container): ContainerProblem | undefined {
  const {exitCode, health, restarts, status} = container
  switch (status) {
    case 'running':
      if (health === 'unhealthy') return {text: `${name} is unhealthy`, state: 'failed'}
      return health === 'starting' ? {text: `${name} is still starting`, state: 'starting'} : undefined
    case 'created':
      return {text: `${name} was not started`, state: 'failed', isUnstarted: true}
    case 'restarting':
      if (container.isRepeatingJob) return undefined
      return {text: `${name} keeps restarting, with exit code ${exitCode}`, state: 'restarting', exitCode}
    case 'exited':
      if ((isJob || isOptional || container.isFinishedJob === true) && exitCode === 0) return undefined
      return {text: `${name} exited with code ${exitCode}`, state: restarts ? 'restarting' : 'failed', exitCode}
    default:
      return {text: `${name} is ${status}`, state: 'failed'}
  }
}

/** Returns the local tag for a newly pulled Docker image, e.g. `homelab-new/postgres:16` for `postgres:16`. */
export function newImageMark(image: string): string {
  const at = image.lastIndexOf('/') + 1
  // Replace the colon before a registry port, because Docker would read it as the start of the tag.
  return `homelab-new/${image.slice(0, at).toLowerCase().replaceAll(':', '__')}${image.slice(at)}`
}

/**
 * Returns the local Docker image name under which a service's images from before an update are kept. Each image's tag
 * is the run ID.
 */
export function keptImages(service: string): string {
  return KEPT_IMAGES + nameComponent(service)
}

/**
 * Returns `homelab-waiting/SERVICE`. Pulled Docker images are kept under this name until they are old enough to install
 * (`min_age`).
 */
export function waitingImages(service: string): string {
  return `homelab-waiting/${nameComponent(service)}`
}

export function keptImageMark(service: string, container: string, run: string): string {
  return `${keptImages(service)}/${nameComponent(container)}:${run}`
}

/** Encodes a service name as part of a Docker image name, which allows fewer characters. */
function nameComponent(name: string): string {
  return /^[a-z\d]+(?:(?:[._]|__|-+)[a-z\d]+)*$/.test(name)
    ? name
    : `x--${Array.from(new TextEncoder().encode(name), (byte) => byte.toString(16)).join('')}`
}

/** Host system folders, whose contents are never container data. `/var/run` is a link to `/run`. */
const SYSTEM_FOLDERS = ['/dev', '/proc', '/run', '/sys', '/var/run', '/lib/modules', '/usr/lib/modules']
/** Paths that containers mount to monitor the host, or to use its time zone. */
const SYSTEM_PATHS = [
  '/',
  '/etc/localtime',
  '/etc/timezone',
  '/var/lib/docker',
  '/var/lib/docker/containers',
  '/var/lib/docker/volumes',
  // Unraid mounts this script into containers that use Tailscale, as their entrypoint. It is not container data, so it
  // does not matter if it is missing.
  '/usr/local/share/docker/tailscale_container_hook',
]

/** True if a mounted path belongs to the host system, and contains no data of the container. */
export function isSystemPath(path: string): boolean {
  // /run/media can hold real data, because desktop systems mount USB disks there.
  if (isWithin(path, '/run/media')) return false
  return SYSTEM_PATHS.includes(path) || SYSTEM_FOLDERS.some((folder) => isWithin(path, folder))
}
