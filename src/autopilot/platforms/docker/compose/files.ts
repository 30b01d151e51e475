import {posix} from 'node:path'
import {err, ok, safeTry, type ResultAsync} from 'neverthrow'
import {fail, type Failure} from '../../../../domain/failure.js'
import {prose} from '../../../../domain/text/advice.js'
import {absolutePatternTest} from '../../../core/programs/exclude-patterns.js'
import {isWithin, outermost, query} from '../../../core/programs/paths.js'
import type {Programs} from '../../../core/programs/program.js'
import type {RemoteHost} from '../../../core/programs/remote-host.js'
import {runOnHost} from '../../../core/programs/sudo.js'
import type {ServiceSettings} from '../../../core/settings/settings.js'
import {nonEmptyPaths} from '../../files/has-data.js'
import {redirectionFailure, resolvePaths, type LinkSettings, type OnRedirected} from '../../files/redirection.js'
import {readVolumes, type Application, type Volume} from '../application.js'
import {renderedServices} from '../backup/rendered.js'
import {isSystemPath, type ComposeService} from './types.js'

const UNMOUNTED = 'for path; do mountpoint -q -- "$path" || printf "%s\\n" "$path"; done'

/** Shell script that prints the type of each given path. Folders count as files. */
const CLASSIFY = `for path; do
if [ -d "$path" ] || [ -f "$path" ]; then printf 'file\\0'
elif [ -e "$path" ]; then printf 'other\\0'; else printf 'missing\\0'; fi
done`

type Exclusions = Pick<ServiceSettings, 'exclude' | 'excludedMounts'>

/** Returns a function that tells whether a mount or a project file is none of an application's data. */
export function exclusionTest({exclude, excludedMounts = []}: Exclusions): (path: string) => boolean {
  const matchesPattern = absolutePatternTest(exclude)
  return (path) => isSystemPath(path) || excludedMounts.includes(posix.resolve(path)) || matchesPattern(path)
}

/**
 * Returns the paths to back up for a Docker application: its project folder, Compose files, bind mounts and volumes.
 * System paths of the host are excluded. Fails with `not-found` if a path is missing, and with `refused` if all are
 * redirected.
 * @param onRedirected see `ServiceFiles.paths`
 */
export function applicationPaths(
  application: Application,
  service: LinkSettings & Exclusions,
  programs: Programs,
  onRedirected?: OnRedirected,
): ResultAsync<readonly string[], Failure> {
  const isExcluded = exclusionTest(service)
  return safeTry(async function* () {
    const {containers, host, invocation, project, routes, unreadable} = application
    const existing = yield* await readVolumes(application, programs)
    // Prefer the mounts of existing containers to those in the Compose files, which may have changed or depend on shell
    // variables.
    const notCreated = (project?.services ?? []).filter(({name}) => !containers.some(({service}) => service === name))
    const required = notCreated.filter(({isOptional}) => !isOptional)
    const volumes = yield* volumePaths({host, existing}, required, isExcluded, programs)
    const secrets = project?.files.filter((file) => file.startsWith('/') && !isWithin(file, project.folder)) ?? []
    const needed = [
      ...(invocation === undefined || unreadable !== undefined ? [] : [invocation.folder]),
      ...required.flatMap(({binds}) => binds),
      ...containers.flatMap(({mounts}) => mounts.filter(({type}) => type === 'bind').map(({source}) => source)),
      ...volumes,
      ...secrets,
    ]
    // If the Compose files are gone, back up the project folder only if it still has contents. Backing up an empty
    // folder would cause a false alert about an unmounted disk.
    const remains = unreadable && invocation?.folder
    const leftover = remains === undefined ? [] : yield* nonEmptyPaths([remains], host, programs)
    const optional = [
      ...leftover,
      // If a Compose service has no container yet, its bind-mounted folders are allowed to be missing. Docker creates
      // them only at the first start.
      ...notCreated.flatMap(({binds}) => binds),
      // Portainer keeps a stack's relative bind mounts, such as `./data`, in one folder. Back up that folder as a
      // whole. Otherwise, an empty mount would be mistaken for an unmounted disk.
      ...(invocation?.mountFolder === undefined ? [] : [invocation.mountFolder]),
      ...routes.map(({path}) => path).filter((path) => path !== invocation?.folder),
    ]

    const wanted = [...new Set([...needed, ...optional])].filter((path) => !isExcluded(path))
    const removed = project && containers.length === 0 ? await renderedServices(project, [], existing) : []
    const {realPaths, redirected} = yield* resolvePaths(wanted, {...service, host}, programs, removed)
    const types = yield* query(CLASSIFY, ['sh', ...realPaths], host, programs)
    const located = wanted
      .map((path, index) => ({path, realPath: realPaths[index]!, type: types[index]}))
      .filter(({path}) => !redirected.some((found) => found.path === path))
    // `linkWarnings` reports the project files that the application's own containers can redirect.
    const leftOut = redirected.filter(
      ({path}) => needed.includes(path) || !routes.some((route) => route.path === path && route.isRedirected),
    )
    for (const found of leftOut) onRedirected?.(found)

    const missing = located.filter(({path, type}) => type === 'missing' && needed.includes(path)).map(({path}) => path)
    if (missing.length > 0) {
      return fail('not-found', `${missing.join(', ')} not found`, {
        hint: 'Check that the disk is mounted and that you can read the path (volumes need root). If the path was deleted on purpose, add it to the exclude setting',
      })
    }

    const accepted = located.filter(({path, realPath}) => {
      const route = routes.find((candidate) => candidate.path === path)
      if (route === undefined) return true
      // The comparison catches a link that was planted after the route was traced.
      return !route.isRedirected && realPath === route.realPath
    })
    const paths = accepted.filter(({type}) => type === 'file').map(({realPath}) => realPath)
    const roots = outermost(paths.filter((path) => !isSystemPath(path)))
    if (roots.length === 0 && leftOut[0] !== undefined) return err(redirectionFailure(leftOut[0]))

    programs.view?.cover(roots)
    return roots.length > 0
      ? ok(roots)
      : fail('config-invalid', 'the service has no volumes or bind mounts with data', {
          hint: 'Store the data of the service in a volume, or set backup: false',
        })
  })
}

