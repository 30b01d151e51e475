import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {Prose} from '../../../domain/text/advice.js'
import type {MisnamedImage} from '../../core/drivers/restorer.js'
import {outermost} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {imageNames, isOutdated, recreateContainers, type Recreate} from '../docker/backup/create.js'
import {docker, readDefinitions} from '../docker/backup/definitions.js'
import {realPaths} from '../docker/backup/describe.js'
import {dockerRestore} from '../docker/backup/restore.js'
import type {Reconnect} from '../docker/backup/start.js'
import {loadProjectMemory, saveProjectMemory} from '../docker/compose/memory.js'
import {findMismatches} from '../docker/updates/misnamed.js'
import type {ServiceFiles} from '../files/kind.js'
import type {OnRedirected} from '../files/redirection.js'
import {readComposePlugin, type PluginProject} from './compose-plugin.js'
import {
  findContainer,
  findTemplate,
  isAnonymousVolume,
  isManaged,
  reconnectNetworkUsers,
  recreateContainer,
  type Server,
} from './containers.js'
import {
  currentTemplate,
  DEFINITION_FILE,
  describeDefinition,
  readDefinition,
  writeDefinition,
  type Definition,
} from './definition.js'
import {duplicatePaths} from './shares.js'
import {templateDrift} from './templates.js'

/** Adds support for Unraid's container templates and Compose plugin to the backup and restore of Docker services. */
export function withUnraidDefinitions(files: ServiceFiles): ServiceFiles {
  const restore = dockerRestore(
    ({container}, metadata, programs) =>
      container === undefined
        ? okAsync(recreateContainers)
        : readDefinition(container, metadata, programs).map((definition) =>
            definition === undefined ? recreateContainers : fromTemplate(definition),
          ),
    reconnectorOf,
  )

  function paths(
    service: ServiceSettings,
    programs: Programs,
    onRedirected?: OnRedirected,
  ): ResultAsync<readonly string[], Failure> {
    return safeTry(async function* () {
      const project = yield* pluginProject(service, programs)
      const own = yield* await files.paths(service, programs, onRedirected)
      const folders =
        project === undefined ? [] : (yield* realPaths([project.folder], {host: service.host, programs})).values()
      const all = outermost([...own, ...folders])
      const duplicates = duplicatePaths(all)
      return ok(all.filter((path) => !duplicates.has(path)))
    })
  }

  const extended: ServiceFiles = {
    ...files,
    ...restore,
    paths: async (service, programs, onRedirected) => paths(service, programs, onRedirected),

    // Allow the Compose plugin's folder explicitly. It is on the boot device by default, where a restore would
    // otherwise refuse to write.
    async restorable(service, programs) {
      const current = paths(service, programs)
      if (service.compose === undefined) return current

      const known = await current.unwrapOr([])
      return readComposePlugin(service.host, programs).map(({projectsFolder}) => [...known, projectsFolder])
    },

    misnamedImages: (service, known, programs) =>
      service.container === undefined
        ? restore.misnamedImages!(service, known, programs)
        : misnamedInTemplate(service.container, {host: service.host, programs}),

    describe: (service, programs) =>
      safeTry(async function* () {
        const described = new Map(yield* restore.describe!(service, programs))
        const {container, host} = service
        const definition = container === undefined ? undefined : yield* describeDefinition({host, programs}, container)
        return ok(definition === undefined ? described : described.set(DEFINITION_FILE, definition))
      }),

    async warnings(service, programs) {
      const {container, host} = service
      const warnings = (await files.warnings?.(service, programs)) ?? []
      const templateOrReason =
        container === undefined ? undefined : await currentTemplate({host, programs}, container).unwrapOr(undefined)
      return typeof templateOrReason === 'string'
        ? [...warnings, `the backup has no Unraid template: ${templateOrReason}`]
        : warnings
    },
  }
  return extended
}

