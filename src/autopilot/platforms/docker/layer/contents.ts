/** Recognizes programs and personal files by their names or first bytes. */

import {posix} from 'node:path'
import {SQLITE_HEADER} from '../../databases/engines/sqlite.js'
import {ancestorsOf, foldersOf} from './changes.js'
import type {ContainerFile} from './files.js'
import type {LayerData} from './places.js'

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
/** Containers download or build these, so the image has no copy of their pictures. */
const ASSET_FOLDER = /^(?:assets|static|dist|build|vendor|themes?|skins?|plugins?)$/i
const WEB_FILE = /\.(?:css|html?|js|php|woff2?)$/i
/** Icons and placeholders, which applications also generate. */
const ICON = /\.(?:gif|png|webp)$/i
const MAX_ICON_BYTES = 32 * 1024

/** Scripts that belong to the data: settings, and the index.php that hides a folder's list of files. */
const DATA_SCRIPT = /\/(?:config|data|uploads?)\/|\/(?:config|settings)\.[^/]*$/
const SIGNATURE = new RegExp(`${PERSONAL_HEAD.source}|^(?:${SQLITE_HEADER}|\u007FELF|#!)`, 's')

/** Keeps only the bytes by which a file is recognized, because others may be a secret. */
export function signatureOf(head: string): string {
  return SIGNATURE.exec(head)?.[0] ?? ''
}

/** True for a compiled program or library. */
export function isBinary({head, path}: File): boolean {
  return head.startsWith('\u007FELF') || /\.(?:a|dll|jar|pyc|wasm)$/.test(path)
}

/** True for a file that makes its folder a program's folder. */
export function isProgram(file: File): boolean {
  const isScript = file.head.startsWith('#!') || /\.(?:[cm]?js|php|pl|py|rb)$/.test(file.path)
  return isBinary(file) || (isScript && !DATA_SCRIPT.test(file.path))
}

function isPersonal({head, path}: File): boolean {
  return PERSONAL_NAME.test(path) || PERSONAL_HEAD.test(head)
}

/** True for a file that is no part of a program, whatever its type or age. Immich gives an upload the date of the photo. */
export function isUpload(file: File): boolean {
  return /\/uploads?\//i.test(file.path) || (isPersonal(file) && CAMERA_NAME.test(file.path))
}

/** Returns one entry for each folder with photos, videos or documents. An update still saves a file that this misses. */
export function personalData(files: readonly File[]): LayerData[] {
  const webRoots = new Set(files.filter(({path}) => WEB_FILE.test(path)).map(({path}) => posix.dirname(path)))
  const isAsset = ({bytes, path}: File): boolean =>
    (ICON.test(path) && bytes <= MAX_ICON_BYTES) ||
    foldersOf(path).some((name) => ASSET_FOLDER.test(name)) ||
    ancestorsOf(path).some((folder) => webRoots.has(folder))

  const examples = new Map<string, string>()
  for (const file of files.filter((candidate) => isPersonal(candidate))) {
    const {path} = file
    const ancestors = ancestorsOf(path)
    const uploads = ancestors.find((folder) => UPLOAD_FOLDER.test(posix.basename(folder)))
    if (uploads === undefined && !CAMERA_NAME.test(path) && isAsset(file)) continue

    const mountPoint = uploads ?? ancestors.at(-1) ?? path
    if (!examples.has(mountPoint)) examples.set(mountPoint, path)
  }

  return [...examples].map(([mountPoint, path]) => ({
    path: mountPoint,
    title: `personal files such as ${path}`,
    mountPoint,
  }))
}
