import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import type {AvailableUpdate} from '../../../core/settings/update.js'
import {newImageMark, type ComposeService, type Container} from '../compose/types.js'
import type {ChangedImage} from './image-age.js'
import type {ImageIds, ImageStore} from './image-store.js'
import {isActive} from './stack.js'

interface PulledImages {
  /** The newest ID of each image that was pulled. */
  readonly newest: ImageIds
  /** The names of locally built or loaded images, which cannot be pulled from a registry. */
  readonly local: readonly string[]
}

/**
 * Pulls the newest images of the services without installing them. Each name keeps pointing at its old image, so that a
 * manual restart does not install the update. Fails like `Programs.run`.
 * @param hint the hint to show if an image cannot be pulled
 */
export function pullImages(
  store: ImageStore,
  services: readonly ComposeService[],
  containers: readonly Container[],
  hint: string,
): ResultAsync<PulledImages, Failure> {
  return safeTry(async function* () {
    const pullable = services.filter((service) => isUpdatable(service.image) && isActive(service, containers))
    const platforms = new Map(pullable.map(({image = '', platform = ''}) => [image, platform]))
    const names = [...platforms.keys()]
    const marks = names.map((name) => newImageMark(name))
    const before = yield* store.idsOf([...names, ...marks])

    // A failed pull is reported only after the names are reset, because it may have moved some of them already.
    const pulled = await store.pull(platforms)
    const local = pulled.unwrapOr<string[]>([])
    const newest = yield* store.idsOf(names.filter((name) => !local.includes(name)))
    const tagged = await store.tag(tagsAfterPull(names, before, newest))
    if (pulled.isErr()) return err({hint, ...pulled.error})
    yield* tagged

    const previouslyPulled = marks.flatMap((mark) => before.get(mark) ?? [])
    yield* store.deleteUnused(previouslyPulled)
    return ok({newest, local})
  })
}

/** Gives each pulled image a name of its own, so that it is kept, and returns the original names to the old images. */
function tagsAfterPull(names: readonly string[], before: ImageIds, newest: ImageIds): ImageIds {
  const tags = new Map<string, string>()
  for (const [name, id] of newest) tags.set(newImageMark(name), id)
  for (const name of names) {
    const old = before.get(name)
    if (old !== undefined && old !== newest.get(name)) tags.set(name, old)
  }

  return tags
}

/** False for a service without an image name, and for an image that is pinned by digest. */
export function isUpdatable(image: string | undefined): image is string {
  return image !== undefined && !image.includes('@')
}

/** Lists the pulled images that at least one container does not run yet. */
export function outdatedImages(
  services: readonly ComposeService[],
  containers: readonly Container[],
  pulled: ImageIds,
): ChangedImage[] {
  return [...pulled].flatMap(([name, newest]) => {
    const users = services.filter(({image}) => image === name).map((service) => service.name)
    const outdated = containers.find(({image, service = ''}) => users.includes(service) && image !== newest)
    return outdated === undefined ? [] : [{name, newest, old: outdated.image}]
  })
}

/** Lists the Docker images that were not checked for updates, so that they are not mistaken for up-to-date images. */
export function uncheckedImages(
  services: readonly ComposeService[],
  containers: readonly Container[],
  local: readonly string[],
): AvailableUpdate[] {
  return services.flatMap((service): AvailableUpdate[] => {
    const {image, name} = service
    const unchecked = (reason: string): AvailableUpdate[] => [{name: image ?? name, state: 'not checked', reason}]
    if (image === undefined) return unchecked('the image is built locally, or its pull_policy prevents pulling')
    if (local.includes(image)) return unchecked('the image did not come from a registry and cannot be pulled')
    if (image.includes('@')) return unchecked('the image is pinned by digest')
    return isActive(service, containers) ? [] : unchecked(`the Compose profile of ${name} is not active`)
  })
}
