import {posix} from 'node:path'
import {withCleanup, type Async} from '../catalog/payload.js'
import type {Program, Programs} from '../programs/program.js'
import {packingProgram} from '../programs/tar.js'
import type {ServiceSettings} from '../settings/settings.js'
import type {FileSetSelection} from './file-set/file-set.js'
import type {ServiceFiles} from './kind.js'
import type {Selection} from './selection.js'
import {copyDatabases, packingWithCopies, type DatabaseSearch} from './sqlite-copies.js'
import {temporaryFolder} from './temporary.js'

export interface Packing {
  /** Writes the files to stdout as a tar archive. */
  readonly program: Program
  /** The same files, for a destination that reads them one by one. */
  readonly selection: FileSetSelection
  /** The SQLite databases that the archive contains as consistent copies. */
  readonly databases: readonly string[]
}

/** True if a destination such as restic may read the files itself, instead of a tar archive of them. */
export function allowsDirectRead({host, paths, sqlite}: ServiceSettings, files: ServiceFiles): boolean {
  return host === undefined && sqlite === undefined && (paths.length > 0 || files.allowsDirectRead === true)
}

/** Copies the SQLite databases of a service, passes its tar program to `use`, and deletes the copies afterwards. */
export function withPacking<T>(
  service: ServiceSettings,
  files: ServiceFiles,
  {programs, run, selection}: {readonly programs: Programs; readonly run: string; readonly selection: Selection},
  use: (packing: Packing) => Async<T>,
): Async<T> {
  const {host, name} = service
  const {exclude, excludedPaths, paths} = selection
  const search = databaseSearch(service, files, paths)
  if (search === undefined) {
    const plain = {exclude, excludedPaths, host, paths}
    return use({program: packingProgram(plain, excludedPaths), selection: plain, databases: []})
  }

  const folder = temporaryFolder(run, name)
  const used = copyDatabases(service, search, folder, programs).andThen((databases) =>
    use({...packingWithCopies({...service, paths}, excludedPaths, databases, folder), databases}),
  )
  return withCleanup(used, () => programs.run({command: 'rm', args: ['-rf', folder], host}))
}

function databaseSearch(
  {sqlite}: ServiceSettings,
  {database}: ServiceFiles,
  paths: readonly string[],
): DatabaseSearch | undefined {
  if (database !== undefined && paths.includes(database)) return {name: posix.basename(database), paths: [database]}
  return sqlite === undefined ? undefined : {name: sqlite, paths}
}
