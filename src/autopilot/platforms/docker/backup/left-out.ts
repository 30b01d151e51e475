/** What a Docker service needs besides its files, and no backup holds: images, and data in a container's own layer. */

import type {Failure} from '../../../../domain/failure.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import type {Component} from '../../../core/settings/component.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {IMAGE_PREFIX} from '../../../core/settings/stored-messages.js'
import {readApplication, type Application} from '../application.js'
import type {Container} from '../compose/types.js'
import type {ImageSource} from '../image-identity.js'
import {readLayer} from '../layer/data.js'
import {mountingSteps} from '../layer/mounting-steps.js'
import type {LayerData} from '../layer/places.js'
import type {Docker} from './definitions.js'

/**
 * Finds the parts of an application that are outside its files. There are none if the application cannot be read, which
 * the backup reports itself.
 * @param isBackedUp tells whether some backup takes a path of the host
 */
export async function leftOutParts(
  service: ServiceSettings,
  programs: Programs,
  isBackedUp: (path: string) => boolean,
): Promise<Component[]> {
  const application = await readApplication(service, programs)
  if (application.isErr()) return []

  const {containers, host} = application.value
  const components = await unavailableImages(application.value, isBackedUp, programs)
  for (const container of containers) {
    const found = await readLayer(container, service.notBackedUp ?? [], {host, programs}, 'backup')
    components.push(
      ...(found.isOk() ? layerComponents(container, found.value.data, host) : [unreadLayer(container, found.error)]),
    )
  }

  return components
}

/** A layer that cannot be read may hold anything, so it counts as left out. */
function unreadLayer({name, service}: Container, {message}: Failure): Component {
  return {
    name: `${service ?? name}:layer`,
    leftOut: `it is unknown whether the container keeps data outside its mounts: ${message}`,
    remedy: 'let the login run docker diff, cp, create and export, and back up again',
    mayBeEmpty: true,
  }
}

/** The images that a restore on another host could neither pull nor build. */
async function unavailableImages(
  {containers, host, project}: Application,
  isBackedUp: (path: string) => boolean,
  programs: Programs,
): Promise<Component[]> {
  const images = new Map<string, Component>()
  for (const {imageName, imageSource, service} of containers) {
    const {buildPaths} = project?.services.find(({name}) => name === service) ?? {}
    const outside = buildPaths?.find((path) => !isBackedUp(path))
    const canBeBuilt = buildPaths !== undefined && outside === undefined
    if (canBeBuilt || (await canBePulled(imageSource, {host, programs}))) continue

    const name = IMAGE_PREFIX + imageName
    images.set(name, {name, ...whyUnavailable(imageSource, outside), mayBeEmpty: true})
  }

  return [...images.values()].sort((a, b) => (a.name < b.name ? -1 : 1))
}

/** The containerd store does not always record where an image came from. Then its registry has to confirm it. */
async function canBePulled(source: ImageSource | undefined, {host, programs}: Docker): Promise<boolean> {
  const [reference] = source?.digests ?? []
  if (source?.origin !== 'unknown' || reference === undefined) return source?.origin === 'registry'

  // The daemon talks plain HTTP to a registry on loopback, but this command does so only with the flag.
  const flags = /^(?:localhost|127(?:\.\d+){3})[:/]/.test(reference) ? ['--insecure'] : []
  return (
    await programs.run({command: 'docker', args: ['manifest', 'inspect', ...flags, '--', reference], host})
  ).isOk()
}

/** @param outside a build context or Dockerfile that no backup holds */
function whyUnavailable(
  source: ImageSource | undefined,
  outside: string | undefined,
): Pick<Component, 'leftOut' | 'remedy'> {
  if (outside !== undefined) {
    return {
      leftOut: `the image is built from ${outside}, which is not backed up`,
      remedy: 'move that into the project folder, or back it up as a service of type generic',
    }
  }

  return {
    leftOut:
      source?.origin === 'unknown'
        ? 'no registry has confirmed that it has this image, so a restore may be unable to pull it'
        : 'the image did not come from a registry, so a restore cannot pull it',
    remedy: 'push it to a registry, or let the Compose file build it from the project folder',
  }
}

/** One component for each mount that the container lacks, because an application may have a database for each user. */
function layerComponents(container: Container, found: readonly LayerData[], host?: RemoteHost): Component[] {
  const {name, service} = container
  const remedy = mountingSteps(container, found, host)
  return [...Map.groupBy(found, ({mountPoint}) => mountPoint)].map(([mountPoint, [first]]) => ({
    name: `${service ?? name}:${mountPoint}`,
    containerPath: mountPoint,
    leftOut: `the container keeps ${first!.title} outside its mounts`,
    remedy,
    mayBeEmpty: true,
  }))
}
