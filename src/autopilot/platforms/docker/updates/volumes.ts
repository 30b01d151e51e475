/** Finds the data that a new image would no longer see, because it declares other volumes than the old one. */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {Docker} from '../backup/definitions.js'
import type {Container} from '../compose/types.js'
import {inspectImages} from '../containers.js'
import {isDisposable} from '../layer/changes.js'
import {hasContents} from '../layer/files.js'

export interface StrandedVolume {
  /** Where the data is, in the container. */
  readonly path: string
  /** The volume that the new image declares, and that would start empty. Absent if it declares none. */
  readonly replacement?: string
}

/** Paths in a container. */
interface VolumeChange {
  readonly declaredBefore: readonly string[]
  readonly declaredAfter: readonly string[]
  /** The mounts that the owner has set up, which the new container gets too. */
  readonly mounted: readonly string[]
}

/** Returns the paths whose files a container would no longer use or find, if there are any. */
export function strandedPaths({declaredAfter, declaredBefore, mounted}: VolumeChange): StrandedVolume[] {
  const matters = (path: string): boolean => !isDisposable(`${path}/`)
  const unmounted = declaredAfter.filter((path) => matters(path) && ![...declaredBefore, ...mounted].includes(path))
  const dropped = declaredBefore.filter((path) => matters(path) && !declaredAfter.includes(path))
  const [replacement] = unmounted
  if (dropped.length > 0 && replacement !== undefined) return dropped.map((path) => ({path, replacement}))

  // A new container inherits an anonymous volume only if its image declares it. And a new one hides what a mount has there.
  const detached = dropped.filter((path) => !mounted.includes(path))
  const hidden = unmounted.filter((path) => [...mounted, ...declaredBefore].some((mount) => isWithin(path, mount)))
  return [...detached.map((path) => ({path})), ...hidden.map((path) => ({path, replacement: path}))]
}

/**
 * Returns the volumes with data that a container would lose with a new image. Fails like `Programs.run`.
 * @param planned the mount points in the container's definition, which may have been edited since it was created
 */
export function findStrandedVolumes(
  container: Container,
  {imageId, planned}: {readonly imageId: string; readonly planned: readonly string[]},
  daemon: Docker,
): ResultAsync<StrandedVolume[], Failure> {
  return safeTry(async function* () {
    const images = yield* inspectImages([container.image, imageId], daemon.host, daemon.programs)
    const declaredBy = (id: string): string[] =>
      Object.keys(images.find(({Id}) => Id === id)?.Config?.Volumes ?? {}).map((path) => posix.resolve('/', path))
    // A new image that is gone cannot be installed either.
    if (!images.some(({Id}) => Id === imageId)) return ok([])

    const named = container.mounts.filter(({volume = ''}) => !/^[\da-f]{64}$/.test(volume))
    const candidates = strandedPaths({
      declaredBefore: declaredBy(container.image),
      declaredAfter: declaredBy(imageId),
      mounted: [...planned, ...named.map(({destination}) => posix.resolve('/', destination))],
    })

    const stranded: StrandedVolume[] = []
    for (const candidate of candidates) {
      if (yield* await hasContents(container.id, candidate.path, daemon)) stranded.push(candidate)
    }

    return ok(stranded)
  })
}
