import {ok, safeTry, type ResultAsync} from 'neverthrow'
import {compact} from '../../../domain/compact.js'
import type {Failure} from '../../../domain/failure.js'
import {homelab, prose, type Prose} from '../../../domain/text/advice.js'
import {isWithinAny} from '../../backup/changes/paths.js'
import type {Autopilot} from '../../core/autopilot.js'
import {absolutePatternTest, patternTest} from '../../core/programs/exclude-patterns.js'
import {isWithin, outermost} from '../../core/programs/paths.js'
import type {Component} from '../../core/settings/component.js'
import {canonicalPath} from '../../core/settings/platform.js'
import type {ServiceSettings} from '../../core/settings/settings.js'
import {isSystemPath} from '../docker/compose/types.js'
import {filesBesideBackups} from './backup-folders.js'
import {nonEmptyPaths} from './has-data.js'
import {redirectedComponents} from './redirected-roots.js'
import {isInContainerStorage} from './redirection.js'
import type {FileSelection} from './selection.js'

/** The next backup looks for this text in the stored components, to keep reporting the path. */
const NO_LONGER_USED = 'this path was in an earlier backup, but the service no longer uses it'

/** System folders with programs. Symbolic links into them do not point to a service's data, and are not reported. */
const PROGRAM_FOLDERS = '/bin /etc/alternatives /etc/ssl /gnu /lib /lib64 /nix /sbin /snap /usr'.split(' ')
/** If more paths than this are missing from a backup, the warning names their parent folders instead. */
const MAX_PATHS = 5
const DEPTHS = [99, 9, 8, 7, 6, 5, 4, 3, 2]

interface Known {
  /** The backed-up paths, with symbolic links resolved. */
  readonly realPaths: readonly string[]
  /** The components (disks, paths and databases) of the service's previous backup. */
  readonly previous: readonly Component[]
}

/**
 * Returns the data that belongs to a service but is not in its backup, each with the reason. Fails like `Programs.run`.
 */
export function leftOutComponents(
  service: ServiceSettings,
  selection: FileSelection,
  {previous, realPaths}: Known,
  {installation, programs, settings}: Autopilot,
): ResultAsync<Component[], Failure> {
  return safeTry(async function* () {
    const covered = [
      ...selection.paths,
      ...selection.secrets,
      ...realPaths,
      ...selection.redirected.flatMap(({location, realPath}) => [location, realPath]),
      ...pathsOfNeighbours(service, settings.services),
      ...PROGRAM_FOLDERS,
    ].map((root) => canonicalPath(service, root))
    const isExcluded = absolutePatternTest(service.exclude)
    const isOutside = (file: string): boolean =>
      file.startsWith('/') &&
      !isSystemPath(file) &&
      !covered.some((root) => isWithin(canonicalPath(service, file), root)) &&
      !isExcluded(file)
    const hasListedPaths = service.paths.length > 0

    // Recreating a Compose project can give it new, empty volumes. Find the previously backed-up volumes that were left
    // behind with data in them.
    const former = previous
      .filter(({leftOut, sizeBytes = 0}) => !hasListedPaths && (sizeBytes > 0 || leftOut === NO_LONGER_USED))
      .map(({name}) => name)
      .filter((name) => isOutside(name) && !isInContainerStorage(name))
    const abandoned = yield* nonEmptyPaths(former, service.host, programs)
    // Report symbolic links that point outside the backup, but only for paths that the user configured. Links in
    // auto-detected Docker volumes may refer to paths inside a container.
    const linked = hasListedPaths ? selection.linkTargets.filter((file) => isOutside(file)) : []
    const beside = yield* filesBesideBackups(selection.backupFolders, settings.services, service.host, programs)
    const mounts = (service.excludedMounts ?? []).filter((mount) => !realPaths.some((root) => isWithin(mount, root)))

    const unannounced = selection.secrets.filter((secret) => !previous.some(({name}) => name === secret))
    if (unannounced.length > 0) installation.onWarning?.(secretsNote(service.name, unannounced))

    return ok([
      ...explain(selection.secrets, {leftOut: "this path holds homelab's own secrets", isIntended: true}),
      ...explain(selection.markedFolders, {leftOut: 'this folder holds backups', isIntended: true}),
      ...explain(summarize(beside), {
        leftOut: 'this path is inside a backup folder',
        remedy: 'move the files elsewhere, or choose another backup folder',
      }),
      ...explain(abandoned, {
        leftOut: NO_LONGER_USED,
        remedy: 'mount it again, or recreate the container that used it',
      }),
      ...explain(summarize(linked), {
        leftOut: 'the backed-up folders contain only a symbolic link to this path',
        remedy: 'add it to backup_paths',
      }),
      ...explain(mounts, {leftOut: 'the exclude_mounts setting lists this mount', isIntended: true}),
      ...redirectedComponents(selection.redirected, selection.paths, previous),
    ])
  })
}

/** Tells the user that the backups of a service lack homelab's own secrets. */
export function secretsNote(service: string, paths: readonly string[]): Prose {
  return prose`the backups of ${service} leave out homelab's own secrets (${paths.join(', ')}). To print those that a recovery needs: ${homelab`autopilot recovery-kit`}`
}

/**
 * Returns a predicate for the paths that a service, or another one on its host, backs up.
 * @param roots the paths that the service's backup reads
 */
export function backedUpTest(
  service: ServiceSettings,
  roots: readonly string[],
  services: readonly ServiceSettings[],
): (path: string) => boolean {
  const own = compact([...roots, service.compose])
  const isExcluded = patternTest(service.exclude, own)
  const others = pathsOfNeighbours(service, services)
  return (path) => (isWithinAny(path, own) && !isExcluded(path)) || isWithinAny(path, others)
}

function explain(names: readonly string[], reason: Omit<Component, 'name'>): Component[] {
  return names.map((name) => ({name, ...reason}))
}

/** Returns the configured paths of the other services that are backed up on the same host. */
function pathsOfNeighbours({host, name}: ServiceSettings, services: readonly ServiceSettings[]): string[] {
  return services
    .filter((other) => other.name !== name && other.backup && other.host?.destination === host?.destination)
    .flatMap(({compose, paths}) => (compose === undefined ? paths : [...paths, compose]))
}

/** Shortens a list of paths to a few parent folders that contain them all. */
function summarize(files: readonly string[]): string[] {
  const upTo = (depth: number): string[] => [...new Set(files.map((file) => file.split('/', depth + 1).join('/')))]
  return outermost(upTo(DEPTHS.find((depth) => upTo(depth).length <= MAX_PATHS) ?? 1))
}
