/**
 * The file behind a URL or a tag can change, and Proxmox VE overwrites no download. So each version gets its own name.
 * Its number is the size that the web server reported, a digest of its ETag and date, or the time of a pull.
 */

import {createHash} from 'node:crypto'
import {defined} from '../defined.js'
import {prose, type Prose} from '../text/advice.js'
import type {VolumeFile} from './file.js'

/** A file name is a stem, a source tag and an extension. The version goes before the tag, which must come last. */
const URL_NAME = /^(.+)(-url-[\da-f]{16})(\.\w+)$/

/** @param name a name that ends with the tag of a URL, e.g. `debian-url-9f86d081884c7d65.qcow2` */
export function withVersion(name: string, version: number): string {
  return name.replace(URL_NAME, `$1-${version}$2$3`)
}

/** The version of `name` that a file is: 0 for the name itself, and undefined for a file from another source. */
export function versionOf(name: string, file: Pick<VolumeFile, 'name'>): number | undefined {
  if (file.name === name) return 0

  // The extension is ignored, because that of an .img file depends on its contents.
  const [, stem, tag] = URL_NAME.exec(name) ?? []
  const [, fileStem = '', fileTag] = URL_NAME.exec(file.name) ?? []
  if (stem === undefined || fileTag !== tag || !fileStem.startsWith(stem)) return undefined

  const version = /^(?:-(\d+))?$/.exec(fileStem.slice(stem.length))
  return version === null ? undefined : Number(version[1] ?? 0)
}

/** The stored versions of a download, the newest first. */
export function versionsOf(name: string, files: readonly VolumeFile[]): VolumeFile[] {
  const version = (file: VolumeFile): number => versionOf(name, file) ?? 0
  return files
    .filter((file) => versionOf(name, file) !== undefined)
    .toSorted((a, b) => createdMs(b) - createdMs(a) || version(b) - version(a))
}

export function createdMs({createdAt}: VolumeFile): number {
  return createdAt === undefined ? 0 : Date.parse(createdAt)
}

/** A URL, and what its server says about it. */
export interface PublishedFile {
  readonly url: string
  /** Its name on a storage, without a version. */
  readonly name: string
  /** Undefined if the server could not be asked, or names no size. */
  readonly sizeBytes: number | undefined
  /** True if the stored file is unpacked, so that only its name can tell the published size. */
  readonly isCompressed: boolean
  /** For a raw image, which keeps its size when its contents change. See `UrlHead`. */
  readonly validator?: string | undefined
}

/** The stored file that is still the published one, or else the name for a new download. */
export function chooseVersion(
  {isCompressed, name, sizeBytes, url, validator}: PublishedFile,
  files: readonly VolumeFile[],
): {readonly name: string; readonly current?: VolumeFile; readonly warning?: Prose} {
  const versions = versionsOf(name, files)
  if (validator !== undefined) {
    const wanted = withVersion(name, createHash('sha256').update(validator).digest().readUIntBE(0, 6))
    return {name: wanted, ...defined({current: versions.find((file) => file.name === wanted)})}
  }

  const [newest] = versions
  // Some servers answer every HEAD request with the size 0.
  if (sizeBytes === undefined || sizeBytes === 0) {
    if (newest === undefined) return {name}
    return {name: newest.name, current: newest, warning: uncheckedWarning(newest, `cannot get the size of ${url}`)}
  }

  const publishedBytes = (file: VolumeFile) => versionOf(name, file) || (isCompressed ? undefined : file.sizeBytes)
  const current = versions.find((file) => publishedBytes(file) === sizeBytes)
  if (current !== undefined) return {name: current.name, current}
  return {name: newest === undefined && !isCompressed ? name : withVersion(name, sizeBytes)}
}

export function uncheckedWarning({volume}: Pick<VolumeFile, 'volume'>, cause: string): Prose {
  return prose`using the stored ${volume}, which may be outdated: ${cause}`
}
