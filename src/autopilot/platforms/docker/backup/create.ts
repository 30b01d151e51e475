import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {prose, type Prose} from '../../../../domain/text/advice.js'
import {isSubnetInUse} from '../../../core/programs/docker-messages.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {Container} from '../compose/types.js'
import {LABEL, listContainers} from '../containers.js'
import {isTag} from '../image-identity.js'
import {namesOnHost} from '../image-names.js'
import {ImageStore} from '../updates/image-store.js'
import {docker, readDefinitions, type Docker} from './definitions.js'
import {post} from './engine-api.js'
import type {HostVolume} from './host.js'
import {findImage} from './images.js'
import {sortedJson, type ApplicationRecord, type Definition, type RecordedContainer} from './record.js'
import {replacedSuffix} from './set-aside.js'

/**
 * Creates any of an application's Docker volumes and networks that are missing on the host. Passes on the failures of
 * Docker API requests (`post`) and commands (`docker`).
 */
export function createResources(
  {networks}: ApplicationRecord,
  volumes: readonly HostVolume[],
  daemon: Docker,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    for (const {driver, exists, labels, name, options} of volumes) {
      const volume = {Name: name, Driver: driver, DriverOpts: options, Labels: labels}
      if (!exists) yield* post('/volumes/create', volume, `create the volume ${name}`, daemon)
    }

    const existing = yield* docker(['network', 'ls', '--format', '{{.Name}}'], daemon)
    for (const {definition, name} of networks.filter((network) => !existing.includes(network.name))) {
      const create = (overrides: object): ResultAsync<void, Failure> =>
        post('/networks/create', {...definition, ...overrides, Name: name}, `create the network ${name}`, daemon)
      // If the network's original subnet is already in use on this host, let Docker choose another one.
      yield* create({}).orElse((failed) => (isSubnetInUse(failed) ? create({IPAM: null}) : err(failed)))
    }

    return ok()
  })
}

/** True if a container on the host belongs to the backed-up application, even if it was created after the backup. */
export function isMember({compose, containers}: ApplicationRecord, {name, project}: Container): boolean {
  return compose === undefined ? containers.some((recorded) => recorded.name === name) : project === compose.name
}

/** Returns the containers that an application has on a host now. Fails like `Programs.run`. */
export function membersOf(record: ApplicationRecord, {host, programs}: Docker): ResultAsync<Container[], Failure> {
  const filters = record.compose === undefined ? [] : [`label=${LABEL}.project=${record.compose.name}`]
  const listed = new ResultAsync(listContainers(filters, host, programs))
  return listed.map((containers) => containers.filter((container) => isMember(record, container)))
}

/**
 * Recreates an application's containers as the backup recorded them, without starting them. Does not use Compose, which
 * could pick different images, volumes or variables. Returns warnings, or the failure of a Docker call.
 * @param images maps each image ID in the backup to the ID on this host
 */
export function recreateContainers(
  record: ApplicationRecord,
  images: ReadonlyMap<string, string>,
  daemon: Docker,
): ResultAsync<Prose[], Failure> {
  return safeTry(async function* () {
    const warnings: Prose[] = []
    const members = yield* membersOf(record, daemon)
    const outdated = yield* outdatedContainers(members, record, images, daemon)
    for (const container of outdated) warnings.push(...(yield* discard(container, record, daemon)))

    const present = members.filter((container) => !outdated.includes(container))
    const names = yield* imageNames(record, images, daemon)
    const tags = record.containers.map(({image}, index) => [names[index]!, images.get(image.id)!] as const)
    yield* new ImageStore(daemon.host, daemon.programs).tag(new Map(tags))

    const named = record.containers.map((container, index) => ({
      ...container,
      image: {...container.image, name: names[index]!},
    }))
    const missing = named.filter(({name}) => !present.some((container) => container.name === name))
    yield* retryInDependencyOrder(missing, (container) => create(container, images.get(container.image.id)!, daemon))
    return ok(warnings)
  })
}

export type Recreate = typeof recreateContainers

/**
 * Returns the members that a restore replaces: those that differ from the backup, and those that refer to them.
 * Fails like `readDefinitions`.
 */
export function outdatedContainers(
  members: readonly Container[],
  record: ApplicationRecord,
  images: ReadonlyMap<string, string>,
  daemon: Docker,
): ResultAsync<Container[], Failure> {
  return readDefinitions(members, daemon).map((definitions) => {
    const outdated = new Set(members.filter((member, index) => isOutdated(member, definitions[index]!, record, images)))
    // A `Set` iterator also visits the containers that are added during the loop.
    for (const {name} of outdated) {
      for (const [index, member] of members.entries()) {
        const isRecorded = record.containers.some((recorded) => recorded.name === member.name)
        if (isRecorded && refersTo(definitions[index]!, name)) outdated.add(member)
      }
    }

    return [...outdated]
  })
}

