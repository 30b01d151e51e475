import {posix} from 'node:path'
import {defined} from '../../../domain/defined.js'
import {
  storedPathOf,
  type ApplicationRecord,
  type Definition,
  type RecordedContainer,
  type RenderedService,
} from '../../platforms/docker/backup/record.js'
import {fieldsOf, listOf} from './isolated-project.js'

/**
 * A container for a restore test, described as a Compose service. The sources of its mounts are paths in the backup.
 */
export interface RecordedService extends RenderedService {
  /** The details of the container as saved in the backup. Absent if the service had no container at that time. */
  readonly container?: RecordedContainer | undefined
}

/** Returns the Docker services recorded in a backup, including containers that were started without Compose. */
export function recordedServices(record: ApplicationRecord): RecordedService[] {
  const {containers, services} = record
  const described = (services ?? []).map((service) => {
    const container = containers.find((candidate) => candidate.service === service.name)
    return {...service, container, config: container ? asStarted(service.config, container.definition) : service.config}
  })
  const others = containers
    .filter(({service}) => services === undefined || service === undefined)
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
  return [...described, ...others].map((service: RecordedService) => {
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
