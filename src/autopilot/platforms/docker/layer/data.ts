/** Finds the data in a container's own layer. No backup holds it, and it is deleted when the container is replaced. */

import {posix} from 'node:path'
import {ok, safeTry, type ResultAsync} from 'neverthrow'
import * as z from 'zod/mini'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {findStores} from '../../../core/stores.js'
import {titleOf} from '../../databases/list.js'
import {databasesAmong} from '../../databases/listed.js'
import {inspect, type Docker} from '../backup/definitions.js'
import type {Container} from '../compose/types.js'
import {oversizedData, personalData} from './added-files.js'
import {isDisposable, isWorthSaving, parseChanges, pathsToRead, type LayerChanges} from './changes.js'
import {visitFiles, type ContainerFile, type LayerData} from './files.js'

const createdSchema = z.object({Created: z.string()})
const SAVED_TYPES = ['file', 'link', 'symlink']

/** What a container has written outside its mounts. */
export interface Layer {
  /** What needs a mount: databases, stores, a person's files, and files that are too large to save. */
  readonly data: readonly LayerData[]
  /** The added files and links that are worth saving. */
  readonly added: readonly ContainerFile[]
}

type Scanned = Pick<Container, 'id' | 'mounts'>

/**
 * Returns the databases, stores and personal files that a container has written outside its mounts. Fails like
 * `Programs.run`.
 * @param waived the service's `not_backed_up`. Each entry waives a path in the container, and everything below it.
 */
export function findLayerData(
  container: Scanned,
  waived: readonly string[],
  daemon: Docker,
): ResultAsync<LayerData[], Failure> {
  // The search for databases reads these files anyway.
  const isWanted = (path: string): boolean => isWorthSaving(path) && !isDisposable(path)
  return scan(container, waived, daemon, isWanted).map(({added, databases}) => [
    ...databases,
    ...personalFolders(added, container),
  ])
}

/** Like `findLayerData`, for a container that is about to be replaced. */
export function readLayer(container: Scanned, waived: readonly string[], daemon: Docker): ResultAsync<Layer, Failure> {
  return scan(container, waived, daemon, isWorthSaving).map(({added, databases}) => {
    const data = [...databases, ...personalFolders(added, container)]
    return {added, data: data.length > 0 ? data : oversizedData(added)}
  })
}

export function mountPointsOf({mounts}: Pick<Container, 'mounts'>): string[] {
  return mounts.map(({destination}) => posix.resolve('/', destination))
}

/** An application may have a folder for each upload. Many such folders share one mount, and so one finding and waiver. */
function personalFolders(added: readonly ContainerFile[], container: Scanned): LayerData[] {
  const found = personalData(added)
  const needed = found.map(({mountPoint}) => mountPoint)
  const shared = outermost(pathsToRead(needed, mountPointsOf(container)))
  return found.map((data) => ({
    ...data,
    mountPoint: shared.find((folder) => isWithin(data.mountPoint, folder)) ?? data.mountPoint,
  }))
}

/** @param isWanted selects the added files to return */
function scan(
  container: Scanned,
  waived: readonly string[],
  daemon: Docker,
  isWanted: (path: string) => boolean,
): ResultAsync<{added: ContainerFile[]; databases: LayerData[]}, Failure> {
  const {host, programs} = daemon
  const {id} = container
  const mountPoints = mountPointsOf(container)
  const skipped = [...mountPoints, ...waived.filter((entry) => entry.startsWith('/'))]
  return safeTry(async function* () {
    const changes = yield* parseChanges(yield* await programs.run({command: 'docker', args: ['diff', id], host}))
    const isAdded = (path: string): boolean => changes.get(path) === true && isWanted(path)
    const paths = [...changes.keys()].filter(
      (path) => (!isDisposable(path) || isAdded(path)) && !skipped.some((folder) => isWithin(path, folder)),
    )
    const folders = new Set([...changes.keys()].map((path) => posix.dirname(path)))
    const leaves = new Set(paths.filter((path) => !folders.has(path)))

    const files = new Map<string, ContainerFile>()
    for (const root of pathsToRead([...leaves], mountPoints)) {
      const visit = (file: ContainerFile) => {
        if (leaves.has(file.path)) files.set(file.path, file)
        return leaves.has(root) ? 'stop' : 'continue'
      }

      yield* await visitFiles(id, root, visit, daemon)
    }

    const added = [...files.values()].filter(({path, type}) => isAdded(path) && SAVED_TYPES.includes(type))
    const all = [...files.values(), ...paths.filter((path) => folders.has(path)).map(folderAt)]
    const found = dataAmong(all.filter(({path}) => !isDisposable(path)))
    if (found.length === 0) return ok({added, databases: []})

    const [inspected] = yield* inspect('container', [id], createdSchema, daemon)
    const written = writtenPaths([...files.values()], changes, Date.parse(inspected?.Created ?? ''))
    const databases = found.filter(({path}) => written.some((file) => isWithin(file, path) || file === `${path}-wal`))
    return ok({added, databases})
  })
}

/** Finds the databases and stores among some files. Git does not count, because images clone their plugins. */
export function dataAmong(files: readonly Pick<ContainerFile, 'head' | 'path' | 'type'>[]): LayerData[] {
  const stores = [...findStores(files)]
    .filter(([, {standsAlone}]) => standsAlone !== true)
    .map(([path, {title}]) => ({path, title: `the ${title} in ${path}`, mountPoint: path}))
  const databases = databasesAmong(files).map(({engine, path}) => {
    const folder = posix.dirname(path)
    const mountPoint = engine === 'sqlite' && folder !== '/' ? folder : path
    return {path, title: titleOf({engine, name: path, path}), mountPoint}
  })
  return [...databases, ...stores].sort((a, b) => (a.path < b.path ? -1 : 1))
}

/** Leaves out the files of the image that only got another owner, as many images arrange at each start. */
function writtenPaths(files: readonly ContainerFile[], changes: LayerChanges, createdAt: number): string[] {
  // The times in the archive have whole seconds.
  const isOld = ({modifiedAt}: ContainerFile): boolean => modifiedAt + 1000 < createdAt
  return files.filter((file) => changes.get(file.path) === true || !isOld(file)).map(({path}) => path)
}

function folderAt(path: string): Pick<ContainerFile, 'head' | 'path' | 'type'> {
  return {path, type: 'directory', head: ''}
}
