/**
 * Decides which of the files that a container has added need a mount. A file that these rules miss is still saved when
 * its container is replaced, so they lean towards taking a file for part of the application.
 */

import {posix} from 'node:path'
import {LIMITS} from '../../../../domain/limits.js'
import {formatSize} from '../../../../domain/text/size.js'
import {isWithin} from '../../../core/programs/paths.js'
import {foldersOf} from './changes.js'
import type {ContainerFile, LayerData} from './files.js'

type File = Pick<ContainerFile, 'bytes' | 'head' | 'path'>

const PHOTO = 'jpe?g|png|gif|webp|avif|hei[cf]|tiff?|dng|cr[23]|nef|arw|raf|orf|rw2|psd'
const RECORDING = 'mp[34]|m4[abv]|mov|mkv|avi|webm|wmv|mpe?g|m2ts|3gp|flac|ogg|opus|wav'
const DOCUMENT = 'pdf|docx?|xlsx?|pptx?|od[gpst]|rtf|epub|mobi|cb[rz]|eml|kdbx'
const PERSONAL_NAME = new RegExp(`\\.(?:${PHOTO}|${RECORDING}|${DOCUMENT})$`, 'i')
/** Many applications store an upload under a hash: JPEG, PNG, PDF, Matroska, and MP4 or HEIC. */
const PERSONAL_HEAD = /^(?:\u00FF\u00D8\u00FF|\u0089PNG|%PDF-|.E\u00DF\u00A3|.{4}ftyp)/s
const CAMERA_NAME = /\/(?:DSC[FN_]?|IMG_|PXL_|VID_)\d{4}[^/]*$/

/** An application keeps what its users give it in these, even below its web root. */
const UPLOAD_FOLDER = /^(?:.*[_-])?(?:uploads?|attachments?|photos?|documents|originals|recordings|scans)$/i
const ASSET_FOLDER =
  /^[._]?(?:assets|static(?:files)?|dist|build|next|nuxt|vendor|themes?|skins?|icons?|fonts?|plugins?|templates?|examples?|tests?|git)$/i
const SYSTEM_FILE = /^\/(?:etc|usr\/(?:local\/)?(?:lib|share))\//
const WEB_FILE = /\.(?:css|html?|js|php|woff2?)$/i
/** Icons and placeholders, which applications also generate. */
const ICON = /\.(?:gif|png|webp)$/i
const MAX_ICON_BYTES = 32 * 1024

/** Returns one entry for each folder with photos, videos or documents. */
export function personalData(added: readonly File[]): LayerData[] {
  const webRoots = new Set(added.filter(({path}) => WEB_FILE.test(path)).map(({path}) => posix.dirname(path)))
  const isAsset = ({bytes, path}: File): boolean =>
    SYSTEM_FILE.test(path) ||
    (ICON.test(path) && bytes <= MAX_ICON_BYTES) ||
    foldersOf(path).some((name) => ASSET_FOLDER.test(name)) ||
    ancestorsOf(path).some((folder) => webRoots.has(folder))

  const examples = new Map<string, string>()
  for (const file of added.toSorted((a, b) => (a.path < b.path ? -1 : 1))) {
    const {head, path} = file
    if (!PERSONAL_NAME.test(path) && !PERSONAL_HEAD.test(head)) continue

    const ancestors = ancestorsOf(path)
    const uploads = ancestors.find((folder) => UPLOAD_FOLDER.test(posix.basename(folder)))
    if (uploads === undefined && !CAMERA_NAME.test(path) && isAsset(file)) continue

    const mountPoint = uploads ?? ancestors.at(-1) ?? path
    if (!examples.has(mountPoint)) examples.set(mountPoint, path)
  }

  return [...examples]
    .filter(([mountPoint]) => !ancestorsOf(mountPoint).some((folder) => examples.has(folder)))
    .map(([mountPoint, path]) => ({path: mountPoint, title: `personal files such as ${path}`, mountPoint}))
}

/** If the files are too large to save, returns the deepest folder that holds most of them. */
export function oversizedData(added: readonly File[]): LayerData[] {
  if (!isOversized(added)) return []

  const sizes = new Map<string, number>()
  for (const {bytes, path} of added) {
    const folders = ancestorsOf(path)
    for (const folder of folders.length > 0 ? folders : [path]) sizes.set(folder, (sizes.get(folder) ?? 0) + bytes)
  }

  // A folder comes before its subfolders.
  const [top = '', most = 0] = [...sizes].reduce((largest, entry) => (entry[1] > largest[1] ? entry : largest))
  const [path = top] = [...sizes].findLast(([folder, bytes]) => isWithin(folder, top) && bytes > most / 2) ?? []
  return [{path, title: `more than ${formatSize(LIMITS.replacedFileBytes)} of files`, mountPoint: path}]
}

export function isOversized(added: readonly File[]): boolean {
  return added.reduce((sum, {bytes}) => sum + bytes, 0) > LIMITS.replacedFileBytes
}

/** Returns the folders that contain a path, outermost first, and without the root. */
function ancestorsOf(path: string): string[] {
  return foldersOf(path).map((_, index, names) => `/${names.slice(0, index + 1).join('/')}`)
}
