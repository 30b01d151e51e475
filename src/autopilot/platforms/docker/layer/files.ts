/**
 * Reads the files of a container through `docker cp`. They are a stranger's input, so the daemon resolves their links
 * inside the container, and nothing is extracted or opened on a host. It needs neither root nor a running container.
 */

import {err, ok, type Result} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {isNotInContainer} from '../../../core/programs/docker-messages.js'
import {failureOfProgram} from '../../../core/programs/program.js'
import {TarSplitter} from '../../../core/programs/tar-format.js'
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

/**
 * Visits a path of a container and everything below it, including mounts, until `visit` returns `stop`. A path that
 * does not exist has no files. Fails like `Programs.run`, and with `unexpected` if the answer is cut short.
 */
export async function visitFiles(
  containerId: string,
  root: string,
  visit: (file: ContainerFile) => 'continue' | 'stop',
  {host, programs}: Docker,
): Promise<Result<void, Failure>> {
  const program = {command: 'docker', args: ['cp', `${containerId}:${root}`, '-'], host}
  const {ended, process: child, stop} = await programs.start(program, true)
  child.stdin.end()

  const splitter = new TarSplitter()
  for await (const file of filesIn(child.stdout, splitter, root)) {
    if (visit(file) === 'continue') continue

    stop()
    return ok()
  }

  const failed = failureOfProgram(program, await ended)
  if (failed !== undefined) return isNotInContainer(failed) ? ok() : err(failed)
  return splitter.isComplete ? ok() : fail('unexpected', `docker cp sent only a part of ${root}`)
}

async function* filesIn(
  chunks: AsyncIterable<Buffer>,
  splitter: TarSplitter,
  root: string,
): AsyncGenerator<ContainerFile> {
  let file: ContainerFile | undefined
  for await (const chunk of chunks) {
    for (const piece of splitter.split(chunk)) {
      if (piece.kind === 'header') {
        const {modifiedAt, name, storedBytes, type} = piece.header
        // The archive begins with the last name of `root`.
        const path = root + name.replace(/^[^/]*/, '').replace(/\/$/, '')
        file = {path, type, bytes: storedBytes, modifiedAt: modifiedAt * 1000, head: ''}
      } else if (piece.kind === 'contents' && file !== undefined) {
        file = {...file, head: file.head + piece.bytes.toString('latin1', 0, HEAD_BYTES - file.head.length)}
      }

      if (file !== undefined && file.head.length === Math.min(file.bytes, HEAD_BYTES)) {
        yield file
        file = undefined
      }
    }
  }
}
