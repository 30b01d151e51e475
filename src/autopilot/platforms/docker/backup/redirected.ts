import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../../domain/compact.js'
import type {Failure} from '../../../../domain/failure.js'
import {isWithin, outermost} from '../../../core/programs/paths.js'
import {skippedLinkText, skippedRootText} from '../../files/redirected-roots.js'
import {
  isInContainerStorage,
  recordedRedirections,
  redirectionFailure,
  resolvePaths,
  type RecordedRedirection,
} from '../../files/redirection.js'
import {isSystemPath} from '../compose/types.js'
import {inspectPaths, type RestoreHost} from './host.js'
import {storedPathOf, type ApplicationRecord} from './record.js'

interface SafePart {
  readonly record: ApplicationRecord
  readonly storedPaths: readonly string[]
  /** The links, and the paths that a container may have chosen, each with a warning. Some of `storedPaths` may be inside. */
  readonly skipped: ReadonlyMap<string, string>
  /** The paths of the application that were redirected. */
  readonly redirected: readonly string[]
  /** The paths of links whose files must go to where they lead now, and never to their recorded target. */
  readonly moved: readonly string[]
}

/**
 * Removes from a backup's record and outermost paths what a container of any project may have chosen through a link.
 * Up to 0.11.0, backups followed such links. Fails like `recordedRedirections`.
 */
export function withoutRedirected(
  record: ApplicationRecord,
  storedPaths: readonly string[],
  daemon: RestoreHost,
): ResultAsync<SafePart, Failure> {
  return safeTry(async function* () {
    const suspects = yield* recordedRedirections(record.links, daemon.service, daemon.programs, record.containers)
    const moved = await movedByOwner(suspects, storedPaths, daemon)
    const found = suspects.filter(({path}) => !moved.includes(path))
    const redirected = found.map(({path}) => path)
    const links = record.links.filter(({path}) => !redirected.includes(path))
    const own = pathsIn(record)
      .filter((path) => !redirected.includes(path))
      .map((path) => storedPathOf({links}, path))
      .filter((path) => !isSystemPath(path) && !isInContainerStorage(path))

    const skipped = new Map<string, string>()
    for (const stored of storedPaths.filter((path) => !own.includes(path))) {
      const link = found.find(({realPath}) => realPath === stored)
      if (link !== undefined || isInContainerStorage(stored)) skipped.set(stored, skippedRootText(stored, link))
    }

    const inner = own.filter((path) => [...skipped.keys()].some((stored) => isWithin(path, stored)))
    const safe = outermost([...storedPaths.filter((stored) => !skipped.has(stored)), ...inner])

    // An outer mount may hold the link itself, which must not come back.
    for (const link of found.filter(({path}) => !safe.includes(path))) {
      const isExplained = skipped.has(link.realPath)
      skipped.set(link.path, isExplained ? skippedLinkText(link.path) : skippedRootText(link.path, link))
    }

    return ok({record: {...record, links}, storedPaths: safe, skipped, redirected, moved})
  })
}

/**
 * Returns the paths whose disk the owner has replaced. A backup does not tell that from a container's link to a folder of
 * the same name, so the former place must be gone or empty. Otherwise the container might get files of the host.
 */
async function movedByOwner(
  suspects: readonly RecordedRedirection[],
  storedPaths: readonly string[],
  daemon: RestoreHost,
): Promise<string[]> {
  const moved: string[] = []
  for (const {formerMounts, path, realPath} of suspects) {
    if (formerMounts === undefined || isInContainerStorage(realPath)) continue
    // `locateTargets` follows no link that is itself in the backup.
    if (storedPaths.some((stored) => isWithin(path, stored))) continue

    // A folder that cannot be read may have files.
    const places = await inspectPaths(formerMounts, daemon)
    if (places.isOk() && places.value.every(({content}) => content === 'nothing')) moved.push(path)
  }

  return moved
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
