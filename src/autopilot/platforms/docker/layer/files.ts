/**
 * Reads the files of a container through `docker cp`. They are a stranger's input, so the daemon resolves their links
 * inside the container, and nothing is extracted or opened on a host. It needs neither root nor a running container.
 */

import {createHash} from 'node:crypto'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isNotInContainer} from '../../../core/programs/docker-messages.js'
import {failureOfProgram, type Program} from '../../../core/programs/program.js'
import {TarSplitter, type TarPiece} from '../../../core/programs/tar-format.js'
import type {Docker} from '../backup/definitions.js'
import type {Container} from '../compose/types.js'
import {mountPointsOf, pathsToRead} from './changes.js'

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
  /** Equal for files with equal contents. Absent unless all of the file was read. */
  readonly digest?: string | undefined
  /** When a package manager has installed this path, in ms since 1970. */
  readonly installedAt?: number | undefined
}

interface ReadOptions {
  readonly headBytes?: number
  /** False if the head of a file is enough. Default: true. */
  readonly needsDigest?: (file: ContainerFile) => boolean
}

type ReadTar = (pieces: AsyncIterable<TarPiece>) => Promise<'continue' | 'stop'>

/** Reads some paths of a container, but not what is below them, and leaves out missing ones. Fails like `readArchive`. */
export function readFiles(
  container: Container,
  paths: readonly string[],
  daemon: Docker,
  options: ReadOptions,
): ResultAsync<ContainerFile[], Failure> {
  const wanted = new Set(paths)
  return safeTry(async function* () {
    const files: ContainerFile[] = []
    for (const root of pathsToRead(paths, mountPointsOf(container))) {
      const visit = (file: ContainerFile) => {
        if (wanted.has(file.path)) files.push(file)
        return wanted.has(root) ? 'stop' : 'continue'
      }

      yield* await readArchive(copyOf(container.id, root), visiting(root, visit, options), daemon)
    }

    return ok(files)
  })
}

/** False if all files below a path of a container, which may be a mount, are empty. Fails like `readArchive`. */
export async function hasContents(id: string, root: string, daemon: Docker): Promise<Result<boolean, Failure>> {
  let isFound = false
  const visit = ({bytes, path, type}: ContainerFile) => {
    // Docker does not follow a mount point that is a link in the image.
    isFound = bytes > 0 || (path === root && type === 'symlink')
    return isFound ? 'stop' : 'continue'
  }

  const read = await readArchive(copyOf(id, root), visiting(root, visit, {needsDigest: () => false}), daemon)
  return read.map(() => isFound)
}

/** Returns the command that prints a path and everything below it, including mounts. A missing path has no files. */
export function copyOf(containerId: string, root: string): Program {
  return {command: 'docker', args: ['cp', `${containerId}:${root}`, '-']}
}

/**
 * Reads the tar archive that a command prints. `read` must take all of it, or return `stop`. Fails like `Programs.run`,
 * and with `unexpected` if it is cut short.
 */
export async function readArchive(
  command: Program,
  read: ReadTar,
  {host, programs}: Docker,
): Promise<Result<void, Failure>> {
  const program = {...command, host}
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
  if (failed !== undefined) return command.command === 'docker' && isNotInContainer(failed) ? ok() : err(failed)
  return splitter.isComplete ? ok() : fail('unexpected', 'Docker sent only a part of the files')
}

/** Returns the path in the container of a name in the archive of `root`, which begins with the last name of `root`, if any. */
export function pathInContainer(root: string, name: string): string {
  return root + (root === '/' ? name : name.replace(/^[^/]*/, '')).replace(/\/$/, '')
}

/** Returns a reader that visits the files in the archive of `root`. */
export function visiting(
  root: string,
  visit: (file: ContainerFile) => 'continue' | 'stop',
  {headBytes = HEAD_BYTES, needsDigest}: ReadOptions = {},
): ReadTar {
  return async (pieces) => {
    let file: ContainerFile | undefined
    let hash = createHash('sha256')
    let left = 0
    for await (const piece of pieces) {
      if (piece.kind === 'header') {
        const {modifiedAt, name, storedBytes, type} = piece.header
        file = {path: pathInContainer(root, name), type, bytes: storedBytes, modifiedAt: modifiedAt * 1000, head: ''}
        hash = createHash('sha256')
        left = storedBytes
      } else if (piece.kind === 'contents' && file !== undefined) {
        file = {...file, head: file.head + piece.bytes.toString('latin1', 0, headBytes - file.head.length)}
        hash.update(piece.bytes)
        left -= piece.bytes.length
      }

      if (file === undefined || (left > 0 && (file.head.length < headBytes || needsDigest?.(file) !== false))) continue

      const digest = left === 0 && file.type === 'file' ? hash.digest('base64').slice(0, 22) : undefined
      if (visit({...file, digest}) === 'stop') return 'stop'

      file = undefined
    }

    return 'continue'
  }
}
