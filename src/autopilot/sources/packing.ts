import {METADATA_FOLDER} from '../catalog/metadata.js'
import type {Payload} from '../catalog/payload.js'
import {isWithin} from '../programs/paths.js'
import type {Programs} from '../programs/program.js'
import {packingProgram} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import {fileSet} from './file-set/file-set.js'
import type {ServiceFiles} from './kind.js'
import type {Selection} from './selection.js'
import {tarStream} from './tar-stream.js'

/**
 * Temporary files, such as database dumps, that were created on the service's host for this backup. The file at `folder
 * + path` appears in the backup as `path`.
 */
export interface Overlay {
  readonly folder: string
  /**
   * The paths of the temporary files, as they will appear in the backup. Each is stored instead of the real file at
   * that path, even if an exclude pattern matches. No path may lie inside another.
   */
  readonly paths: readonly string[]
  /**
   * Files and directories to omit from the backup. Each must be one of the service's backed-up paths, or lie inside
   * one.
   */
  readonly omitted: readonly string[]
}

/**
 * True if a destination such as restic may read the files directly from disk, instead of receiving them as a tar
 * archive.
 */
export function allowsDirectRead({host, paths}: ServiceSettings, files: ServiceFiles): boolean {
  return host === undefined && (paths.length > 0 || files.allowsDirectRead === true)
}

/**
 * Returns the object through which a destination reads a service's files: as a tar stream or, where possible, one by
 * one. It supplies dumps or copies in place of live database files. This call itself reads nothing.
 */
export function payloadOf(
  service: ServiceSettings,
  files: ServiceFiles,
  selection: Selection,
  overlay: Overlay,
  programs: Programs,
): Payload {
  const replaced = [...overlay.paths, ...overlay.omitted]
  const staged = overlay.paths.length === 0 ? undefined : {folder: overlay.folder, paths: overlay.paths}
  const paths = selection.paths.filter((root) => !replaced.some((path) => isWithin(root, path)))
  const hidden = staged === undefined ? replaced : [...replaced, staged.folder]
  const skipped = hidden.filter((path) => paths.some((root) => isWithin(path, root)))
  const originals = {paths, exclude: selection.exclude, excludedPaths: [...selection.excludedPaths, ...skipped]}

  const packed = {...originals, host: service.host, staged}
  const stream = tarStream(packingProgram(packed, packed.excludedPaths), programs)
  // Some backups store a temporary copy in place of a live file, such as a database. restic cannot make that
  // substitution, so it must not read the files directly then. It can only add the top-level metadata folder.
  const isDirect = allowsDirectRead(service, files) && overlay.paths.every((path) => path === METADATA_FOLDER)
  const tree = staged === undefined ? originals : {...originals, stagingFolder: staged.folder}
  return {
    stream,
    ...(isDirect && {tree}),
    ...(files.hasDiskImages !== true && {fileSet: fileSet(packed, programs)}),
  }
}