/** Returns a warning for each project file whose link `applicationPaths` does not follow out of the application's folders. */
export async function linkWarnings(application: Application, programs: Programs): Promise<string[]> {
  const redirected = application.routes.filter(({isRedirected}) => isRedirected)
  if (redirected.length === 0) return []

  // The backup reports a failure itself.
  const roots = await applicationPaths(application, {exclude: []}, programs).unwrapOr([])
  return redirected
    .filter(({realPath}) => !roots.some((root) => isWithin(realPath, root)))
    .map(({path}) => `the target of ${path} is not backed up, because a container can change the link to it`)
}

/**
 * Returns the host paths of an application's Docker volumes.
 * @param required Compose services whose volumes must exist; a missing volume fails with `not-found`
 */
function volumePaths(
  {existing, host}: {readonly existing: readonly Volume[]; readonly host: RemoteHost | undefined},
  required: readonly ComposeService[],
  isExcluded: (path: string) => boolean,
  programs: Programs,
): ResultAsync<readonly string[], Failure> {
  return safeTry(async function* () {
    const names = new Set(required.flatMap((service) => service.volumes))
    const missing = [...names].filter((name) => !existing.some((volume) => volume.name === name))
    if (missing.length > 0) {
      return fail('not-found', `volume ${missing.join(', ')} does not exist`, {
        hint: prose`If the Compose project is new, start it once with ${runOnHost(host)`docker compose up -d`}. If it is not new, the data in the volume is gone`,
      })
    }

    const volumes = existing.filter(({options, path}) => options['type'] !== 'tmpfs' && !isExcluded(path))
    // Docker mounts a volume on an NFS share or a block device only while a container uses it. Check that these volumes
    // are mounted now.
    const devices = volumes.filter(
      ({mountpoint, options, path}) => options['device'] !== undefined && path === mountpoint,
    )
    const args = ['-c', UNMOUNTED, 'sh', ...devices.map(({path}) => path)]
    const printed = devices.length === 0 ? '' : yield* await programs.outsideView().run({command: 'sh', args, host})
    const unmounted = devices.find(({path}) => printed.split('\n').includes(path))
    return unmounted === undefined
      ? ok(volumes.map(({path}) => path))
      : fail('not-found', `volume ${unmounted.name} is not mounted`, {
          hint: 'Docker mounts the volume only while a container uses it. Start the service first',
        })
  })
}
