import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {isNotInRegistry} from '../../../core/programs/docker-messages.js'
import type {AvailableUpdate} from '../../../core/settings/update.js'
import {newImageMark, type ComposeService, type Container} from '../compose/types.js'
import {isTag} from '../image-identity.js'
import {isKeptName} from '../image-names.js'
import type {ChangedImage} from './image-age.js'
import type {ImageIds, ImageStore} from './image-store.js'
import {isActive} from './stack.js'

/** A tag with a dotted version, a date or a commit ID. Tags such as `latest` or `16` follow new releases. */
const PINNED_TAG = /:[\w.-]*(?:\d\.\d|\d{4}|[\da-f]{7})[\w.-]*$/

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
    const pulled = await pullEach(store, platforms, before)
    const local = pulled.unwrapOr<string[]>([])
    const newest = yield* store.idsOf(names.filter((name) => !local.includes(name)))
    const tagged = await store.tag(tagsAfterPull(names, before, newest))
    if (pulled.isErr()) return err({hint, ...pulled.error})

    yield* tagged

    const previouslyPulled = compact(marks.map((mark) => before.get(mark)))
    yield* store.deleteUnused(previouslyPulled)
    return ok({newest, local})
  })
}

/**
 * Pulls images until one fails, and returns the names of those that were skipped because they are local.
 * @param before the images and marks that existed before the first pull
 */
function pullEach(
  store: ImageStore,
  platforms: ReadonlyMap<string, string>,
  before: ImageIds,
): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const local: string[] = []
    for (const [name, platform] of platforms) {
      const pulled = await store.pull(name, platform)
      if (pulled.isOk()) continue

      // If Docker does not know the origin, the registry decides. An outage or an expired login must still fail.
      const source = yield* store.identify(name)
      const wasNeverPulled = !before.has(newImageMark(name)) && isNotInRegistry(pulled.error)
      const isLocal = source?.origin === 'local' || (source?.origin === 'unknown' && wasNeverPulled)
      if (!isLocal) return err({...pulled.error, message: `cannot pull ${name}: ${pulled.error.message}`})

      local.push(name)
    }

    return ok(local)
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

/** False for a service without an image name, and for an image that is pinned by digest or by its kept name. */
export function isUpdatable(image: string | undefined): image is string {
  return image !== undefined && isTag(image) && !isKeptName(image)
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
    return outdated === undefined ? [] : [{name, newest, old: outdated.image, oldName: outdated.imageName}]
  })
}

/** Lists the pulled images whose tag names a version. A pull finds rebuilds of that tag, but no release with another. */
export function pinnedImages(pulled: ImageIds): AvailableUpdate[] {
  return [...pulled.keys()]
    .filter((name) => PINNED_TAG.test(name))
    .map((name) => ({name, state: 'pinned', reason: 'newer tags are not checked'}))
}

/** Lists the images in use that are pinned by digest. They are never pulled, but may name a tag too. */
export function digestImages(services: readonly ComposeService[], containers: readonly Container[]): string[] {
  const images = services.filter((service) => isActive(service, containers)).map(({image = ''}) => image)
  return [...new Set(images.filter((image) => image.includes('@')))]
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
    if (local.includes(image)) {
      return unchecked('the image is local or needs a registry login, so a restore cannot pull it either')
    }

    if (isKeptName(image)) return unchecked('the image was kept by a rollback or a restore')
    if (!isTag(image)) return unchecked('the image is pinned by digest')
    return isActive(service, containers) ? [] : unchecked(`the Compose profile of ${name} is not active`)
  })
}
