/**
 * Decides where a Docker image came from, and how another host can get exactly that version. Docker has two image
 * stores, whose answers mean different things:
 *
 * - In the classic store, an ID is the digest of the image's configuration. `RepoDigests` records pulls and pushes.
 * - In the containerd store, the default since Docker 29, an ID is the digest that a registry would use. `RepoDigests`
 *   only repeats the current tags: it is empty once a tag has moved, and set for an image that was built by hand.
 */

import * as z from 'zod/mini'
import {defined} from '../../../domain/defined.js'

/** One entry of `docker image inspect`. */
export const inspectedImageSchema = z.object({
  Id: z.string(),
  Created: z.nullish(z.string()),
  Config: z.nullish(
    z.object({
      Labels: z.nullish(z.record(z.string(), z.string())),
      Volumes: z.nullish(z.record(z.string(), z.unknown())),
    }),
  ),
  RepoTags: z.nullish(z.array(z.string())),
  RepoDigests: z.nullish(z.array(z.string())),
  Os: z.optional(z.string()),
  Architecture: z.optional(z.string()),
  Variant: z.optional(z.string()),
  /** Only in the containerd store, since Docker 28. */
  Descriptor: z.nullish(z.object({digest: z.string()})),
  /** Only in the containerd store of engines newer than Docker 28. */
  Identity: z.nullish(z.object({Pull: z.nullish(z.array(z.unknown())), Build: z.nullish(z.array(z.unknown()))})),
})
export type InspectedImage = z.infer<typeof inspectedImageSchema>

export interface ImageSource {
  /** A `local` image was built, loaded or imported on its host. */
  readonly origin: 'local' | 'registry' | 'unknown'
  /** References to exactly this version, such as `postgres@sha256:…`, the most promising first. */
  readonly digests: readonly string[]
  /** For example `linux/amd64`. */
  readonly platform?: string
}

/**
 * Says where an image came from, without asking a registry.
 * @param name the name under which the image is used, such as `postgres:16`. The tag may have moved since.
 */
export function identifyImage(image: InspectedImage, name: string): ImageSource {
  const listed = (image.RepoDigests ?? []).filter((digest) => !digest.startsWith('<none>')).sort()
  const isContainerd = Boolean(image.Descriptor) || listed.some((digest) => digest.endsWith(`@${image.Id}`))
  const candidates = isContainerd ? pullReferences({id: image.Id, name, digests: listed}) : listed

  // The image's other names may exist only on this host, as the autopilot's own tags do.
  const own = candidates.filter((digest) => digest.startsWith(`${repositoryName(name)}@`))
  const others = candidates.filter((digest) => !own.includes(digest) && !digest.startsWith('homelab-'))
  const digests = [...own, ...others]

  const platformParts = [image.Os, image.Architecture, image.Variant].filter(Boolean)
  const platform = platformParts.length > 1 ? platformParts.join('/') : undefined
  const origin = isContainerd ? reportedOrigin(image) : 'registry'
  return {origin: digests.length === 0 ? 'local' : origin, digests, ...defined({platform})}
}

/**
 * Lists the references by which exactly this version of an image may be pulled. `REPOSITORY@ID` is always among them,
 * because backups up to version 0.7.0 record no digest for an image in the containerd store whose tag had moved. No
 * registry serves another version under that reference, so trying an ID of the classic store is harmless.
 */
export function pullReferences(image: {id: string; name: string; digests: readonly string[]}): string[] {
  if (isImageId(image.name)) return [...image.digests]
  return [...new Set([...image.digests, `${repositoryName(image.name)}@${image.id}`])]
}

/** True for a name that can be pointed at another image, unlike a digest or an ID. */
export function isTag(name: string): boolean {
  return !name.includes('@') && !isImageId(name)
}

function reportedOrigin({Identity}: InspectedImage): ImageSource['origin'] {
  if (Identity?.Pull?.length) return 'registry'
  return Identity?.Build?.length ? 'local' : 'unknown'
}

function isImageId(name: string): boolean {
  return /^(?:sha256:)?[\da-f]{12,64}$/.test(name)
}

/** Returns a name without its tag and digest. */
export function repositoryName(name: string): string {
  return name.replace(/(?::[^:/@]+)?(?:@.*)?$/, '')
}
