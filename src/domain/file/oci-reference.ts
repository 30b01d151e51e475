import {ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../failure.js'
import {normalFileName, type VolumeFile} from './file.js'
import {sourceTag, withSource} from './source-name.js'
import {createdMs, versionOf, versionsOf, withVersion} from './stored-download.js'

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

/** Anyone can store a file with the usual name of an image. Only `lxc create` uses this name, with a version. */
function ownName(image: Required<OciReference>): string {
  const usual = ociFileName(image)
  return `${withSource(usual.replace(/\.tar$/, ''), usual)}.tar`
}

/** The name for a new pull, with its time in UTC. It differs from the stored ones, also within the same second. */
export function pulledFileName(image: Required<OciReference>, nowMs: number, stored: readonly VolumeFile[]): string {
  const name = ownName(image)
  const time = Number(new Date(nowMs).toISOString().slice(0, 19).replaceAll(/\D/g, ''))
  return withVersion(name, Math.max(time, ...stored.map((file) => (versionOf(name, file) ?? 0) + 1)))
}

/** The files that were stored under a `pulledFileName`, the newest first. No others may be deleted. */
export function pulledFiles(image: Required<OciReference>, files: readonly VolumeFile[]): VolumeFile[] {
  return versionsOf(ownName(image), files)
}

/** The most recently stored file of an image. */
export function newestFile(image: Required<OciReference>, files: readonly VolumeFile[]): VolumeFile | undefined {
  const usual = files.filter(({name}) => name === ociFileName(image))
  return [...pulledFiles(image, files), ...usual].toSorted((a, b) => createdMs(b) - createdMs(a))[0]
}

/** The tag that registries assume if none is given. Publishers move it with every release. */
export const LATEST = 'latest'

/** Parses `nginx:1.27`, or `nginx`, which means the tag `latest`. */
export function taggedImage(text: string): Required<OciReference> {
  return {repository: text, tag: LATEST, ...readOciReference(`oci:${text}`)}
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