/** True if a container uses a namespace or the volumes of another. Docker stores that link as an ID. */
function refersTo({hostConfig}: Definition, name: string): boolean {
  const modes = ['NetworkMode', 'IpcMode', 'PidMode'].map((key) => hostConfig[key])
  const sources = [hostConfig['VolumesFrom'] ?? []].flat().map((source) => String(source).split(':')[0])
  return modes.includes(`container:${name}`) || sources.includes(name)
}

/** True if an existing container differs from its definition in the backup, so that a restore must replace it. */
export function isOutdated(
  {image, name, service}: Container,
  definition: Definition,
  {containers}: ApplicationRecord,
  images: ReadonlyMap<string, string>,
): boolean {
  const recorded = containers.find((container) => container.name === name)
  // If the backup has no container with this name, match by Compose service instead. Container names differ between
  // Compose versions.
  if (recorded === undefined) return service !== undefined && containers.some((other) => other.service === service)
  return image !== images.get(recorded.image.id) || sortedJson(definition) !== sortedJson(recorded.definition)
}

/**
 * Removes a Compose container, but keeps its volumes. Any other container is renamed instead, because it may hold the
 * only copy of its settings.
 */
function discard({id, name}: Container, {compose}: ApplicationRecord, daemon: Docker): ResultAsync<Prose[], Failure> {
  if (compose !== undefined) return docker(['rm', '--force', id], daemon).map(() => [])

  const aside = name + replacedSuffix(id)
  return docker(['update', '--restart=no', id], daemon)
    .andThen(() => docker(['rename', id, aside], daemon))
    .map(() => [
      prose`the container ${name} differed from the backup, and was renamed. To delete it: ${runOnHost(daemon.host)`docker rm ${aside}`}`,
    ])
}

/**
 * Returns the name under which each of the recorded containers gets its image. That is the recorded name where possible,
 * so that a later `docker compose up` keeps the version. Fails like `Programs.run`.
 */
export function imageNames(
  record: ApplicationRecord,
  images: ReadonlyMap<string, string>,
  daemon: Docker,
): ResultAsync<string[], Failure> {
  const recorded = record.containers.map(({image: {id, name}}) => ({id: images.get(id)!, name, oldName: name}))
  return namesOnHost(recorded, (container) => isMember(record, container), daemon).map((chosen) =>
    recorded.map(({name}, index) => (isTag(name) ? chosen[index]! : name)),
  )
}

function create(
  {definition, image, name}: RecordedContainer,
  imageId: string,
  daemon: Docker,
): ResultAsync<void, Failure> {
  const {config, endpoints, hostConfig} = definition
  // Create the container with only its main network, and connect the others afterwards. Docker versions before 25
  // accept only one network at creation.
  const mode = hostConfig['NetworkMode'] === 'default' ? 'bridge' : hostConfig['NetworkMode']
  const first = Object.entries(endpoints).filter(([network]) => network === mode)
  const others = Object.entries(endpoints).filter(([network]) => network !== mode)
  return safeTry(async function* () {
    const named = yield* findImage([image.name], daemon.host, daemon.programs)
    const container = {
      ...config,
      Image: named === imageId ? image.name : imageId,
      HostConfig: hostConfig,
      NetworkingConfig: {EndpointsConfig: Object.fromEntries(first)},
    }
    yield* post(`/containers/create?name=${name}`, container, `create the container ${name}`, daemon)
    for (const [network, endpoint] of others) {
      const path = `/networks/${encodeURIComponent(network)}/connect`
      yield* post(path, {Container: name, EndpointConfig: endpoint}, `connect ${name} to ${network}`, daemon)
    }

    return ok()
  })
}

/**
 * Runs a step for each container, and retries the failed containers until a round makes no progress. This handles
 * dependencies: for example, a container that shares another's network fails until that one is ready. If some
 * containers never succeed, returns the first of their failures.
 */
function retryInDependencyOrder<T>(
  containers: readonly T[],
  step: (container: T) => ResultAsync<unknown, Failure>,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const failures = new Map<T, Failure>()
    let pending = containers
    while (pending.length > 0) {
      const failed: T[] = []
      for (const container of pending) {
        const done = await step(container)
        if (done.isErr()) failed.push(container)
        if (done.isErr() && !failures.has(container)) failures.set(container, done.error)
      }

      if (failed.length === pending.length) yield* err(failures.get(failed[0]!)!)

      pending = failed
    }

    return ok()
  })
}
