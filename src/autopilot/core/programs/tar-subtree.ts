import {mayBeWithin, toText} from './file-names.js'
import {isWithin} from './paths.js'
import type {Chunks} from './streams.js'
import {BLOCK, padded, TarSplitter, withRecords, type TarHeader} from './tar-format.js'
import {absoluteName} from './tar.js'

/** One file or directory in a backup, with everything below it. */
export interface Subtree {
  /** Absolute path of the file or folder to extract from the backup. */
  readonly path: string
  /**
   * Hard links whose data is outside the folder being extracted. For example, when extracting `/b`, tar may hold the
   * data of `/b/file` (`link`) under `/a/file` (`stored`). List only one link per file.
   */
  readonly outsideLinks?: readonly {readonly stored: string; readonly link: string}[]
}

/**
 * Filters a tar archive down to one subtree and its parent directories. Headers are copied, so all attributes survive.
 * Reads the whole input, because its integrity may only be checked at the end.
 * @throws if the archive is invalid or incomplete
 */
export async function* subtreeOf(chunks: Chunks, {outsideLinks = [], path: root}: Subtree): Chunks {
  const newNames = new Map(outsideLinks.map(({link, stored}) => [stored, link]))

  /** Returns the header to write to the filtered tar archive, or undefined to skip the entry. */
  function select(bytes: Buffer, {raw, sparseBytes, type}: TarHeader): Buffer | undefined {
    const file = absoluteName(toText(raw.name))
    const newName = newNames.get(file)
    if (newName !== undefined) {
      return withRecords(bytes, {[sparseBytes === undefined ? 'path' : 'GNU.sparse.name']: `.${newName}`})
    }

    if (!mayBeWithin(file, root)) return type === 'directory' && isWithin(root, file) ? bytes : undefined

    const newTarget = type === 'link' ? newNames.get(absoluteName(toText(raw.link))) : undefined
    if (newTarget === undefined) return bytes
    return newTarget === file ? undefined : withRecords(bytes, {linkpath: `.${newTarget}`})
  }

  const splitter = new TarSplitter()
  let missingBytes = 0
  for await (const chunk of chunks) {
    const kept: Buffer[] = []
    for (const piece of splitter.split(chunk)) {
      if (piece.kind === 'header') {
        const header = select(piece.bytes, piece.header)
        if (header === undefined) continue

        kept.push(header)
        missingBytes = padded(piece.header.storedBytes)
      } else if (missingBytes > 0) {
        kept.push(piece.bytes)
        missingBytes -= piece.bytes.length
      }
    }

    if (kept.length > 0) yield Buffer.concat(kept)
  }

  if (!splitter.isComplete) throw new Error(splitter.defect ?? 'the end of the archive is missing')

  yield Buffer.alloc(2 * BLOCK)
}
