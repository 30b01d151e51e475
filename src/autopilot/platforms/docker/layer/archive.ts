/**
 * Saves the files of containers that are about to be replaced. They are a stranger's input and may hold secrets, so
 * they go into one private tar archive on the containers' host, and are never unpacked.
 */

import {randomUUID} from 'node:crypto'
import type {Writable} from 'node:stream'
import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {ignoreFailure} from '../../../../domain/minor-failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {DAY_MS} from '../../../../domain/time/duration.js'
import {isWithin, query} from '../../../core/programs/paths.js'
import {failureOfProgram} from '../../../core/programs/program.js'
import {BLOCK, padded, withRecords, type TarPiece} from '../../../core/programs/tar-format.js'
import {REPLACED_FILES} from '../../../core/secret-paths.js'
import {SAVED_FILES_DAYS, type SavedFiles} from '../../../core/settings/update.js'
import type {Docker} from '../backup/definitions.js'
import type {Container} from '../compose/types.js'
import archiveFolder from './archive-folder.sh'
import {mountPointsOf, pathsToRead} from './changes.js'
import {copyOf, pathInContainer, readArchive, type ContainerFile} from './files.js'
import writeArchive from './write-archive.sh'

const FOLDER = shellScript([archiveFolder], {REPLACED_FILES})
const WRITE = shellScript([writeArchive])
const MAX_EXAMPLES = 3

export interface OwnFiles {
  readonly container: Container
  readonly files: readonly ContainerFile[]
}

/** Deletes the expired archives of all services on a host, and returns their folder. Fails like `Programs.run`. */
export function pruneArchives(now: number, {host, programs}: Docker): ResultAsync<string, Failure> {
  const printed = query(FOLDER, ['sh', digitsOf(now - SAVED_FILES_DAYS * DAY_MS)], host, programs)
  return printed.andThen(([folder = '']) =>
    folder.startsWith('/') ? ok(folder) : fail('unexpected', 'docker info printed no root folder'),
  )
}

/**
 * Writes an archive with a folder for each container. Fails like `Programs.run`, and leaves no archive then.
 * Fails with `refused` if one of the containers mounts the home folder in which the archive would be.
 */
export function saveFiles(
  service: string,
  all: readonly OwnFiles[],
  now: number,
  daemon: Docker,
): ResultAsync<SavedFiles, Failure> {
  const {host, programs} = daemon
  return safeTry(async function* () {
    const folder = yield* pruneArchives(now, daemon)
    yield* checkOutsideMounts(folder, all)

    const name = `${digitsOf(now)}-${service.replaceAll(/[^\w.-]/g, '_')}-${randomUUID().slice(0, 4)}.tar`
    const path = `${folder}/${name}`
    const program = {command: 'sh', args: ['-c', WRITE, 'sh', folder, name], name: `writing ${path}`, host}
    const {ended, process: child} = await programs.start(program, true)
    child.stdout.resume()
    const copied = await copyFiles(all, child.stdin, daemon)
    child.stdin.end(Buffer.alloc(2 * BLOCK))

    const failed = failureOfProgram(program, await ended) ?? (copied.isErr() ? copied.error : undefined)
    if (failed === undefined) {
      return ok({path, files: copied.unwrapOr(0), examples: examplesOf(all), ...(host && {host: host.destination})})
    }

    const removed = await programs.uninterruptible().run({command: 'rm', args: ['-f', '--', path], host})
    ignoreFailure(removed, 'the incomplete archive expires like the others')
    return err(failed)
  })
}

function examplesOf(all: readonly OwnFiles[]): string[] {
  const names = all.flatMap(({container, files}) => files.map(({path}) => `${container.name}:${path}`))
  return names.sort().slice(0, MAX_EXAMPLES)
}

/** A container that mounts `/` or Docker's own folder, as monitoring does, can read all layers anyway. */
function checkOutsideMounts(folder: string, all: readonly OwnFiles[]): Result<void, Failure> {
  const mounts = folder.endsWith(`/.local/share/${REPLACED_FILES}`)
    ? all.flatMap(({container}) => container.mounts)
    : []
  const mount = mounts.find(({source}) => source.length > 1 && isWithin(folder, source))
  if (mount === undefined) return ok()
  return fail('refused', `${folder} is not private, because a container mounts ${mount.source}`, {
    hint: 'Mount only the folders that the container needs, or let the autopilot log in as root',
  })
}

/** Returns the number of copied files. */
function copyFiles(all: readonly OwnFiles[], archive: Writable, daemon: Docker): ResultAsync<number, Failure> {
  const write = (bytes: Buffer) =>
    new Promise<boolean>((resolve) => void archive.write(bytes, (error) => resolve(!error)))
  return safeTry(async function* () {
    let count = 0
    for (const {container, files} of all) {
      const wanted = new Set(files.map(({path}) => path))
      const before = wanted.size
      for (const root of pathsToRead([...wanted], mountPointsOf(container))) {
        let isWritten = true
        const copy = async (pieces: AsyncIterable<TarPiece>) => {
          for await (const bytes of entriesOf(pieces, root, wanted, container.name)) {
            isWritten = await write(bytes)
            if (!isWritten) return 'stop'
          }

          return 'continue'
        }

        yield* await readArchive(copyOf(container.id, root), copy, daemon)
        if (!isWritten) return fail('task-failed', 'the archive was cut short')
      }

      count += before - wanted.size
    }

    return ok(count)
  })
}

/** Yields the entries of the wanted paths, renamed to `CONTAINER/PATH`, and takes those paths out of `wanted`. */
async function* entriesOf(
  pieces: AsyncIterable<TarPiece>,
  root: string,
  wanted: Set<string>,
  container: string,
): AsyncGenerator<Buffer> {
  let left = 0
  let padding = 0
  for await (const piece of pieces) {
    if (piece.kind === 'header') {
      const {link, name, storedBytes, type} = piece.header
      const path = pathInContainer(root, name)
      if (!wanted.delete(path)) continue

      const target = type === 'link' && {linkpath: container + pathInContainer(root, link)}
      left = storedBytes
      padding = padded(storedBytes) - storedBytes
      yield withRecords(piece.bytes, {path: container + path, ...target})
    } else if (piece.kind === 'contents' && left > 0) {
      left -= piece.bytes.length
      yield left > 0 ? piece.bytes : Buffer.concat([piece.bytes, Buffer.alloc(padding)])
    }
  }
}

/** Such as `20270131043000`, in UTC. */
function digitsOf(time: number): string {
  return new Date(time).toISOString().slice(0, 19).replaceAll(/\D/g, '')
}
