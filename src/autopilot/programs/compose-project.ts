/** A service of a Compose project. */
export interface ComposeService {
  readonly name: string
  /** Name of the image in the Compose file; undefined if it is built locally. */
  readonly image?: string
  /** Platform of the image if it differs from that of the host, e.g. `linux/arm64`. */
  readonly platform?: string
  /** True for containers that run once before others start, e.g. to prepare a database. */
  readonly isJob: boolean
  /** True if the service belongs to a profile, so it may never have been started. */
  readonly isOptional: boolean
  /** Paths on the host that are mounted in the container. */
  readonly binds: readonly string[]
  /** Names of the mounted volumes. */
  readonly volumes: readonly string[]
}

export interface Container {
  /** Name of the service in the Compose project. */
  readonly service: string
  /** Id of the image that the container was created from. */
  readonly image: string
  readonly status: string
  readonly health?: string
  readonly exitCode: number
  /** True if Docker restarts the container after it has ended. */
  readonly restarts: boolean
  /** Time of the last start. It tells whether the container was restarted. */
  readonly startedAt: string
  /** Names of the volumes that it uses, also of those that the Compose file doesn't name. */
  readonly volumes?: readonly string[]
  /** The same for paths on the host. */
  readonly binds?: readonly string[]
  /** The Compose files with which it was started. */
  readonly files?: readonly string[]
}

export interface ContainerProblem {
  readonly text: string
  /** Containers in the state `starting` or `restarting` may still begin to work. */
  readonly state: 'failed' | 'restarting' | 'starting'
}

/** Returns the problems of the containers of a project. */
export function containerProblems(
  services: readonly ComposeService[],
  containers: readonly Container[],
): ContainerProblem[] {
  if (containers.length === 0) return [{text: 'the project is down: it has no containers', state: 'failed'}]
  return services.flatMap((service) => {
    const own = containers.filter((container) => container.service === service.name)
    if (own.length === 0) return service.isOptional ? [] : [{text: `${service.name} has no container`, state: 'failed'}]
    return own.flatMap((container) => problemOf(service, container) ?? [])
  })
}

function problemOf({isJob, isOptional, name}: ComposeService, container: Container): ContainerProblem | undefined {
  const {exitCode, health, restarts, status} = container
  switch (status) {
    case 'running': {
      if (health === 'unhealthy') return {text: `${name} is unhealthy`, state: 'failed'}
      return health === 'starting' ? {text: `${name} is still starting`, state: 'starting'} : undefined
    }

    case 'created': {
      return {text: `${name} was not started`, state: 'failed'}
    }

    case 'restarting': {
      return {text: `${name} ends again and again, with exit code ${exitCode}`, state: 'restarting'}
    }

    case 'exited': {
      if ((isJob || isOptional) && exitCode === 0) return undefined
      return {text: `${name} has ended with exit code ${exitCode}`, state: restarts ? 'restarting' : 'failed'}
    }

    default: {
      return {text: `${name} is ${status}`, state: 'failed'}
    }
  }
}

/** Returns a local name for the newest image that was pulled under a name. */
export function newImageMark(image: string): string {
  const at = image.lastIndexOf('/') + 1
  // The colon of a port is replaced, because it would end the name of the image.
  return `homelab-new/${image.slice(0, at).toLowerCase().replaceAll(':', '__')}${image.slice(at)}`
}

/** Returns the local name for the images that a service used before its updates. The id of the run is their tag. */
export function keptImages(service: string): string {
  return `homelab-kept/${nameComponent(service)}`
}

export function keptImageMark(service: string, container: string, run: string): string {
  return `${keptImages(service)}/${nameComponent(container)}:${run}`
}

/** Replaces characters that are valid in names of services, but not in those of images. */
function nameComponent(name: string): string {
  return /^[a-z\d]+(?:(?:[._]|__|-+)[a-z\d]+)*$/.test(name)
    ? name
    : `x--${Array.from(new TextEncoder().encode(name), (byte) => byte.toString(16)).join('')}`
}

/** Folders whose contents belong to the system. `/var/run` is a link to `/run`. */
const SYSTEM_FOLDERS = ['/dev', '/proc', '/run', '/sys', '/var/run', '/lib/modules', '/usr/lib/modules']
/** Paths that containers mount to monitor the host, or to use its time zone. */
const SYSTEM_PATHS = [
  '/',
  '/etc/localtime',
  '/etc/timezone',
  '/var/lib/docker',
  '/var/lib/docker/containers',
  '/var/lib/docker/volumes',
]

/** True if a mounted path belongs to the host system, and contains no data of the container. */
export function isSystemPath(path: string): boolean {
  // Desktops mount USB disks there.
  if (isWithin(path, '/run/media')) return false
  return SYSTEM_PATHS.includes(path) || SYSTEM_FOLDERS.some((folder) => isWithin(path, folder))
}

/** Removes paths that are inside other ones. */
export function outermost(paths: readonly string[]): string[] {
  const all = [...new Set(paths)]
  return all.filter((path) => !all.some((other) => other !== path && isWithin(path, other)))
}

export function isWithin(path: string, folder: string): boolean {
  return path.startsWith(folder) && (path.length === folder.length || folder === '/' || path[folder.length] === '/')
}
