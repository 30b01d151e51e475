import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {ignoreFailure} from '../../../domain/minor-failure.js'
import {isWithin} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import type {Component} from '../../core/settings/component.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import type {ServiceFiles} from './kind.js'
import {
  isInContainerStorage,
  recordedRedirections,
  redirectionRemedy,
  redirectionText,
  type Redirection,
} from './redirection.js'

/**
 * Returns a component with a problem for each redirected path. It keeps its name from the previous backup, so that the
 * path is not also reported as missing.
 * @param included the paths in the new backup
 */
export function redirectedComponents(
  redirected: readonly Redirection[],
  included: readonly string[],
  previous: readonly Component[],
): Component[] {
  const former = previous.map(({name}) => name).filter((name) => !included.some((root) => isWithin(name, root)))
  return redirected.map((found) => ({
    name: [found.path, found.location, found.realPath].find((name) => former.includes(name)) ?? found.path,
    leftOut: redirectionText(found),
    problem: redirectionText(found),
    remedy: redirectionRemedy(found),
  }))
}

/**
 * Returns the warning for a path that a restore skips, because a container may have chosen it.
 * @param found the link that led there, if it is known
 */
export function skippedRootText(path: string, found?: Redirection): string {
  const reason =
    found === undefined
      ? 'a container may have chosen that path. To get its files, use --to DIR'
      : `${redirectionText(found)}. ${redirectionRemedy(found)}`
  return `${path} is left as it is, because ${reason}`
}

export function skippedLinkText(path: string): string {
  return `the link ${path} is not restored`
}

/**
 * Finds the paths in a backup that a restore without Docker's metadata must skip, because of a link of then or now.
 * Returns a warning for each path. Fails like `Shell.run`.
 * @param components those in the backup
 * @param isHandled true for a path that the restore may write to, or skips anyway
 */
export function redirectedRoots(
  {files, service}: {readonly files: ServiceFiles; readonly service: ServiceSettings},
  components: readonly Component[],
  isHandled: (path: string) => boolean,
  programs: Programs,
): ResultAsync<ReadonlyMap<string, string>, Failure> {
  const roots = components.filter(({database, name}) => database === undefined && name.startsWith('/'))
  const outside = roots.map(({name}) => name).filter((name) => !isHandled(name))
  return safeTry(async function* () {
    const skipped = new Map<string, string>()
    if (outside.length === 0) return ok(skipped)

    // A listed path that was a link has its target as a second path.
    const links = compact(roots.map(({name, paths}) => paths?.[1] !== undefined && {path: name, realPath: paths[1]}))
    const recorded = yield* recordedRedirections(links, service, programs)
    const current: Redirection[] = []
    const located = await files.paths(service, programs, (found) => current.push(found))
    ignoreFailure(located, 'the restore refuses the paths that remain outside of the service')

    for (const root of outside) {
      const found = [...recorded, ...current].find(({location, realPath}) => root === realPath || root === location)
      if (found !== undefined || isInContainerStorage(root)) skipped.set(root, skippedRootText(root, found))
    }

    // The backup has the link itself too, which must not come back.
    for (const found of recorded.filter(({realPath}) => skipped.has(realPath))) {
      skipped.set(found.path, skippedLinkText(found.path))
    }

    return ok(skipped)
  })
}
