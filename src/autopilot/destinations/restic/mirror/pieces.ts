/** Divides a snapshot into pieces, each of which one `restic dump` reads. */

import {toText, type ByteString} from '../../../core/programs/tar-format.js'

const MIB = 2 ** 20
/** A remote folder is split if it has more than a quarter of the data, within these bounds. */
const PIECE_BYTES = {min: 4 * MIB, max: 1024 * MIB}
/** The amount of unwanted data that is read rather than starting another process. */
const PROCESS_BYTES = {local: 128 * MIB, remote: MIB}
/** How many files of one folder may be pieces of their own. Large subfolders justify more. */
const SINGLE_FILES = {base: 16, bytesPerExtra: 256 * MIB, max: 10_000}
/** Into how many files and subfolders a folder may be split because of its size. A larger folder justifies more. */
const CHILDREN = {base: 64, bytesPerExtra: 16 * MIB}

/** A file, or a folder with everything below it. */
export interface Piece {
  readonly path: ByteString
  readonly isFile: boolean
  /** The size of all its files, wanted or not. */
  readonly bytes: number
}

interface Folder {
  readonly name: ByteString
  bytes: number
  subfolderBytes: number
  /** The numbers of direct children that have wanted data. */
  readonly wanted: {files: number; folders: number}
  /** The pieces to read if the folder is split. Undefined if it cannot be. */
  pieces: Piece[] | undefined
}

/** Plans the pieces for a list of files. It keeps only the folders around the current file in memory. */
export class PiecePlanner {
  private readonly open = [emptyFolder('')]
  private readonly pieceBytes: number
  private readonly processBytes: number

  /** @param isRemote true if a download can be cut. Otherwise, folders are split only to skip unwanted data */
  constructor(totalBytes: number, isRemote: boolean) {
    this.pieceBytes = isRemote ? Math.min(Math.max(totalBytes / 4, PIECE_BYTES.min), PIECE_BYTES.max) : Infinity
    this.processBytes = isRemote ? PROCESS_BYTES.remote : PROCESS_BYTES.local
  }

  /** Adds a file that is not empty. Files must be added in the order of `sortKey`. */
  add(path: ByteString, bytes: number, isWanted: boolean): void {
    const parents = ['', ...path.split('/').slice(1)]
    const name = parents.pop()!
    let shared = 1
    while (shared < parents.length && this.open[shared]?.name === parents[shared]) shared++
    while (this.open.length > shared) this.leave()
    for (const parent of parents.slice(shared)) this.open.push(emptyFolder(parent))

    const folder = this.open.at(-1)!
    folder.bytes += bytes
    if (!isWanted) return

    folder.wanted.files++
    if (!isUsableName(name) || !path.startsWith('/') || folder.wanted.files > SINGLE_FILES.max) {
      folder.pieces = undefined
    }

    folder.pieces?.push({path, isFile: true, bytes})
  }

  /** Returns the pieces that hold all wanted files, in the order of those files. */
  finish(): Piece[] {
    while (this.open.length > 1) this.leave()
    return this.piecesOf(this.open[0]!, '/')
  }

  private leave(): void {
    const path = this.open.map(({name}) => name).join('/')
    const folder = this.open.pop()!
    const parent = this.open.at(-1)!
    parent.bytes += folder.bytes
    parent.subfolderBytes += folder.bytes

    const pieces = this.piecesOf(folder, path)
    if (pieces.length === 0) return

    parent.wanted.folders++
    if (!isUsableName(folder.name)) parent.pieces = undefined

    for (const piece of pieces) parent.pieces?.push(piece)
  }

  private piecesOf({bytes, pieces, subfolderBytes, wanted}: Folder, path: ByteString): Piece[] {
    const whole = [{path, isFile: false, bytes}]
    const hasManyFiles = wanted.files > SINGLE_FILES.base + subfolderBytes / SINGLE_FILES.bytesPerExtra
    if (pieces === undefined || hasManyFiles) return whole

    const skippedBytes = bytes - pieces.reduce((sum, piece) => sum + piece.bytes, 0)
    if (skippedBytes >= (pieces.length - 1) * this.processBytes) return pieces

    const hasFewChildren = wanted.files + wanted.folders <= CHILDREN.base + bytes / CHILDREN.bytesPerExtra
    return bytes > this.pieceBytes && hasFewChildren ? pieces : whole
  }
}

function emptyFolder(name: ByteString): Folder {
  return {name, bytes: 0, subfolderBytes: 0, wanted: {files: 0, folders: 0}, pieces: []}
}

/** True if a name can be passed to restic, which requires valid UTF-8. */
function isUsableName(name: ByteString): boolean {
  return !/^\.{0,2}$|[\0\uFFFD]/.test(toText(name))
}
