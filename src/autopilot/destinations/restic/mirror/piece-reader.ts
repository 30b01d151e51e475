import type {ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {ByteReader} from '../../../../domain/shell/byte-reader.js'
import type {Sink} from '../../../core/drivers/payload.js'
import {isWithin} from '../../../core/programs/paths.js'
import {readEntries, type Take, type TarEntry} from '../../../core/programs/tar-entries.js'
import {toText} from '../../../core/programs/tar-format.js'
import {chunksOf, DownloadError} from '../download.js'
import type {Piece} from './pieces.js'

/** restic may end by itself if it has at most this much output left. Otherwise it is stopped. */
const MAX_REST_BYTES = 2 ** 20

/** Reads the contents of files from the pieces of a snapshot, one piece at a time. */
export class PieceReader {
  private position = 0
  private data: AsyncGenerator<Uint8Array, void> | undefined
  private files: ReturnType<typeof readEntries> | undefined

  constructor(
    private readonly pieces: readonly Piece[],
    private readonly dump: (path: string, sink: Sink) => ResultAsync<void, Failure>,
  ) {}

  /** Skips ahead to a file's contents. Throws a `DownloadError` if restic fails, and another error for damage. */
  async find(entry: TarEntry): Promise<Take> {
    while (!isWithin(entry.path, this.pieces[this.position]?.path ?? entry.path)) {
      await this.finish()
      this.position++
    }

    // If restic loses the connection while it loads a folder, it ends the archive early and reports success. So a file
    // is missing only if a second download lacks it too.
    const piece = this.pieces[this.position]
    const take = piece && ((await this.search(piece, entry)) ?? (await this.search(piece, entry)))
    if (take === undefined) throw new Error(`${toText(entry.path)} is missing`)
    return take
  }

  /** Ends the current piece, after its last wanted file has been read. */
  async finish(): Promise<void> {
    let restBytes = 0
    try {
      for await (const chunk of this.data ?? []) {
        restBytes += chunk.length
        if (restBytes > MAX_REST_BYTES) break
      }
    } catch (error) {
      // The wanted files have matched their checksums, so a failure after them does not matter.
      if (!(error instanceof DownloadError)) throw error
    }

    await this.cancel()
  }

  /** Stops the current download, if any. */
  async cancel(): Promise<void> {
    await this.data?.return()
    this.data = undefined
    this.files = undefined
  }

  private async search(piece: Piece, {path, size}: TarEntry): Promise<Take | undefined> {
    this.data ??= chunksOf((sink) => this.dump(toText(piece.path), sink))
    if (piece.isFile) {
      const reader = new ByteReader(this.data)
      return (length) => reader.take(length)
    }

    this.files ??= readEntries(this.data)
    for (let next = await this.files.next(); next.done !== true; next = await this.files.next()) {
      const {entry, take} = next.value
      if (entry.path === path && entry.size === size) return take
    }

    await this.cancel()
    return undefined
  }
}