function reconnectorOf(service: ServiceSettings, programs: Programs): Reconnect | undefined {
  if (service.container === undefined) return undefined

  return () =>
    reconnect(service, programs).match(
      () => [],
      ({message}) => [`cannot reconnect a container that shares the network of ${service.name}: ${message}`],
    )
}

/**
 * Reconnects the containers that share the network of a service's container. Skips Compose projects, because Compose
 * reconnects them itself. Passes on the failures of `reconnectNetworkUsers`.
 */
export function reconnect({container, host}: ServiceSettings, programs: Programs): ResultAsync<void, Failure> {
  return container === undefined ? okAsync() : reconnectNetworkUsers({host, programs}, container)
}

/**
 * Looks up a service's project in Unraid's Compose plugin. Also saves the Compose options that the plugin uses for the
 * project, unless they are already saved. Passes on the failures of `readComposePlugin`.
 */
export function pluginProject(
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<PluginProject | undefined, Failure> {
  const {compose: path, host, project: name} = service
  if (path === undefined) return okAsync(undefined)
  return readComposePlugin(host, programs).map(({projects}) => {
    const project = projects.find(({invocation}) =>
      name === undefined ? invocation.folder === path : invocation.name === name,
    )
    const location = {path, host, project: name}
    if (project !== undefined && loadProjectMemory(location, programs).invocation === undefined) {
      saveProjectMemory(location, {invocation: project.invocation}, programs)
    }

    return project
  })
}

/** Compares the image of a container with its template. Fails like `findTemplate`. */
function misnamedInTemplate(name: string, server: Server): ResultAsync<MisnamedImage[], Failure> {
  return safeTry(async function* () {
    const container = yield* findContainer(server, name)
    if (container === undefined || !isManaged(container.labels)) return ok([])

    const {image} = yield* findTemplate(server, name)
    const mismatches = yield* findMismatches([{name, image}], [{...container, service: name}], server)
    return ok(mismatches.map((mismatch) => ({...mismatch, place: `the Repository in the Unraid template of ${name}`})))
  })
}

/**
 * Recreates a Docker container from its Unraid template. If the result would differ from the backed-up container, uses
 * the Docker settings from the backup instead.
 */
function fromTemplate(definition: Definition): Recreate {
  const {template} = definition
  return (record, images, server) =>
    safeTry(async function* () {
      const recorded = record.containers[0]!
      const {image, mounts, name} = recorded
      const warnings = yield* writeDefinition(server, definition)
      const withoutUnraid = (reason: string): ResultAsync<Prose[], Failure> =>
        recreateContainers(record, images, server).map((more) => [
          ...warnings,
          `${name} was created from its saved Docker settings instead of its Unraid template, because ${reason}`,
          ...more,
        ])

      const present = yield* findContainer(server, name)
      const [current] = yield* readDefinitions(present === undefined ? [] : [present], server)
      if (present !== undefined && !isOutdated(present, current!, record, images)) {
        return recreateContainers(record, images, server).map(() => warnings)
      }

      if (present !== undefined && !isManaged(present.labels)) {
        return withoutUnraid('applying the template would delete the current container, which Unraid does not manage')
      }

      if (mounts.some((mount) => isAnonymousVolume(mount))) {
        return withoutUnraid('the container has an anonymous volume, which Unraid would not reattach')
      }

      const drift = templateDrift(template, image.name, mounts)
      if (drift !== undefined) return withoutUnraid(drift)

      const [imageName] = yield* imageNames(record, images, server)
      if (imageName !== image.name) return withoutUnraid(`another container uses a different version of ${image.name}`)

      const created = await recreateContainer(server, template, images.get(image.id)!, 'rebuild_container')
      if (created.isErr()) return withoutUnraid(created.error.message)

      const lost = mounts.find(
        ({destination}) => !created.value.mounts.some((mount) => mount.destination === destination),
      )
      if (lost === undefined) return ok(warnings)

      yield* docker(['rm', '--force', created.value.id], server)
      return withoutUnraid(`the Unraid template does not mount ${lost.source}`)
    })
}
