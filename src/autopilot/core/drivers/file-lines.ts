import {decodeUtf8, isPlainName, type ByteString} from '../programs/file-names.js'
import {recordBatches, type Chunks} from '../programs/streams.js'

/** Tells whether a reader of a file list has any use for the file at an absolute path. */
export interface PathTest {
  (path: string): boolean
  /** If set, no path outside these folders passes. */
  readonly folders?: readonly string[]
}

const PATH_START = '{"path":"'
const INODE = '"inode":'
const NEWLINE = 0x0a
/** With more folders, searching for each of them takes longer than testing each line. */
const MAX_SEARCHED_FOLDERS = 8

/**
 * Splits a stored file list, which has one JSON object per file, into batches of lines. Leaves out lines whose path fails
 * `isWanted`, because parsing takes most of the time. Some unwanted lines remain, so callers still test what they
 * parse. Throws like `splitRecords`.
 */
export async function* fileLines(chunks: Chunks, isWanted?: PathTest): AsyncGenerator<ByteString[], undefined> {
  if (isWanted === undefined) return yield* recordBatches(chunks, '\n')

  const {folders} = isWanted
  // A name that is not valid UTF-8 has other bytes in the list than in its text.
  const isSearchable =
    folders !== undefined && folders.length <= MAX_SEARCHED_FOLDERS && folders.every((folder) => isPlainName(folder))
  const relevant = isSearchable ? linesAround(chunks, [...folders, '\\', INODE]) : chunks
  for await (const lines of recordBatches(relevant, '\n')) yield lines.filter((line) => mayBeWanted(line, isWanted))
}

/** Drops the complete lines of each chunk in which none of some texts occurs, without decoding them. */
async function* linesAround(chunks: Chunks, texts: readonly string[]): Chunks {
  for await (const chunk of chunks) {
    const bytes = Buffer.from(chunk.buffer, chunk.byteOffset, chunk.length)
    const firstEnd = bytes.indexOf(NEWLINE)
    if (firstEnd < 0 || texts.some((text) => bytes.includes(text, firstEnd))) yield bytes
    else yield Buffer.concat([bytes.subarray(0, firstEnd), bytes.subarray(bytes.lastIndexOf(NEWLINE))])
  }
}

function mayBeWanted(line: ByteString, isWanted: PathTest): boolean {
  if (!line.startsWith(PATH_START)) return true

  const path = decodeUtf8(line.slice(PATH_START.length, line.indexOf('"', PATH_START.length)))
  const hasEscapes = path.includes('\\')
  if (hasEscapes || !isPlainName(path) || isWanted(path)) return true

  // The first name of a hard-linked file decides how its other names are listed.
  return line.includes(INODE)
}
