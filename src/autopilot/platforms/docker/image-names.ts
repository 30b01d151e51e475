/**
 * The rule for the name under which a rollback or a restore starts an old image. A tag belongs to the whole host, and
 * claims a version. So it moves back only if the old image had it, and no other application would be downgraded.
 */

import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import type {Docker} from './backup/definitions.js'
import {isSetAside} from './backup/set-aside.js'
import type {Container} from './compose/types.js'
import {isTag, repositoryName} from './image-identity.js'
import {hostContainers} from './power/stop-start.js'
import {ImageStore, type ImageIds} from './updates/image-store.js'

const KEPT_TAG = /:homelab-kept-[\da-f]{12}$/

export interface OldImage {
  readonly id: string
  /** The name in the definition of its container. */
  readonly name: string
  /** The name that the image had when it last ran. Absent if that is unknown. */
  readonly oldName: string | undefined
}

/**
 * Returns a name that can only ever mean this image, such as `postgres:homelab-kept-0123456789ab`. It stays in the
 * image's repository, because a backup finds the registry by that.
 */
export function keptName({id, name}: Pick<OldImage, 'id' | 'name'>): string {
  return `${repositoryName(name)}:homelab-kept-${id.replace('sha256:', '').slice(0, 12)}`
}

export function isKeptName(name: string): boolean {
  return KEPT_TAG.test(name)
}

/** Returns the shortest spelling of a name with its tag, such as `redis:latest` for `docker.io/library/redis`. */
export function familiarName(name: string): string {
  const short = name.replace(/^(?:index\.)?docker\.io\//, '').replace(/^library\/(?=[^/]+$)/, '')
  return isTag(short) && repositoryName(short) === short ? `${short}:latest` : short
}

/**
 * Returns the name for each image.
 * @param tags what the names point at now
 * @param others the containers of other applications, including stopped ones
 */
export function chooseNames(
  images: readonly OldImage[],
  tags: ImageIds,
  others: readonly Pick<Container, 'image' | 'imageName'>[],
): string[] {
  const correct = images.filter(({id, name}) => tags.get(name) === id)
  const taken = new Map(correct.map(({id, name}) => [familiarName(name), id]))
  return images.map((image) => {
    const {id, name, oldName} = image
    if (correct.includes(image)) return name

    const tag = familiarName(name)
    const users = others.filter((other) => familiarName(other.imageName) === tag)
    // An application that still runs the old image only gains if the tag returns to it.
    const isFree = (taken.get(tag) ?? id) === id && (!tags.has(name) || users.every((user) => user.image === id))
    if (isTag(name) && oldName !== undefined && familiarName(oldName) === tag && isFree) {
      taken.set(tag, id)
      return name
    }

    return oldName !== undefined && tags.get(oldName) === id ? oldName : keptName(image)
  })
}

/** Applies `chooseNames` to a host, without changing it. Fails like `Programs.run`. */
export function namesOnHost(
  images: readonly OldImage[],
  isMember: (container: Container) => boolean,
  daemon: Docker,
): ResultAsync<string[], Failure> {
  return safeTry(async function* () {
    const names = compact(images.flatMap(({name, oldName}) => [name, oldName]))
    const tags = yield* new ImageStore(daemon.host, daemon.programs).idsOf([...new Set(names)])
    const isSettled = images.every(({id, name}) => tags.get(name) === id)
    const others = isSettled
      ? []
      : (yield* hostContainers(daemon)).filter((container) => !isMember(container) && !isSetAside(container))
    return ok(chooseNames(images, tags, others))
  })
}
