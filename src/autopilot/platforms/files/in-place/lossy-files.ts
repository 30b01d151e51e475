import {counted} from '../../../../domain/text/lines.js'
import {pairByName} from '../../../backup/changes/equal-names.js'
import {isLossy, isPlainName, toText, type ByteString} from '../../../core/programs/file-names.js'
import type {FileEntry} from '../../../core/state/catalog-records.js'
import type {RestoreSite, LiveFile} from './survey.js'
import {copyString, storedPath} from './tree.js'

/** Compares the files that a list has under lossy names with the host, for a plan. A restore reads their exact names. */
export class LossyFiles {
  readonly listed: FileEntry[] = []
  readonly #live: (FileEntry & {readonly hostPath: ByteString})[] = []

  constructor(list: Iterable<FileEntry>) {
    for (const file of list) if (isLossy(file.path)) this.listed.push(file)
  }

  addLive({mtime, path, size, type}: LiveFile, {roots}: RestoreSite): void {
    if (this.listed.length === 0 || type === 'directory' || isPlainName(toText(path))) return

    const version = {modifiedAt: Math.floor(Number(mtime)), sizeBytes: type === 'file' ? size : undefined}
    this.#live.push({path: toText(storedPath(path, roots)), type, ...version, hostPath: copyString(path)})
  }

  /**
   * `missing` are the files for which the host has no file of an equal name left. The `unknown` ones have one, with
   * another size or time, which may be another file. `paired` has the host's paths of all others and of the unknown.
   */
  compare(): {missing: FileEntry[]; unknown: FileEntry[]; paired: Set<ByteString>} {
    const files = this.listed.filter(({type}) => type !== 'directory')
    const pairs = pairByName(files, this.#live)
    const differs = (file: FileEntry, {modifiedAt, sizeBytes} = pairs.get(file) ?? file): boolean =>
      modifiedAt !== file.modifiedAt || sizeBytes !== file.sizeBytes
    return {
      missing: files.filter((file) => !pairs.has(file)),
      unknown: files.filter((file) => differs(file)),
      paired: new Set(pairs.values().map(({hostPath}) => hostPath)),
    }
  }
}

export const unknownText = (files: number): string =>
  `cannot tell whether ${counted(files, 'file')} whose name is not UTF-8 changed or went missing`
