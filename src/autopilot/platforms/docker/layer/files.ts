/**
 * Reads the files of a container through `docker cp`. They are a stranger's input, so the daemon resolves their links
 * inside the container, and nothing is extracted or opened on a host. It needs neither root nor a running container.
 */

import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isNotInContainer} from '../../../core/programs/docker-messages.js'
import {failureOfProgram} from '../../../core/programs/program.js'
import {TarSplitter, type TarPiece} from '../../../core/programs/tar-format.js'
import type {Docker} from '../backup/definitions.js'

const HEAD_BYTES = 16

export interface ContainerFile {
  /** The absolute path in the container. */
  readonly path: string
  /** As in `TarHeader`. */
  readonly type: string
  readonly bytes: number
  /** In ms since 1970. */
  readonly modifiedAt: number
  /** The first bytes of the file, one character each. */
  readonly head: string
}

/** A database, a store or a folder of files. */
export interface LayerData {
  /** Its file or folder in the container. */
  readonly path: string
  /** Such as `SQLite in /config/app.db`. */
  readonly title: string
  /** The path at which a mount would keep it. */
  readonly mountPoint: string
}

/**
 * Visits a path of a container and everything below it, including mounts, until `visit` returns `stop`. A path that
 * does not exist has no files. Fails like `Programs.run`, and with `unexpected` if the answer is cut short.
 */
export function visitFiles(
  containerId: string,
  root: string,
  visit: (file: ContainerFile) => 'continue' | 'stop',
  daemon: Docker,
): Promise<Result<void, Failure>> {
  const read = async (pieces: AsyncIterable<TarPiece>) => {
    for await (const file of filesIn(pieces, root)) if (visit(file) === 'stop') return 'stop'
    return 'continue'
  }

  return readArchive(containerId, root, read, daemon)
}

/** Like `visitFiles`, for the raw tar archive. `read` must take all of it, or return `stop`. */
export async function readArchive(
  containerId: string,
  root: string,
  read: (pieces: AsyncIterable<TarPiece>) => Promise<'continue' | 'stop'>,
  {host, programs}: Docker,
): Promise<Result<void, Failure>> {
  const program = {command: 'docker', args: ['cp', `${containerId}:${root}`, '-'], host}
  const {ended, process: child, stop} = await programs.start(program, true)
  child.stdin.end()

  const splitter = new TarSplitter()
  async function* pieces(): AsyncGenerator<TarPiece> {
    for await (const chunk of child.stdout) yield* splitter.split(chunk)
  }

  if ((await read(pieces())) === 'stop') {
    stop()
    return ok()
  }

  const failed = failureOfProgram(program, await ended)
  if (failed !== undefined) return isNotInContainer(failed) ? ok() : err(failed)
  return splitter.isComplete ? ok() : fail('unexpected', `docker cp sent only a part of ${root}`)
}

/** Returns the path in the container of a name in the archive of `root`, which begins with the last name of `root`. */
export function pathInContainer(root: string, name: string): string {
  return root + name.replace(/^[^/]*/, '').replace(/\/$/, '')
}

async function* filesIn(pieces: AsyncIterable<TarPiece>, root: string): AsyncGenerator<ContainerFile> {
  let file: ContainerFile | undefined
  for await (const piece of pieces) {
    if (piece.kind === 'header') {
      const {modifiedAt, name, storedBytes, type} = piece.header
      file = {path: pathInContainer(root, name), type, bytes: storedBytes, modifiedAt: modifiedAt * 1000, head: ''}
    } else if (piece.kind === 'contents' && file !== undefined) {
      file = {...file, head: file.head + piece.bytes.toString('latin1', 0, HEAD_BYTES - file.head.length)}
    }

    if (file !== undefined && file.head.length === Math.min(file.bytes, HEAD_BYTES)) {
      yield file
      file = undefined
    }
  }
}
