import {posix} from 'node:path'
import {compact} from '../../../domain/compact.js'
import {defined} from '../../../domain/defined.js'
import {wasChangeable} from '../../platforms/docker/backup/distrust.js'
import {
  storedPathOf,
  type ApplicationRecord,
  type Definition,
  type RecordedContainer,
  type RenderedService,
} from '../../platforms/docker/backup/record.js'
import {isAwaitedJob, labeledDependencies} from '../../platforms/docker/compose/dependencies.js'
import {fieldsOf, hasRestartPolicy, listOf} from './isolated-project.js'

/**
 * A container for a restore test, described as a Compose service. The sources of its mounts are paths in the backup.
 */
export interface RecordedService extends RenderedService {
  /** The details of the container as saved in the backup. Absent if the service had no container at that time. */
  readonly container?: RecordedContainer | undefined
}

/**
 * Returns the Docker services recorded in a backup, including containers that were started without Compose. If a
 * container could change its Compose project, only the containers count.
 */
export function recordedServices(record: ApplicationRecord): RecordedService[] {
  const {containers} = record
  const services = wasChangeable(record) ? undefined : record.services
  const described = services?.map((service) => {
    const container = containers.find((candidate) => candidate.service === service.name)
    return {...service, container, config: container ? asStarted(service.config, container.definition) : service.config}
  })
  const others = containers
    .filter(({service}) => service === undefined)
    .filter(({isRunning}) => isRunning || containers.length === 1)
    .map((container) => ({
      name: container.name,
      config: configOf(container.definition),
      isJob: false,
      mounts: [],
      tmpfs: [],
      files: [],
      container,
    }))
  return [...(described ?? servicesOfContainers(containers)), ...others].map((service: RecordedService) => {
    // Prefer the container's actual mounts, as saved in the backup, to those in the Compose file. The Compose file
    // lacks anonymous volumes, and does not show how Portainer resolved relative paths.
    const mounts = new Map((service.container?.mounts ?? []).map((mount) => [mount.destination, mount]))
    for (const mount of service.mounts) {
      const destination = posix.resolve('/', mount.destination)
      const actual = mounts.get(destination)
      // If only a subpath of a volume is mounted, use the mount from the Compose file, because Docker does not report
      // the subpath.
      const isSubpath = actual?.volume !== undefined && mount.source.startsWith(`${actual.source}/`)
      if (actual === undefined || isSubpath) mounts.set(destination, {...mount, destination})
    }

    const stored = [...mounts.values()].map((mount) => ({...mount, source: storedPathOf(record, mount.source)}))
    return {...service, mounts: stored}
  })
}

/**
 * Describes the services of a Compose project by their containers: those that were running, and those that they depend
 * on. If none was running, a hook had probably stopped them all.
 */
function servicesOfContainers(containers: readonly RecordedContainer[]): RecordedService[] {
  const labelsOf = ({definition}: RecordedContainer) => fieldsOf(definition.config['Labels'])
  const byService = new Map(containers.map((container) => [container.service, container]))
  const running = containers.filter(({isRunning}) => isRunning)
  const wanted = new Set(compact((running.length > 0 ? running : containers).map(({service}) => service)))

  const services: RecordedService[] = []
  // The loop also visits the names that it adds.
  for (const name of wanted) {
    const container = byService.get(name)
    if (container === undefined) continue

    const dependencies = labeledDependencies(labelsOf(container))
    for (const dependency of Object.keys(dependencies)) wanted.add(dependency)

    const {restart, ...config} = configOf(container.definition)
    services.push({
      name,
      // Docker reports `no` also if the Compose file has no `restart`, so that value does not mark a job.
      config: {
        ...config,
        ...(hasRestartPolicy({restart}) && {restart}),
        container_name: container.name,
        depends_on: dependencies,
      },
      isJob: isAwaitedJob(name, containers.map(labelsOf)),
      ...specialMounts(container),
      files: [],
      container,
    })
  }

  return services
}

