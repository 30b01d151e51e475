import {defined} from '../../../domain/defined.js'
import {METADATA_FOLDER} from '../../core/drivers/metadata.js'
import type {OnUnreadable, Payload} from '../../core/drivers/payload.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {packingProgram} from '../../core/programs/tar.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {fileSet, type FileSetSelection} from './file-set/file-set.js'
import type {ServiceFiles} from './kind.js'
import type {FileSelection} from './selection.js'
import {tarStream} from './tar-stream.js'

/**
 * Temporary files, such as database dumps, that were created on the service's host for this backup. The file at `folder
 * + path` appears in the backup as `path`.
 */
export interface Overlay {
  readonly folder: string
  /**
   * The paths at which the temporary files appear in the backup, replacing any real files there. Exclude patterns do
   * not apply to them. A path inside another one is ignored.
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
 * Returns a `Payload` that reads a service's files on demand, for a backup. In the payload, dumps or copies take the
 * place of live database files. Also returns the selection that it reads.
 * @param onUnreadable not used for disk images, because a guest needs all of them
 */
export function payloadOf(
  service: ServiceSettings,
  files: ServiceFiles,
  selection: FileSelection,
  overlay: Overlay,
  programs: Programs,
  onUnreadable: OnUnreadable,
): {readonly payload: Payload; readonly packed: FileSetSelection} {
  // The copy of an outer path may have a container's link on the way to an inner one, and links work in that folder.
  const stagedPaths = outermost(overlay.paths)
  const replaced = [...stagedPaths, ...overlay.omitted]
  const staged = stagedPaths.length === 0 ? undefined : {folder: overlay.folder, paths: stagedPaths}
  const paths = selection.paths.filter((root) => !replaced.some((path) => isWithin(root, path)))
  const hidden = staged === undefined ? replaced : [...replaced, staged.folder]
  const skipped = hidden.filter((path) => paths.some((root) => isWithin(path, root)))
  const reading = files.hasDiskImages === true ? {} : {onUnreadable}
  const originals = {
    ...reading,
    paths,
    exclude: selection.exclude,
    excludedPaths: [...selection.excludedPaths, ...skipped],
  }

  const packed = {...originals, host: service.host, staged}
  const tops = [...paths, ...stagedPaths]
  const stream = tarStream(packingProgram(packed, packed.excludedPaths), programs, {...reading, tops})
  // When restic reads files directly from disk, it cannot substitute a temporary copy for a live file, such as a
  // database. So allow direct reading only if the backup has no temporary files other than its metadata.
  const isDirect = allowsDirectRead(service, files) && stagedPaths.every((path) => path === METADATA_FOLDER)
  const tree = {...originals, ...defined({stagingFolder: staged?.folder, view: programs.view})}
  const payload = {
    stream,
    ...(isDirect && {tree}),
    ...(files.hasDiskImages !== true && {fileSet: fileSet(packed, programs)}),
  }
  return {payload, packed}
}
