import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {normalFileName} from './file.js'
import {sourceTag} from './source-name.js'

/** An image in a registry: `docker.io/library/nginx` and its tag. */
export interface OciReference {
  readonly repository: string
  readonly tag?: string
}

/** Parses `oci:docker.io/library/nginx:1.27`; undefined for any other text. */
export function readOciReference(text: string): OciReference | undefined {
  if (!text.startsWith('oci:')) return undefined

  const [, repository = '', tag] = /^oci:(.+?)(?::(\w[\w.-]{0,127}))?$/.exec(text) ?? []
  return {repository, ...(tag !== undefined && {tag})}
}

const OFFICIAL_IMAGE = /^(?:docker\.io\/)?(?:library\/)?[^/]+$/

/**
 * The name of an image on a storage: `nginx_1.27.tar` for an official Docker Hub image. Any other name starts with its
 * source, because container templates such as `debian-12` are found by the start of their names.
 */
export function ociFileName({repository, tag}: Required<OciReference>): string {
  const name = normalFileName(`${repository}_${tag}.tar`)
  return OFFICIAL_IMAGE.test(repository) ? name : `${sourceTag(repository)}-${name}`
}

const TAGS_SHOWN = 20

/** Returns the tag, which Proxmox VE requires, or a failure if the registry does not have it. */
export function requireTag({repository, tag}: OciReference, tags: readonly string[]): Result<string, Failure> {
  if (tag !== undefined && tags.includes(tag)) return ok(tag)

  const some = `${tags.slice(0, TAGS_SHOWN).join(', ')}${tags.length > TAGS_SHOWN ? `, and ${tags.length - TAGS_SHOWN} more` : ''}`
  return fail(
    tag === undefined ? 'usage' : 'not-found',
    tag === undefined ? `missing tag of the image ${repository}` : `the image ${repository} has no tag "${tag}"`,
    {
      hint: `Available tags: ${some}`,
      details: {repository, tags},
    },
  )
}
