import {splitRecords, type Chunks} from '../programs/streams.js'
import {toText, type ByteString} from '../programs/tar-format.js'

/** Tells whether a reader of a file list has any use for the file at an absolute path. */
export type PathTest = (path: string) => boolean

const PATH_START = '{"path":"'

/**
 * Splits a stored file list, which has one JSON object per file, into its lines. Leaves out lines whose path fails
 * `isWanted`, because parsing takes most of the time. Some unwanted lines remain, so callers still test what they
 * parse. Throws like `splitRecords`.
 */
export function fileLines(chunks: Chunks, isWanted?: PathTest): AsyncGenerator<ByteString, undefined> {
  if (isWanted === undefined) return splitRecords(chunks, '\n')
  return splitRecords(chunks, '\n', (line) => mayBeWanted(line, isWanted))
}

function mayBeWanted(line: ByteString, isWanted: PathTest): boolean {
  if (!line.startsWith(PATH_START)) return true

  const path = line.slice(PATH_START.length, line.indexOf('"', PATH_START.length))
  const hasEscapes = path.includes('\\')
  if (hasEscapes || isWanted(toText(path))) return true

  // The first name of a hard-linked file decides how its other names are listed.
  return line.includes('"inode":')
}
