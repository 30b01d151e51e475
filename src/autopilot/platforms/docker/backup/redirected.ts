import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {skippedRootText} from '../../files/redirected-roots.js'
import {isInContainerStorage, recordedRedirections, redirectionFailure, resolvePaths} from '../../files/redirection.js'
import {isSystemPath} from '../compose/types.js'
import type {RestoreHost} from './host.js'
import {storedPathOf, type ApplicationRecord} from './record.js'

interface SafePart {
  readonly record: ApplicationRecord
  readonly storedPaths: readonly string[]
  /** The links, and the paths that a container may have chosen, each with a warning. Some of `storedPaths` may be inside. */
  readonly skipped: ReadonlyMap<string, string>
  /** The paths of the application that were redirected. */
  readonly redirected: readonly string[]
}

/**
 * Removes from a backup's record and outermost paths what a container of any project may have chosen through a link.
 * Up to 0.11.0, backups followed such links. Fails like `recordedRedirections`.
 */
export function withoutRedirected(
  record: ApplicationRecord,
  storedPaths: readonly string[],
  {programs, service}: RestoreHost,
): ResultAsync<SafePart, Failure> {
  return recordedRedirections(record.links, service, programs, record.containers).map((found) => {
    const redirected = found.map(({path}) => path)
    const links = record.links.filter(({path}) => !redirected.includes(path))
    const own = pathsIn(record)
      .filter((path) => !redirected.includes(path))
      .map((path) => storedPathOf({links}, path))
      .filter((path) => !isSystemPath(path) && !isInContainerStorage(path))

    const skipped = new Map<string, string>()
    for (const stored of storedPaths.filter((path) => !own.includes(path))) {
      const isChosen = isInContainerStorage(stored) || found.some(({realPath}) => realPath === stored)
      if (isChosen) skipped.set(stored, skippedRootText(stored))
    }

    const inner = own.filter((path) => [...skipped.keys()].some((stored) => isWithin(path, stored)))
    const safe = outermost([...storedPaths.filter((stored) => !skipped.has(stored)), ...inner])

    // An outer mount may hold the link itself, which must not come back.
    for (const link of found.filter(({path}) => !safe.includes(path))) {
      skipped.set(link.path, skippedRootText(link.path, link))
    }

    return {record: {...record, links}, storedPaths: safe, skipped, redirected}
  })
}

/**
 * Fails with `refused` if one of the application's own containers can redirect one of these mounts now, because Docker
 * would give it the link's target when the restore starts it. Also fails like `resolvePaths`.
 */
export function checkOwnLinks(
  {containers}: ApplicationRecord,
  sources: readonly string[],
  {programs, service}: RestoreHost,
): ResultAsync<void, Failure> {
  return safeTry(async function* () {
    const mounted = sources.filter((path) => !isSystemPath(path))
    const {redirected} = yield* resolvePaths(mounted, service, programs, containers)
    const own = redirected.find((found) => containers.some(({name}) => found.containers.includes(name)))
    return own === undefined ? ok() : err(redirectionFailure(own))
  })
}

function pathsIn({compose, containers, services = [], volumes}: ApplicationRecord): string[] {
  return [
    ...compact([compose?.folder, compose?.mountFolder]),
    ...(compose?.files ?? []),
    ...(compose?.envFiles ?? []),
    ...[...containers, ...services].flatMap(({mounts}) => mounts.map(({source}) => source)),
    ...volumes.map(({path}) => path),
  ]
}
