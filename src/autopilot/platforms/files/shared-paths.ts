import {ok, okAsync, safeTry, type ResultAsync} from 'neverthrow'
import type {Failure} from '../../../domain/failure.js'
import type {SharedPath} from '../../core/drivers/restorer.js'
import {outermost, overlaps} from '../../core/programs/paths.js'
import {toText} from '../../core/programs/tar-format.js'
import type {Component} from '../../core/settings/component.js'
import {canonicalPath} from '../../core/settings/platform.js'
import type {Backup} from '../../core/state/catalog-records.js'
import {databasePaths} from './databases.js'
import {pathsOf} from './in-place/scope.js'
import {isIncluded} from './in-place/skipped.js'
import type {Context} from './in-place/steps.js'
import {selectFiles} from './selection.js'

/** Implements `Restorer.sharedPaths`. Passes on the failures of `ServiceFiles.sharing` and `databasePaths`. */
export function findSharedPaths(context: Context, backup?: Backup): ResultAsync<SharedPath[], Failure> {
  const {autopilot, files, service} = context
  const {programs} = autopilot
  return safeTry(async function* () {
    if (files.sharing === undefined) return ok([])

    const components = backup?.components?.filter((component) => isIncluded(component))
    const paths = components === undefined ? yield* await files.paths(service, programs) : hostPaths(components)
    const {shared, writable} = yield* files.sharing(service, outermost(paths), programs)
    if (shared.length === 0) return ok([])

    const isOwn = (database: string): boolean =>
      writable.some((mount) => overlaps(canonicalPath(service, mount), canonicalPath(service, database)))
    const own = (yield* databasesIn(context, components)).filter((database) => isOwn(database))
    return ok(shared.map((entry) => ({...entry, database: own.find((database) => overlaps(database, entry.path))})))
  })
}

function databasesIn(
  {autopilot, files, service}: Context,
  components: readonly Component[] | undefined,
): ResultAsync<string[], Failure> {
  if (components !== undefined) return okAsync(hostPaths(components.filter(({database}) => database !== undefined)))
  return selectFiles(service, files, autopilot).andThen((selection) =>
    databasePaths({service, files, selection, programs: autopilot.programs}),
  )
}

function hostPaths(components: readonly Component[]): string[] {
  return pathsOf(components).map((path) => toText(path))
}
