import {posix} from 'node:path'
import {ok, ResultAsync, safeTry} from 'neverthrow'
import * as z from 'zod/mini'
import {defined} from '../../../../domain/defined.js'
import type {Failure} from '../../../../domain/failure.js'
import {query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import {mountsOf, readApplication, readVolumes, type Application, type DockerService} from '../application.js'
import {isRunning, type Container} from '../compose/types.js'
import {blamePodman} from '../podman.js'
import {docker, inspect, readDefinitions, type Docker} from './definitions.js'
import {
  INVOCATION,
  isPlainPath,
  parseRecord,
  RECORD_FILE,
  sortedJson,
  type ApplicationRecord,
  type RecordedContainer,
  type RecordedImage,
} from './record.js'
import {renderedServices} from './rendered.js'

const BUILT_IN_NETWORKS = ['bridge', 'host', 'none']
const NETWORK_FIELDS = ['Attachable', 'Driver', 'EnableIPv4', 'EnableIPv6', 'IPAM', 'Internal', 'Labels', 'Options']

const REAL_PATHS = `for path; do printf '%s\\0' "$(readlink -m -- "$path")"; done`

/**
 * Returns the metadata file that describes a Docker service in its backup. The file is identical as long as the
 * application is unchanged. Fails with `not-found` if the application does not exist, with `refused` if the
 * metadata would be invalid, and with `not-supported` under Podman.
 */
export function describeApplication(
  service: DockerService,
  programs: Programs,
): ResultAsync<ReadonlyMap<string, string>, Failure> {
  return currentRecord(service, programs)
    .andThen((record) => {
      const text = sortedJson(record)
      // Validate the application's metadata at backup time. Otherwise a problem would go unnoticed until a restore
      // rejects it.
      return parseRecord(text).map(() => new Map([[RECORD_FILE, text]]))
    })
    .orElse((failed) => blamePodman(failed, service.host, programs))
}

/** Describes an application as it is now. Fails with `not-found` if it does not exist. */
export function currentRecord(service: DockerService, programs: Programs): ResultAsync<ApplicationRecord, Failure> {
  return new ResultAsync(readApplication(service, programs)).andThen((application) =>
    recordOf(application, service.compose, programs),
  )
}

function recordOf(
  application: Application,
  configured: string | undefined,
  programs: Programs,
): ResultAsync<ApplicationRecord, Failure> {
  const daemon = {host: application.host, programs}
  const {invocation, project, routes} = application
  return safeTry(async function* () {
    const volumes = byName(yield* await readVolumes(application, programs)).map(
      ({driver, labels, name, options, path}) => ({name, driver, labels, options, path: posix.resolve('/', path)}),
    )
    const sorted = byName(application.containers)
    const definitions = yield* readDefinitions(sorted, daemon)
    const containers: RecordedContainer[] = []
    for (const [index, container] of sorted.entries()) {
      const service = project?.services.find(({name}) => name === container.service)
      containers.push({
        name: container.name,
        ...defined({service: container.service}),
        image: {...recordImage(container), isBuilt: service?.buildPaths !== undefined},
        isRunning: isRunning(container),
        mounts: mountsOf(container, volumes),
        definition: definitions[index]!,
      })
    }

    const compose = invocation && INVOCATION.toStored({...invocation, profiles: invocation.profiles.toSorted()})
    const services = project && (await renderedServices(project, sorted, volumes))
    const paths = new Set([
      ...(configured === undefined ? [] : [configured]),
      ...(compose === undefined
        ? []
        : [compose.folder, compose.mountFolder ?? compose.folder, ...compose.files, ...compose.envFiles]),
      ...[...containers, ...(services ?? [])].flatMap(({mounts}) => mounts.map(({source}) => source)),
      ...volumes.map(({path}) => path),
    ])
    const resolved = yield* realPaths([...paths].sort(), daemon)
    const links = [...resolved]
      .map(([path, realPath]) => ({path, realPath}))
      .filter(({path, realPath}) => path !== realPath && isPlainPath(realPath))
    const networks = yield* networksOf(containers, daemon)
    const safe = routes.filter(({writer}) => writer === undefined).map(({realPath}) => realPath)
    const protectedPaths = safe.length < routes.length ? safe.filter((path) => isPlainPath(path)) : undefined
    return ok({
      version: 1 as const,
      ...defined({compose, configured, protectedPaths, services}),
      containers,
      volumes,
      networks,
      links,
    })
  })
}

/** Resolves the symbolic links in paths, which do not have to exist. Fails like `Programs.run`. */
export function realPaths(
  paths: readonly string[],
  {host, programs}: Docker,
): ResultAsync<ReadonlyMap<string, string>, Failure> {
  return query(REAL_PATHS, ['sh', ...paths], host, programs).map(
    (records) => new Map(paths.map((path, index) => [path, records[index] || path])),
  )
}

function recordImage({image: id, imageName: name, imageSource}: Container): RecordedImage {
  return {id, name, digests: [...(imageSource?.digests ?? [])], ...defined({platform: imageSource?.platform})}
}

function networksOf(
  containers: readonly RecordedContainer[],
  daemon: Docker,
): ResultAsync<ApplicationRecord['networks'], Failure> {
  return safeTry(async function* () {
    const used = new Set(containers.flatMap(({definition}) => Object.keys(definition.endpoints)))
    // Inspect only the networks that still exist, because a stopped container can refer to a deleted one.
    const existing = yield* docker(['network', 'ls', '--format', '{{.Name}}'], daemon)
    const names = existing.filter((name) => used.has(name) && !BUILT_IN_NETWORKS.includes(name)).sort()
    const networks = yield* inspect('network', names, z.looseObject({Name: z.string()}), daemon)
    return ok(
      networks.map((network) => ({
        name: network.Name,
        definition: Object.fromEntries(NETWORK_FIELDS.map((field) => [field, network[field]])),
      })),
    )
  })
}

function byName<T extends {readonly name: string}>(entries: readonly T[]): T[] {
  return [...entries].sort((a, b) => (a.name < b.name ? -1 : 1))
}
