import {err, ok, ResultAsync, safeTry} from 'neverthrow'
import {fail, failure, type Failure} from '../../../domain/failure.js'
import {warnOnFailure} from '../../../domain/minor-failure.js'
import {shellScript} from '../../../domain/shell/script.js'
import {trimmedLines} from '../../../domain/text/lines.js'
import type {Programs} from '../../core/programs/program.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import {isRunning, type Container} from '../docker/compose/types.js'
import {inspectContainers, runDocker} from '../docker/containers.js'
import {reconnectUsers, startContainers, stopContainers} from '../docker/power/stop-start.js'
import {nonEmptyPaths} from '../files/has-data.js'
import recreate from './recreate.sh'
import {readTemplates, templateDrift, templateOf, type Template} from './templates.js'

const RECREATE = shellScript([recreate])

/** Shell script that prints the name and network mode of each Docker container. */
const NETWORK_MODES = `ids=$(docker ps --all --quiet) || exit
[ -z "$ids" ] || docker container inspect --format '{{.Name}} {{.HostConfig.NetworkMode}}' $ids || true`

/** True for a container that Unraid has created from a template. */
export function isManaged(labels: unknown): boolean {
  return (Object(labels) as Record<string, unknown>)['net.unraid.docker.managed'] === 'dockerman'
}

/** True for an anonymous Docker volume, which a container loses when Unraid recreates it from its template. */
export function isAnonymousVolume({volume = ''}: {readonly volume?: string | undefined}): boolean {
  return /^[\da-f]{64}$/.test(volume)
}

/** An Unraid server on which Docker commands are run. */
export interface Server {
  readonly host: RemoteHost | undefined
  readonly programs: Programs
}

export function findContainer(server: Server, name: string): ResultAsync<Container | undefined, Failure> {
  return containersOn(server, [`name=${name}`]).map((containers) =>
    containers.find((container) => container.name === name),
  )
}

/** Returns the Unraid template of a container. Fails with `conflict` if there is none, or several. */
export function findTemplate(server: Server, name: string): ResultAsync<Template, Failure> {
  return readTemplates(server.host, server.programs).andThen((templates) => {
    const template = templateOf(name, templates)
    return typeof template === 'string' ? err(cannotRecreate(name, template)) : ok(template)
  })
}

/**
 * Fails with `conflict` if Unraid could not recreate a container without losing data. Also checks the containers that
 * share its network.
 */
export function checkRecreatable(server: Server, name: string): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const container = yield* findContainer(server, name)
    if (container === undefined) return ok()

    yield* matchingTemplate(server, container)
    for (const user of yield* networkUsers(server, container)) yield* checkRecreatable(server, user.container.name)
    return ok()
  })
}

/**
 * Recreates a container from its Unraid template, and returns it. Uses Unraid's own scripts. Fails with
 * `task-failed` if the new container has the wrong image, and with `conflict` if the script cannot create it.
 * @param script the script to run. `update_container` may pull a newer image than `imageId`.
 */
export function recreateContainer(
  server: Server,
  {image, name, usesTailscale}: Template,
  imageId: string,
  script: 'rebuild_container' | 'update_container',
): ResultAsync<Container, Failure> {
  return safeTry(async function* () {
    if (usesTailscale && script === 'rebuild_container') return err(cannotRebuildTailscale(name))

    const before = yield* findContainer(server, name)
    // Let Unraid's script finish recreating the container even after Ctrl-C. If it were stopped midway, the old
    // container could be deleted without a new one.
    const running = runDocker(RECREATE, [script, name, image, imageId], server.host, server.programs.uninterruptible())
    yield* await server.programs.finish(running)
    const after = yield* findContainer(server, name)
    const isNewer = script === 'update_container' && after?.image !== before?.image
    if (after !== undefined && after.id !== before?.id && (after.image === imageId || isNewer)) return ok(after)
    // The container could not be recreated, so point the Docker tag back at the image that it still uses. Otherwise,
    // editing the container in Unraid would switch it to the new image without a health check.
    if (after !== undefined && !image.includes('@')) {
      warnOnFailure(
        await docker(server, 'tag', after.image, image),
        `point ${image} back at the image of ${name}`,
        server.programs,
      )
    }

    return fail('task-failed', `Unraid's ${script} did not create ${name} with the expected image`, {
      hint: `To see why, open ${name} on the Docker page of Unraid, choose Edit, and apply the template`,
    })
  })
}

/**
 * Starts a container if it is stopped. This is needed after a rebuild, because Unraid then stops containers that are
 * not in its autostart list.
 */
export function startContainer(server: Server, name: string): ResultAsync<unknown, Failure> {
  return docker(server, 'start', name)
}

