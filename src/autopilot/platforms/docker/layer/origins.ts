/** Reads what a container's files may have come from: its image, and the packages that it has installed. */

import {posix} from 'node:path'
import type {Result, ResultAsync} from 'neverthrow'
import type {Failure} from '../../../../domain/failure.js'
import {shellScript} from '../../../../domain/shell/script.js'
import {MIB} from '../../../../domain/units.js'
import {toText} from '../../../core/programs/tar-format.js'
import type {Docker} from '../backup/definitions.js'
import {TEST_LABEL, type Container} from '../compose/types.js'
import type {LayerChanges} from './changes.js'
import {isProgram} from './contents.js'
import exportImage from './export-image.sh'
import {readArchive, readFiles, visiting, type ContainerFile} from './files.js'

const EXPORT = shellScript([exportImage], {TEST_LABEL})
/** The files in which dpkg and apk list the paths that they have installed. */
const PACKAGE_LIST = /^\/(?:var\/lib\/dpkg\/info\/[^/]+\.list|(?:usr\/)?lib\/apk\/db\/installed)$/
const MAX_LIST_BYTES = 16 * MIB

export interface ImageFiles {
  readonly digests: readonly string[]
  /** The folders that have a program in them. */
  readonly programFolders: readonly string[]
}

/** Reads a whole image. Fails like `readArchive`. */
export async function readImageFiles(container: Container, daemon: Docker): Promise<Result<ImageFiles, Failure>> {
  const digests: string[] = []
  const folders = new Set<string>()
  const visit = (file: ContainerFile) => {
    if (file.digest !== undefined) digests.push(file.digest)
    if (isProgram(file)) folders.add(posix.dirname(file.path))
    return 'continue' as const
  }

  const platform = `--platform=${container.imageSource?.platform ?? ''}`
  const command = {command: 'sh', name: 'docker export', args: ['-c', EXPORT, 'sh', platform, '--', container.image]}
  return (await readArchive(command, visiting('/', visit), daemon)).map(() => ({digests, programFolders: [...folders]}))
}

/** Returns when the container has installed each path of its packages, in ms since 1970. Fails like `readFiles`. */
export function readPackages(
  container: Container,
  changes: LayerChanges,
  daemon: Docker,
): ResultAsync<Map<string, number>, Failure> {
  const paths = [...changes.keys()].filter((path) => PACKAGE_LIST.test(path))
  return readFiles(container, paths, daemon, {headBytes: MAX_LIST_BYTES}).map(
    (lists) =>
      new Map(lists.flatMap(({head, modifiedAt}) => packagePaths(toText(head)).map((path) => [path, modifiedAt]))),
  )
}

/** dpkg has a path on each line. apk has `F:FOLDER`, and then `R:NAME` for each file in it. */
export function packagePaths(list: string): string[] {
  const paths: string[] = []
  let folder = ''
  for (const line of list.split('\n')) {
    if (line.startsWith('F:')) folder = line.slice(2)
    else if (line.startsWith('R:')) paths.push(`/${folder}/${line.slice(2)}`)
    else if (line.startsWith('/')) paths.push(line)
  }

  return paths
}