/** Returns what Docker's list of a container's mounts lacks: the subpaths of volumes, and mounts of the type tmpfs. */
function specialMounts({definition, mounts}: RecordedContainer): Pick<RenderedService, 'mounts' | 'tmpfs'> {
  const declared = listOf(definition.hostConfig['Mounts']).map((mount) => fieldsOf(mount))
  const subpaths = mounts.map((mount) => {
    const options = declared.find(({Target}) => Target === mount.destination)?.['VolumeOptions']
    const subpath = fieldsOf(options)['Subpath']
    return typeof subpath === 'string' && {...mount, source: posix.resolve(mount.source, subpath)}
  })
  const tmpfs = declared.filter(({Type}) => Type === 'tmpfs').map(({Target}) => String(Target))
  return {mounts: compact(subpaths), tmpfs}
}

/**
 * Overrides the settings in a Compose file with those that the container was actually running with, as an in-place
 * restore does. They can differ if variables came from a shell, or if the file was edited after the container started.
 */
function asStarted(declared: RenderedService['config'], definition: Definition): RenderedService['config'] {
  const actual = configOf(definition)
  const keys = ['command', 'entrypoint', 'user', 'working_dir'].filter((key) => Boolean(declared[key]))
  const {test} = fieldsOf(actual['healthcheck'])
  const healthcheck = fieldsOf(declared['healthcheck'])
  return {
    ...declared,
    ...Object.fromEntries(keys.map((key) => [key, actual[key]])),
    ...(Boolean(healthcheck['test'] && test) && {healthcheck: {...healthcheck, test}}),
    environment: actual['environment'],
  }
}

/** Translates the Engine API's definition of a container into the keys of a Compose service. */
function configOf({config, endpoints, hostConfig: host}: Definition): Record<string, unknown> {
  const variables = listOf(config['Env']).flatMap((entry) => {
    const [, name, value] = /^([^=]+)=(.*)$/s.exec(String(entry)) ?? []
    return name === undefined ? [] : [[name, value]]
  })
  const ports = Object.entries(fieldsOf(host['PortBindings'])).flatMap(([port, bindings]) =>
    listOf(bindings).map((binding) => `${Number(fieldsOf(binding)['HostPort']) || Number.parseInt(port, 10)}:${port}`),
  )
  const networks = Object.entries(endpoints).map(([name, {Aliases: aliases}]) => [name, {aliases}])
  const fields = {
    cap_add: host['CapAdd'],
    cap_drop: host['CapDrop'],
    command: config['Cmd'],
    cpus: Number(host['NanoCpus']) / 1e9,
    devices: listOf(host['Devices']).length > 0,
    entrypoint: config['Entrypoint'],
    environment: Object.fromEntries(variables) as object,
    gpus: listOf(host['DeviceRequests']).length > 0,
    group_add: host['GroupAdd'],
    healthcheck: healthcheckOf(fieldsOf(config['Healthcheck'])),
    hostname: config['Hostname'],
    init: host['Init'],
    ipc: host['IpcMode'],
    mem_limit: host['Memory'],
    network_mode: host['NetworkMode'],
    networks: Object.fromEntries(networks) as object,
    pid: host['PidMode'],
    pids_limit: host['PidsLimit'],
    ports,
    privileged: host['Privileged'],
    read_only: host['ReadonlyRootfs'],
    restart: fieldsOf(host['RestartPolicy'])['Name'],
    security_opt: host['SecurityOpt'],
    shm_size: host['ShmSize'],
    stdin_open: config['OpenStdin'],
    tmpfs: Object.entries(fieldsOf(host['Tmpfs'])).map(([path, options]) => `${path}:${String(options)}`),
    tty: config['Tty'],
    user: config['User'],
    working_dir: config['WorkingDir'],
  }
  // Drop unset fields. Docker's API reports them as null, 0, false or an empty string.
  return Object.fromEntries(Object.entries(fields).filter(([, value]) => Boolean(value)))
}

function healthcheckOf(check: Readonly<Record<string, unknown>>): object | undefined {
  if (listOf(check['Test']).length === 0) return undefined

  const duration = (nanoseconds: unknown) => (nanoseconds ? `${Math.ceil(Number(nanoseconds) / 1e6)}ms` : undefined)
  return defined({
    test: check['Test'],
    interval: duration(check['Interval']),
    timeout: duration(check['Timeout']),
    start_period: duration(check['StartPeriod']),
    retries: check['Retries'],
  })
}