/**
 * After a container was restarted or replaced, reconnects the containers that share its network. They keep their
 * images, and stopped ones stay stopped. Fails with `conflict` if one of them cannot be recreated.
 */
export function reconnectNetworkUsers(server: Server, name: string): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const owner = yield* findContainer(server, name)
    if (owner?.status !== 'running') return ok()

    yield* reconnectUsers(({id}) => id === owner.id, server)
    for (const {container, isOrphan} of yield* networkUsers(server, owner)) {
      if (isOrphan) {
        const template = yield* matchingTemplate(server, container)
        const rebuilt = yield* recreateContainer(server, template, container.image, 'rebuild_container')
        // A container that has lost its network gets stuck in `restarting`, and is meant to run.
        if (isRunning(container)) yield* startContainers([rebuilt], server)
        else yield* stopContainers(({id}) => id === rebuilt.id, server)
      }

      yield* reconnectNetworkUsers(server, container.name)
    }

    return ok()
  })
}

/**
 * Returns a container's Unraid template. Fails with `conflict` if the template would not recreate an equivalent
 * container.
 */
function matchingTemplate(
  server: Server,
  {imageName, labels, mounts, name}: Container,
): ResultAsync<Template, Failure> {
  const {host, programs} = server
  const found = isManaged(labels)
    ? findTemplate(server, name)
    : err(cannotRecreate(name, 'the container was not created by Unraid'))
  return safeTry(async function* () {
    const template = yield* found
    if (template.usesTailscale) return err(cannotRebuildTailscale(name))

    const drift = templateDrift(template, imageName, mounts)
    if (drift !== undefined) return err(cannotRecreate(name, drift))

    const volumes = mounts.filter((mount) => isAnonymousVolume(mount))
    const filled = yield* nonEmptyPaths(
      volumes.map(({source}) => source),
      host,
      programs,
    )
    const lost = volumes.find(({source}) => filled.includes(source))
    if (lost === undefined) return ok(template)

    const hint = `Copy the files from ${lost.source} to the appdata folder of ${name}, and add a path for ${lost.destination} to its template`
    const reason = `the container would lose its files in ${lost.destination}, which its template does not mount`
    return err({...cannotRecreate(name, reason), hint})
  })
}

/**
 * Returns the containers that share the network of the container `owner`. If `owner` was recreated, they still refer to
 * its old Docker ID. Such containers are found through their Unraid templates, which refer to `owner` by name.
 */
function networkUsers(
  server: Server,
  owner: Container,
): ResultAsync<{readonly container: Container; readonly isOrphan: boolean}[], Failure> {
  return safeTry(async function* () {
    const lines = trimmedLines(yield* await runDocker(NETWORK_MODES, [], server.host, server.programs))
    if (lines.some((line) => !line.startsWith('/'))) {
      return fail('unexpected', 'docker printed the networks of its containers in an unknown format')
    }

    const joined = new Map(
      lines.flatMap((line) => {
        const [, name, target] = /^\/(\S+) container:(\S+)$/.exec(line) ?? []
        return name === undefined ? [] : [[name, target!] as const]
      }),
    )
    if (joined.size === 0) return ok([])

    const containers = yield* containersOn(server)
    const templates = yield* readTemplates(server.host, server.programs)
    const users = containers.flatMap((container) => {
      const target = joined.get(container.name)
      if (target === undefined || container.id === owner.id) return []

      const present = containers.find(({id, name}) => id.startsWith(target) || name === target)
      if (present !== undefined) return present.id === owner.id ? [{container, isOrphan: false}] : []

      const isNamed = templates.some(({name, networkOwner}) => name === container.name && networkOwner === owner.name)
      return isNamed ? [{container, isOrphan: true}] : []
    })
    return ok(users)
  })
}

function containersOn(server: Server, filters: readonly string[] = []): ResultAsync<Container[], Failure> {
  return new ResultAsync(inspectContainers(filters, server.host, server.programs))
}

function docker(server: Server, ...args: readonly string[]): ResultAsync<string, Failure> {
  return new ResultAsync(server.programs.run({command: 'docker', args, host: server.host}))
}

/** Unraid's Tailscale hook starts the application from `ORG_ENTRYPOINT` and `ORG_CMD`, which `rebuild_container` omits. */
function cannotRebuildTailscale(name: string): Failure {
  return {
    ...cannotRecreate(name, 'with Tailscale, a rebuilt or rolled back container would not start its application'),
    hint: `Update or edit ${name} on the Docker page of Unraid`,
  }
}

function cannotRecreate(name: string, reason: string): Failure {
  return failure('conflict', `Unraid cannot create the container ${name} again: ${reason}`, {
    hint: `Make sure that ${name} has exactly one template, and apply it once on the Docker page of Unraid`,
  })
}
