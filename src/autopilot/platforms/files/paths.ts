import {err, ok, safeTry, type Result, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../domain/failure.js'
import {tagged} from '../../core/programs/paths.js'
import type {Programs} from '../../core/programs/program.js'
import {queryPaths, type PathQuery} from '../../core/programs/queries.js'
import type {RemoteHost} from '../../core/programs/remote-host.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {redirectionFailure, resolvePaths, type OnRedirected} from './redirection.js'

const LOCATE = `for file; do
if [ ! -e "$file" ]; then printf 'missing %s\\0' "$file"
elif [ -L "$file" ]; then printf 'target %s\\0' "$(readlink -f -- "$file")"; fi
done`

interface Presence {
  readonly missing: readonly string[]
  /** The targets of the paths that are symbolic links. */
  readonly targets: readonly string[]
}

export const PRESENCE: PathQuery<Presence> = {
  script: LOCATE,
  parse: (records) => ({missing: tagged(records, 'missing'), targets: tagged(records, 'target')}),
}

/**
 * Checks paths on a host. Returns the missing paths and the targets of any symbolic links. Passes on the failures of
 * `Programs.run`.
 */
export function locatePaths(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): ResultAsync<Presence, Failure> {
  return queryPaths([PRESENCE], paths, host, programs).map(([presence]) => presence)
}

/**
 * Returns the given paths, plus the target of each one that is a symbolic link. Fails with `not-found` if a path is
 * missing.
 */
export function checkPaths(
  {host, name}: ServiceSettings,
  paths: readonly string[],
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const {missing, targets} = yield* locatePaths(paths, host, programs)
    yield* checkNoneMissing(name, missing)
    return ok([...new Set([...paths, ...targets])])
  })
}

/** Fails with `not-found` if any of a service's paths are missing. */
export function checkNoneMissing(service: string, missing: readonly string[]): Result<void, Failure> {
  if (missing.length === 0) return ok()
  return fail('not-found', `cannot back up ${service}: ${missing.join(', ')} not found`, {
    hint: 'Check whether its disk is mounted, or remove it from backup_paths',
  })
}

/**
 * Runs `checkPaths` on the `backup_paths` of a service, without those that a container may have redirected. Also fails
 * with `refused` if no other path remains.
 */
export function listedPaths(
  service: ServiceSettings,
  programs: Programs,
  onRedirected?: OnRedirected,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const {arePlain, realPaths, redirected} = yield* resolvePaths(service.paths, service, programs)
    if (arePlain) return ok([...new Set(service.paths)])

    for (const found of redirected) onRedirected?.(found)

    const safe = service.paths.filter((path) => !redirected.some((found) => found.path === path))
    if (safe.length === 0 && redirected[0] !== undefined) return err(redirectionFailure(redirected[0]))

    const checked = realPaths.filter((_, index) => safe.includes(service.paths[index]!))
    const located = yield* checkPaths(service, safe, programs)
    // The comparison drops the target of a link that was planted after the check.
    return ok(located.filter((path) => safe.includes(path) || checked.includes(path)))
  })
}

/** Like `withLinkTargets`, without the targets that a container may have chosen. Fails like `resolvePaths`. */
export function restorablePaths(
  paths: readonly string[],
  service: ServiceSettings,
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const located = await withLinkTargets(paths, service.host, programs)
    if (located.length === paths.length) return ok(paths)

    const {realPaths, redirected} = yield* resolvePaths(paths, service, programs)
    const checked = realPaths.filter((_, index) => !redirected.some(({path}) => path === paths[index]))
    return ok(located.filter((path) => paths.includes(path) || checked.includes(path)))
  })
}

/** Returns the given paths, plus the target of each one that is a symbolic link. Missing paths are not an error. */
export async function withLinkTargets(
  paths: readonly string[],
  host: RemoteHost | undefined,
  programs: Programs,
): Promise<readonly string[]> {
  const targets = await locatePaths(paths, host, programs)
    .map((located) => located.targets)
    .unwrapOr([])
  return [...paths, ...targets]
}
