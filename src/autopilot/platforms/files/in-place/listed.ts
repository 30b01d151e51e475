/** Compares the file list of a backup with the host. This is quick, because it reads the contents of no file. */

import {counted} from '../../../../domain/text/lines.js'
import {quoted} from '../../../backup/changes/wording.js'
import {METADATA_FOLDER} from '../../../core/drivers/metadata.js'
import {isLossy, toBytes} from '../../../core/programs/file-names.js'
import {isWithin} from '../../../core/programs/paths.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'
import type {LiveFile} from './survey.js'
import {isPlainPath, type DesiredFile, type Tree} from './tree.js'

const MAX_LINES = 10

/** Converts a file list to the files to restore. Lossy names are left out, because they match no file on the host. */
export function treeOfList(files: Iterable<FileEntry>): Tree {
  const tree: Tree = new Map()
  for (const {modifiedAt, path, sizeBytes, type} of files) {
    if (!isPlainPath(path) || isWithin(path, METADATA_FOLDER) || isLossy(path)) continue

    const wanted: DesiredFile = {
      type: type === 'link' ? 'file' : type,
      state: 'missing',
      size: type === 'file' ? sizeBytes : undefined,
      mtime: modifiedAt?.toString(),
    }
    tree.set(toBytes(path), wanted)
  }

  return tree
}

export function hasSizeAndTime({mtime, size}: DesiredFile, file: LiveFile): boolean {
  if (file.type !== 'file') return true

  const hasTime = mtime === undefined || Math.abs(Number(mtime) - Number(file.mtime)) < 1
  return hasTime && (size ?? file.size) === file.size
}

/** Formats the first names as indented lines, and counts the rest. */
export function nameLines(names: readonly string[]): string[] {
  const lines = names.slice(0, MAX_LINES).map((name) => `  ${quoted(name)}`)
  return names.length > MAX_LINES ? [...lines, `  and ${counted(names.length - MAX_LINES, 'other')}`] : lines
}
